using RaftStore.Node.Bootstrap;
using RaftStore.Services.Issuers;
using RaftStore.Simulation.Applications;
using RaftStore.Simulation.Archiving;
using RaftStore.Simulation.Bootstrap;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Deployment;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// The machines of a run, their network, their faults, and the loop that advances virtual time. A scenario adds clients
/// and invariants through the events.
/// </summary>
internal sealed class SimulatedWorld
{
    /// <summary>No member has an id at or above this value.</summary>
    public const uint FirstForeignId = 1_000_000;

    private const long MaxSettlingMs = 60_000;

    private readonly List<SimulatedMachine> _machines = [];
    private readonly Dictionary<NodeId, SimulatedMachine> _byId = [];
    private Configuration? _initialMembers;

    public SimulatedWorld(ulong seed, FaultProfile profile, Action<string>? listener = null)
    {
        Seed = seed;
        Profile = profile;
        Events = new EventHeap(seed);
        Trace = new Trace(Events, listener);
        Network = new SimulatedNetwork(Events, new RandomStream(seed, "network"), Deliver) { Faults = profile.Network };
        Evidence = new PeerFailureReporter(this);
        Invariants = new ClusterInvariants(this);
        Membership = new MembershipWorkload(this, Invariants);
        Disks = new DiskFault(this, Membership, Invariants);
        Encryption = new KeyOperator(this);
    }

    /// <summary>Raised when a process has started.</summary>
    public event Action<SimulatedMachine>? Started;

    /// <summary>Raised after an iteration of a machine's event loop, before its commits reach the model.</summary>
    public event Action<SimulatedMachine>? BeforeChecks;

    /// <summary>Raised after an iteration of a machine's event loop has passed the cluster's invariants.</summary>
    public event Action<SimulatedMachine>? AfterChecks;

    /// <summary>Raised when a process has ended.</summary>
    public event Action<SimulatedMachine>? Ended;

    /// <summary>Raised when a frame has reached a running machine (receiver, sender, channel, frame).</summary>
    public event Action<SimulatedMachine, NodeId, PeerChannel, byte[]>? Arrived;

    public ulong Seed { get; }

    public FaultProfile Profile { get; }

    public EventHeap Events { get; }

    public Trace Trace { get; }

    public SimulatedNetwork Network { get; }

    public PeerFailureReporter Evidence { get; }

    public CoverageCounters Coverage { get; } = new();

    /// <summary>The cluster's id; none before it is bootstrapped.</summary>
    public ClusterId Cluster { get; private set; }

    /// <summary>The initial members; must not be used before the bootstrap.</summary>
    public Configuration InitialMembers
    {
        get => _initialMembers ?? throw new InvalidOperationException("there is no cluster yet");
        private set => _initialMembers = value;
    }

    /// <summary>Every machine that ever existed, ordered by number.</summary>
    public IReadOnlyList<SimulatedMachine> Machines => _machines;

    /// <summary>The machines that may run: members, and former members that do not know of their removal.</summary>
    public IReadOnlyList<SimulatedMachine> Present => [.. _machines.Where(machine => machine.MayRun)];

    /// <summary>The true time of day.</summary>
    public DateTimeOffset TimeOfDay => DateTimeOffset.UnixEpoch.AddYears(50).AddMilliseconds(Events.NowMs);

    /// <summary>
    /// The invariants of Raft and of the store. They apply to every cluster that <see cref="FormCluster"/> has formed.
    /// </summary>
    public ClusterInvariants Invariants { get; }

    public MembershipWorkload Membership { get; }

    public DiskFault Disks { get; }

    public KeyOperator Encryption { get; }

    /// <summary>
    /// Responds to a node's request to an issuer, or throws <see cref="IssuerException"/>; null in a world without
    /// issuers.
    /// </summary>
    public Func<IssuerRequest, byte[]>? Issuers { get; set; }

    /// <summary>How the clients' requests ended.</summary>
    public WorkloadCounts Counts { get; } = new();

    /// <summary>Every error that a machine's time of day has had so far, in milliseconds. The first is 0.</summary>
    public List<long> ClockErrorsMs { get; } = [0];

    /// <summary>May replace a frame that has reached a machine.</summary>
    public Func<SimulatedMachine, NodeId, PeerChannel, byte[], byte[]>? Tamper { get; set; }

    /// <summary>Null unless the cluster is formed by discovery.</summary>
    public SimulatedBootstrap? Bootstrap { get; private set; }

    /// <summary>Null without <see cref="WorldParts.ModelClients"/>.</summary>
    public Workload? Workload { get; set; }

    /// <summary>Null without <see cref="WorldParts.Bucket"/>.</summary>
    public SimulatedBucket? Bucket { get; set; }

    /// <summary>Null without <see cref="WorldParts.Addresses"/>.</summary>
    public DeployedCluster? Deployment { get; set; }

    /// <summary>Empty without <see cref="WorldParts.Applications"/>.</summary>
    public List<ClientMachine> Applications { get; } = [];

    /// <summary>True while no new faults begin.</summary>
    public bool IsHealed { get; set; }

    /// <summary>The established leader of the highest term; null if there is none.</summary>
    public SimulatedMachine? Leader =>
        _machines
            .Where(machine => machine.Replica?.Core.IsEstablishedLeader == true)
            .MaxBy(machine => machine.Replica!.Core.Term);

    public static string NameOf(int number) => $"n{number}";

    /// <summary>Maps a number to one of the run's zones, round-robin; empty in a run without zones.</summary>
    public string ZoneOf(int number) => Profile.Zones == 0 ? "" : $"z{number % Profile.Zones}";

    public static string AddressOf(int number) => $"machine-{number}:1";

    /// <summary>The machine with the given member id; null if no machine ever had that id.</summary>
    public SimulatedMachine? Machine(NodeId id) => _byId.GetValueOrDefault(id);

    /// <summary>A running machine; null if there is none.</summary>
    public SimulatedMachine? DrawRunning(RandomStream random)
    {
        List<SimulatedMachine> up = [.. _machines.Where(machine => machine.IsUp)];
        return up.Count == 0 ? null : up[random.Below(up.Count)];
    }

    /// <summary>A machine that may run, whether it does or not.</summary>
    public SimulatedMachine DrawPresent(RandomStream random)
    {
        IReadOnlyList<SimulatedMachine> present = Present;
        return present[random.Below(present.Count)];
    }

    /// <summary>Cuts some machines off from all others for a while.</summary>
    public void CutOff(IReadOnlyList<SimulatedMachine> inside, long durationUs)
    {
        Partition partition = Partition.Between(
            [.. inside.Select(machine => machine.LinkId)],
            [.. _machines.Except(inside).Select(machine => machine.LinkId)]
        );
        Network.Raise(partition);
        Events.After(durationUs, () => Network.Clear(partition));
    }

    /// <summary>Adds a machine with an empty disk, which belongs to no cluster yet.</summary>
    /// <param name="name">The machine's name; null for a new name.</param>
    /// <param name="address">Where peers reach the machine; null for a new address.</param>
    public SimulatedMachine AddMachine(string? name = null, string? address = null)
    {
        SimulatedMachine machine = new(this, _machines.Count + 1, name, address);
        _machines.Add(machine);
        Encryption.Provision(machine);
        return machine;
    }

    /// <summary>Makes the machine a member with the given identity.</summary>
    public void Admit(SimulatedMachine machine, NodeIdentity identity)
    {
        machine.WriteFirstIdentity(identity);
        AddMember(machine, identity);
    }

    /// <summary>Records that the cluster has bootstrapped, with its id and initial members.</summary>
    public void Found(Configuration initialMembers, ClusterId cluster)
    {
        InitialMembers = initialMembers;
        Cluster = cluster;
        Invariants.Bootstrapped();
    }

    /// <summary>Starts a machine as a member, with the identity that is already on its disk.</summary>
    public void AddMember(SimulatedMachine machine, NodeIdentity identity)
    {
        machine.AssumeIdentity(identity);
        Register(identity.Node, machine);
        machine.Start();
    }

    /// <summary>
    /// Records that an initial member lost its disk before it could start as a member. The lost member's id is never
    /// assigned again.
    /// </summary>
    public void LoseInitialMember(SimulatedMachine machine, NodeId id)
    {
        machine.MarkLost(id);
        Register(id, machine);
    }

    /// <summary>The run loop: runs events until the condition holds.</summary>
    public void RunUntil(Func<bool> isOver)
    {
        while (!isOver())
        {
            SimAssert.That(Events.Step(), "no event is left: the cluster is stuck");
            foreach (ClientMachine application in Applications)
            {
                application.ThrowIfEscaped();
            }
        }
    }

    /// <summary>Runs events until the condition holds, for at most the given milliseconds.</summary>
    public bool Within(long ms, Func<bool> condition)
    {
        long endMs = Events.NowMs + ms;
        RunUntil(() => Events.NowMs >= endMs || condition());
        return condition();
    }

    public void RunFor(long ms) => Within(ms, () => false);

    /// <summary>Schedules an action, which is skipped if the world is healed by then.</summary>
    public void Later(long delayUs, Action action) => Events.After(delayUs, () =>
        {
            if (!IsHealed)
            {
                action();
            }
        });

    /// <summary>Repeats an action at random times, until the world is healed.</summary>
    /// <param name="name">Names the stream of random times.</param>
    /// <param name="meanMs">The mean interval; 0 for never.</param>
    public void Every(string name, int meanMs, Action action)
    {
        RandomStream random = new(Seed, $"times of {name}");
        if (meanMs > 0)
        {
            ScheduleNext();
        }

        void ScheduleNext() => Later(random.Between(1, 2000L * meanMs), () =>
            {
                action();
                ScheduleNext();
            });
    }

    /// <summary>Starts the initial members, from a static list or by discovery.</summary>
    public void FormCluster()
    {
        Network.Sent = Invariants.FrameSent;
        if (Profile.Discovery is { } hindrances)
        {
            Bootstrap = new SimulatedBootstrap(this, Membership, hindrances);
            Bootstrap.Run();
            return;
        }

        Found(
            InitialCluster.Create(Enumerable.Range(1, Profile.Machines).Select(i => (NameOf(i), AddressOf(i)))),
            new ClusterId(Seed | 1)
        );
        foreach (Member member in InitialMembers.Voters)
        {
            Admit(
                AddMachine(member.Name),
                new NodeIdentity(Cluster, member.Id, member.Name, BootstrapPhase.Formed, InitialMembers)
            );
        }
    }

    /// <summary>Lets the profile's faults strike.</summary>
    public void StartFaults()
    {
        IsHealed = false;
        Encryption.Start();
        foreach (Fault fault in Fault.All.Where(Profile.Has))
        {
            fault.Start(this, Profile.MeanMs(fault));
        }
    }

    /// <summary>Ends the faults of the network, the disks and the processes.</summary>
    public void Heal()
    {
        IsHealed = true;
        Trace.Print("everything is healed");
        Network.Heal();
        Network.Faults = NetworkFaults.None with { IsOrdered = Profile.Network.IsOrdered };
        Bootstrap?.Heal();
        foreach (SimulatedMachine machine in Present)
        {
            machine.Heal();
        }
    }

    /// <summary>
    /// Runs until all machines have the same state and nothing is pending. That must take less than a minute.
    /// </summary>
    /// <param name="findPending">
    /// Says what is still pending; empty if nothing is. By default, this is <see cref="Convergence.FindPending"/>.
    /// </param>
    public void Settle(Func<string>? findPending = null)
    {
        findPending ??= () => Convergence.FindPending(this);
        SimAssert.That(
            Within(MaxSettlingMs, () => findPending().Length == 0),
            $"the cluster has not settled within a minute without faults: {findPending()}; {string.Join("; ", _machines.Select(Convergence.Describe))}"
        );
    }

    public void OnStarted(SimulatedMachine machine)
    {
        if (Deployment is null)
        {
            Invariants.Started(machine);
        }

        Started?.Invoke(machine);
    }

    public void OnIteration(SimulatedMachine machine)
    {
        BeforeChecks?.Invoke(machine);
        if (Deployment is null)
        {
            Invariants.Corruption.AfterIteration(machine);
            Invariants.AfterIteration(machine);
        }

        AfterChecks?.Invoke(machine);
        Membership.AfterIteration(machine);
    }

    public void OnEnded(SimulatedMachine machine)
    {
        Encryption.CheckNonces(machine);
        Ended?.Invoke(machine);
        Membership.MachineEnded(machine);
    }

    private void Deliver(NodeId from, NodeId to, PeerChannel channel, byte[] frame)
    {
        if (Deployment is not null)
        {
            Deployment.Deliver(from, to, channel, frame);
        }
        else if (Machine(to) is { Replica: { } replica } machine)
        {
            Arrived?.Invoke(machine, from, channel, frame);
            frame = Tamper?.Invoke(machine, from, channel, frame) ?? frame;
            machine.Receive(from, channel, frame);
            if (replica.Status.AppliedConfiguration.WasRemoved(from))
            {
                Invariants.HeardRemoved(to, from, channel, frame);
            }
        }
    }

    private void Register(NodeId id, SimulatedMachine machine) =>
        SimAssert.That(_byId.TryAdd(id, machine), $"two machines were given the id {id}");
}
