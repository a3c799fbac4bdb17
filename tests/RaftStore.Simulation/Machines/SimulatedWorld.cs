using RaftStore.Node.Runtime;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Machines;

/// <summary>The machines of a run, their network, and virtual time. A run overrides the abstract methods to add faults, clients and invariants.</summary>
internal abstract class SimulatedWorld
{
    /// <summary>No member has an id at or above this value.</summary>
    public const uint FirstForeignId = 1_000_000;

    private readonly List<SimulatedMachine> _machines = [];
    private readonly Dictionary<NodeId, SimulatedMachine> _byId = [];
    private Configuration? _initialMembers;

    protected SimulatedWorld(ulong seed, FaultProfile profile, Action<string>? listener)
    {
        Seed = seed;
        Profile = profile;
        Events = new EventHeap(seed);
        Trace = new Trace(Events, listener);
        Network = new SimulatedNetwork(Events, new RandomStream(seed, "network"), Deliver) { Faults = profile.Network };
        Evidence = new PeerFailureReporter(this);
    }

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

    /// <summary>True in the second phase: no new faults.</summary>
    public bool IsHealed { get; protected set; }

    public static string NameOf(int number) => string.Create(CultureInfo.InvariantCulture, $"n{number}");

    /// <summary>Maps a number to one of the run's zones, round-robin; empty in a run without zones.</summary>
    public string ZoneOf(int number) => Profile.Zones == 0 ? "" : string.Create(CultureInfo.InvariantCulture, $"z{number % Profile.Zones}");

    public static string AddressOf(int number) => string.Create(CultureInfo.InvariantCulture, $"machine-{number}:1");

    /// <summary>The machine with the given member id; null if no machine ever had that id.</summary>
    public SimulatedMachine? Machine(NodeId id) => _byId.GetValueOrDefault(id);

    /// <summary>A running machine; null if there is none.</summary>
    public SimulatedMachine? DrawRunning(RandomStream random)
    {
        List<SimulatedMachine> up = [.. _machines.Where(machine => machine.IsUp)];
        return up.Count == 0 ? null : up[random.Below(up.Count)];
    }

    /// <summary>Adds a machine with an empty disk, which belongs to no cluster yet.</summary>
    /// <param name="name">The machine's name; null for a new name.</param>
    /// <param name="address">Where peers reach the machine; null for a new address.</param>
    public SimulatedMachine AddMachine(string? name = null, string? address = null)
    {
        SimulatedMachine machine = new(this, _machines.Count + 1, name, address);
        _machines.Add(machine);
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
        OnBootstrapped();
    }

    /// <summary>Starts a machine as a member, with the identity that is already on its disk.</summary>
    public void AddMember(SimulatedMachine machine, NodeIdentity identity)
    {
        machine.AssumeIdentity(identity);
        Register(identity.Node, machine);
        machine.Start();
    }

    /// <summary>Records that an initial member lost its disk before it could start as a member. The lost member's id is never assigned again.</summary>
    public void LoseInitialMember(SimulatedMachine machine, NodeId id)
    {
        machine.MarkLost(id);
        Register(id, machine);
    }

    /// <summary>Creates the replica of a starting process. By default, it reaches every other machine by its id.</summary>
    public virtual Replica CreateReplica(SimulatedMachine machine, NodeOptions options, NodeInitialState start) => new(options, start, machine);

    /// <summary>Starts a machine with an empty disk and <c>--join</c>.</summary>
    public abstract void StartJoining(SimulatedMachine machine);

    /// <summary>Starts a process while disk faults are injected. Returns false if a fault prevented the start.</summary>
    public abstract bool TryBoot(SimulatedMachine machine, Action boot);

    /// <summary>Runs a step of a process while disk faults are injected. Returns false if a fault ended the process.</summary>
    public abstract bool TryRun(SimulatedMachine machine, Action work);

    /// <summary>Runs one iteration of a machine's event loop; returns false if the process ended.</summary>
    public abstract bool TryRunLoop(SimulatedMachine machine);

    /// <summary>Called when a starting node has read its disk.</summary>
    public abstract void OnRecovered(NodeId id, RecoveredNode recovered);

    /// <summary>Called when a process has started.</summary>
    public abstract void OnStarted(SimulatedMachine machine);

    /// <summary>Called when a process has ended.</summary>
    public abstract void OnEnded(SimulatedMachine machine);

    /// <summary>Hands a frame from the network to a machine.</summary>
    protected abstract void Deliver(NodeId from, NodeId to, PeerChannel channel, byte[] frame);

    /// <summary>Called when the cluster has bootstrapped.</summary>
    protected virtual void OnBootstrapped()
    {
        // Only some runs have invariants that depend on the initial members.
    }

    private void Register(NodeId id, SimulatedMachine machine) => SimAssert.That(_byId.TryAdd(id, machine), $"two machines were given the id {id}");
}
