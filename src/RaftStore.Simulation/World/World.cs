using System.Globalization;
using RaftStore.Node;
using RaftStore.Node.Bootstrap;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Founding;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Workload;
using RaftStore.Storage;

namespace RaftStore.Simulation.World;

/// <summary>One run: machines, network, clients and nemesis on one event heap. The first phase has faults, and only safety is required. Then everything is
/// healed: every pending request must finish, and all states must converge.</summary>
internal sealed class World
{
    private const long MaxHealedUs = 60_000_000;

    private readonly List<SimulatedMachine> _machines = [];
    private readonly Intruder _intruder;
    private readonly DamageRules _damage;
    private readonly OlderCopyRules _olderCopies;
    private readonly Dictionary<NodeId, SimulatedMachine> _byId = [];
    private Configuration? _founders;

    public World(ulong seed, FaultProfile profile, Action<string>? listener)
    {
        Seed = seed;
        Profile = profile;
        Events = new EventHeap(seed);
        Trace = new Trace(Events, listener);
        Network = new SimulatedNetwork(Events, new RandomStream(seed, "network"), Deliver) { Faults = profile.Network };
        Invariants = new ClusterInvariants(this);
        Workload = new Workload(this);
        Atlas = new Atlas(this);
        Nemesis = new Nemesis(this);
        Membership = new MembershipWorks(this);
        Deceiver = new Deceiver(this);
        Forger = new StateForger(this);
        Backups = new BackupTaker(this);
        Disks = new DiskTrouble(this);
        _intruder = new Intruder(this);
        _damage = new DamageRules(this);
        _olderCopies = new OlderCopyRules(this);
        Network.Sent = Invariants.FrameSent;
        if (profile.Discovery is { } hindered)
        {
            Founding = new Founding(this, hindered);
            return;
        }

        Found(InitialCluster.Create(Enumerable.Range(1, profile.Machines).Select(i => (NameOf(i), AddressOf(i)))), new ClusterId(Seed | 1));
        foreach (Member founder in InitialMembers.Voters)
        {
            AddMachine(founder.Name);
        }
    }

    public ulong Seed { get; }

    public FaultProfile Profile { get; }

    public EventHeap Events { get; }

    public Trace Trace { get; }

    public SimulatedNetwork Network { get; }

    public ClusterInvariants Invariants { get; }

    public Workload Workload { get; }

    public Nemesis Nemesis { get; }

    /// <summary>Decides what may be broken without breaking the cluster permanently.</summary>
    public Atlas Atlas { get; }

    /// <summary>The people who change the membership.</summary>
    public MembershipWorks Membership { get; }

    /// <summary>Makes a machine believe that its state is wrong.</summary>
    public Deceiver Deceiver { get; }

    /// <summary>Corrupts the state of a machine.</summary>
    public StateForger Forger { get; }

    /// <summary>Causes disk faults.</summary>
    public DiskTrouble Disks { get; }

    /// <summary>Takes backups.</summary>
    public BackupTaker Backups { get; }

    /// <summary>Forms the cluster if its founders must discover each other; null if they know each other.</summary>
    public Founding? Founding { get; }

    /// <summary>The cluster's id; none before it is founded.</summary>
    public ClusterId Cluster { get; private set; }

    /// <summary>The founding members; must not be used before the founding.</summary>
    public Configuration InitialMembers
    {
        get => _founders ?? throw new InvalidOperationException("there is no cluster yet");
        private set => _founders = value;
    }

    /// <summary>Every machine that ever existed, ordered by number.</summary>
    public IReadOnlyList<SimulatedMachine> Machines => _machines;

    /// <summary>The machines that may run: members, and former members that do not know of their removal.</summary>
    public IReadOnlyList<SimulatedMachine> Present => [.. _machines.Where(machine => machine.MayRun)];

    /// <summary>True in the second phase: no new faults.</summary>
    public bool IsHealed { get; private set; }

    public static string NameOf(int number) => string.Create(CultureInfo.InvariantCulture, $"n{number}");

    public static string AddressOf(int number) => string.Create(CultureInfo.InvariantCulture, $"machine-{number}:1");

    /// <summary>The machine that is that member; null if there never was one.</summary>
    public SimulatedMachine? Machine(NodeId id) => _byId.GetValueOrDefault(id);

    /// <summary>Adds a machine with an empty disk, which belongs to no cluster yet.</summary>
    /// <param name="name">Its name; null for an unused one.</param>
    /// <param name="address">Where peers reach it; null for a new address.</param>
    public SimulatedMachine AddMachine(string? name = null, string? address = null)
    {
        SimulatedMachine machine = new(this, _machines.Count + 1, name, address);
        _machines.Add(machine);
        return machine;
    }

    /// <summary>From now on this machine is the member that its identity names.</summary>
    public void Admit(SimulatedMachine machine, NodeIdentity identity)
    {
        machine.WriteFirstIdentity(identity);
        Founding?.Joined(machine);
        ClusterInvariants.Admitted(identity.Node, _byId.TryAdd(identity.Node, machine));
        machine.Start();
    }

    /// <summary>The cluster exists from now on.</summary>
    public void Found(Configuration founders, ClusterId cluster)
    {
        InitialMembers = founders;
        Cluster = cluster;
        Invariants.Founded();
    }

    /// <summary>From now on this machine is the founder that its own disk names.</summary>
    public void AdmitFounder(SimulatedMachine machine, NodeIdentity identity)
    {
        machine.SpeakFor(identity);
        ClusterInvariants.Admitted(identity.Node, _byId.TryAdd(identity.Node, machine));
        machine.Start();
    }

    /// <summary>A founder is lost before it ever ran as a member: its id is never given out again.</summary>
    public void LoseFounder(SimulatedMachine machine, NodeId id)
    {
        machine.LoseAs(id);
        ClusterInvariants.Admitted(id, _byId.TryAdd(id, machine));
        Membership.Mourn();
    }

    /// <summary>Runs both phases, after the founding if there is one.</summary>
    /// <param name="faultyMs">Length of the first phase in virtual milliseconds.</param>
    public void Run(long faultyMs)
    {
        Founding?.Run(RunUntil);
        foreach (Member founder in Founding is null ? InitialMembers.Voters : [])
        {
            Admit(_machines[(int)founder.Id.Value - 1], new NodeIdentity(Cluster, founder.Id, founder.Name, BootstrapPhase.Formed, InitialMembers));
        }

        Workload.Start();
        new Chronicle(this).Start();
        Nemesis.Start();
        Membership.Start();
        Deceiver.Start();
        Forger.Start();
        Backups.Start();
        Disks.Start();
        _damage.Start();
        _intruder.Start();
        long healMs = Events.NowMs + faultyMs;
        RunUntil(() => Events.NowMs >= healMs);
        Heal();
        long endUs = Events.NowUs + MaxHealedUs;
        RunUntil(() => Events.NowUs >= endUs || (Workload.IsFinished && Convergence.IsReached(this)));
        Invariants.AtEnd();
        SeeFrames(Network.Counts);
    }

    private void SeeFrames(NetworkCounts counts)
    {
        Invariants.Saw("frame lost", counts.Lost);
        Invariants.Saw("frame arrived twice", counts.Replayed);
        Invariants.Saw("frame stopped by a cut", counts.Cut);
        Invariants.Saw("frame vanished in a half-open connection", counts.Vanished);
        Invariants.Saw("frame waited for a narrow link", counts.Queued);
        Invariants.Saw("frame refused by a full queue", counts.Refused);
        Invariants.Saw("frame overtook one of an older connection", counts.Overtook);
    }

    private void RunUntil(Func<bool> isOver)
    {
        while (!isOver())
        {
            if (!Events.Step())
            {
                throw new SimulationFailureException("no event is left: the cluster is stuck");
            }
        }
    }

    // Some machines stay broken in the second phase. The members in force must do without them.
    private void Heal()
    {
        IReadOnlyList<SimulatedMachine> broken = Atlas.DrawBrokenForGood();
        IsHealed = true;
        Invariants.Saw("healed except for some machines", broken.Count > 0 ? 1 : 0);
        Trace.Tell(broken.Count == 0
            ? "everything is healed" : $"everything is healed except {string.Join(", ", broken.Select(machine => machine.Name))}, which will stay off");
        Network.Heal();
        Network.Faults = NetworkFaults.None;
        Founding?.Heal();
        foreach (SimulatedMachine machine in broken)
        {
            machine.GoDark();
        }

        foreach (SimulatedMachine machine in Present)
        {
            if (machine.IsPaused)
            {
                machine.Resume();
            }

            machine.Disk.CutPowerAfter(-1);
            machine.Disk.FailAfter(-1);
            machine.Disk.CapacityBytes = long.MaxValue;
            if (machine.IsUp && machine.Disk.HasGivenUp)
            {
                // A process that was paused may not have noticed yet. It would end at its next write, and nobody restarts it after the healing.
                machine.Kill("its file system has to be mounted again");
            }

            if (!machine.IsUp)
            {
                machine.Start();
            }
        }

        Workload.Finish();
    }

    private void Deliver(NodeId from, NodeId to, PeerChannel channel, byte[] frame)
    {
        if (Machine(to) is { } machine)
        {
            _olderCopies.Arrives(machine, from, channel, frame);
            machine.Receive(from, channel, frame);
        }
    }
}
