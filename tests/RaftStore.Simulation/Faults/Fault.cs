using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>The parts of a world that only some scenarios have. A fault cannot strike without its part.</summary>
[Flags]
internal enum WorldParts
{
    None = 0,

    /// <summary>
    /// Each member id has one disk, so the simulator knows the quorum, and can tell which members the cluster may lose.
    /// </summary>
    KnownMembers = 1,

    /// <summary>
    /// Nodes that find each other by address. Only their invariants allow that a member id has several disks, or one
    /// that forgets.
    /// </summary>
    Addresses = 2,

    /// <summary>The product's services, which alone read the time of day.</summary>
    Services = 4,

    /// <summary>Clients whose checks allow for a corrupt value.</summary>
    ModelClients = 8,

    Applications = 16,
    Bucket = 32,
}

/// <summary>
/// The list of all faults. A <see cref="FaultProfile"/> says which of them strike in a run, and how often.
/// </summary>
public sealed class Fault
{
    private static readonly List<Fault> Listed = [];

    public static readonly Fault Links = Repeated("links", 3_000, world => new LinkFaults(world).Inject);
    public static readonly Fault Isolation = Repeated("isolation", 6_500, world =>
        new MachineFaults(world, "isolations").Isolate
    );
    public static readonly Fault Crash = Repeated("crash", 4_000, world => new MachineFaults(world, "crashes").Crash);
    public static readonly Fault Outage = Repeated("outage", 12_000, world =>
        new MachineFaults(world, "kills").KillAll
    );
    public static readonly Fault Pause = Repeated("pause", 4_000, world => new MachineFaults(world, "pauses").Pause);
    public static readonly Fault Zone = Repeated("zone", 4_000, world => new ZoneFault(world).Strike);
    public static readonly Fault Leader = Repeated("leader", 1_550, world => new LeaderFaults(world).Strike);
    public static readonly Fault SlowLeader = Once("slow-leader", 4_500, world => new SlowLeaderFault(world).Strike());
    public static readonly Fault LargeFrames = Once("large-frames", 3_000, world =>
        new LargeFrameFault(world).Strike()
    );
    public static readonly Fault ForgedMessage = Repeated("forged-message", 1_000, world =>
        new MessageFault(world).Strike
    );
    public static readonly Fault DiskError = Repeated("disk-error", 6_000, world => world.Disks.Fail);
    public static readonly Fault DiskFull = Repeated("disk-full", 4_000, world => world.Disks.Fill);

    public static readonly Fault DiskDamage = Repeated(
        "disk-damage",
        6_000,
        world => world.Disks.Rot,
        WorldParts.KnownMembers
    );
    public static readonly Fault DiskLoss = Repeated(
        "disk-loss",
        5_000,
        world => world.Membership.Wipe,
        WorldParts.KnownMembers
    );

    public static readonly Fault FileLoss = Repeated(
        "file-loss",
        2_000,
        world => new FileLossFault(world).Strike,
        WorldParts.KnownMembers | WorldParts.ModelClients
    );

    public static readonly Fault Membership = new(
        "membership",
        1_000,
        (world, _) => world.Membership.StartOperators(),
        WorldParts.KnownMembers
    );
    public static readonly Fault FalseHashes = Once(
        "false-hashes",
        1,
        world => new HashFault(world).Start(),
        WorldParts.KnownMembers
    );
    public static readonly Fault CorruptState = Once(
        "corrupt-state",
        1,
        world => new StateFault(world).Start(),
        WorldParts.ModelClients
    );

    public static readonly Fault ClockStep = Repeated(
        "clock-step",
        8_000,
        world => new ClockFaults(world).StepBriefly,
        WorldParts.Services
    );
    public static readonly Fault ClockSkew = Repeated(
        "clock-skew",
        1_700,
        world => new ClockFaults(world).Skew,
        WorldParts.Services
    );
    public static readonly Fault Application = Repeated(
        "application",
        1_600,
        world => new ApplicationFaults(world).Strike,
        WorldParts.Applications
    );
    public static readonly Fault BucketOutage = Repeated(
        "bucket-outage",
        10_000,
        world => world.Bucket!.GoDown,
        WorldParts.Bucket
    );
    public static readonly Fault BucketLoss = Repeated(
        "bucket-loss",
        5_000,
        world => world.Bucket!.LoseObject,
        WorldParts.Bucket
    );
    public static readonly Fault Clone = Repeated(
        "clone",
        8_000,
        world => new OperatorMistakes(world, "clones").Clone,
        WorldParts.Addresses
    );
    public static readonly Fault Rollback = Repeated(
        "rollback",
        3_000,
        world => new OperatorMistakes(world, "rollbacks").RollBack,
        WorldParts.Addresses
    );
    public static readonly Fault AddressSwap = Repeated(
        "address-swap",
        8_000,
        world => new OperatorMistakes(world, "swaps").Swap,
        WorldParts.Addresses
    );

    private readonly Action<SimulatedWorld, int> _start;

    private Fault(string name, int usualMs, Action<SimulatedWorld, int> start, WorldParts needs)
    {
        Name = name;
        UsualMs = usualMs;
        Needs = needs;
        _start = start;
        Listed.Add(this);
    }

    public static IReadOnlyList<Fault> All => Listed;

    /// <summary>The name on the command line.</summary>
    public string Name { get; }

    /// <summary>The mean time until the fault strikes, in milliseconds, unless a profile chooses another.</summary>
    public int UsualMs { get; }

    internal WorldParts Needs { get; }

    public override string ToString() => Name;

    /// <summary>Lets the fault strike until the world is healed.</summary>
    internal void Start(SimulatedWorld world, int meanMs) => _start(world, meanMs);

    /// <param name="prepare">Returns the action that strikes.</param>
    private static Fault Repeated(
        string name,
        int usualMs,
        Func<SimulatedWorld, Action> prepare,
        WorldParts needs = WorldParts.None
    ) => new(name, usualMs, (world, meanMs) => world.Every(name, meanMs, prepare(world)), needs);

    private static Fault Once(
        string name,
        int usualMs,
        Action<SimulatedWorld> strike,
        WorldParts needs = WorldParts.None
    )
    {
        return new(name, usualMs, Schedule, needs);

        void Schedule(SimulatedWorld world, int meanMs)
        {
            long delayUs = new RandomStream(world.Seed, $"time of {name}").Between(500L * meanMs, 1500L * meanMs);
            world.Later(delayUs, () => strike(world));
        }
    }
}
