using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// The faults injected while machines bootstrap a cluster by DNS discovery. The seed selects these faults as it selects
/// a <see cref="FaultProfile"/>, but with a separate random stream.
/// </summary>
public sealed record DiscoveryFaults
{
    /// <summary>On average, one in this many runs bootstraps by discovery.</summary>
    private const int OneIn = 3;

    /// <summary>
    /// The number of machines in addition to the initial members. Any machine may become an initial member, and the
    /// remaining machines join.
    /// </summary>
    public int Spares { get; init; }

    /// <summary>
    /// The maximum delay between the start of the first machine and the start of any other machine, in milliseconds.
    /// </summary>
    public int MaxStartLateMs { get; init; }

    /// <summary>How many addresses in a thousand are missing from a DNS response.</summary>
    public int NameMissingPerMille { get; init; }

    /// <summary>
    /// How many DNS responses in a thousand contain a stale address, where either nothing or another program listens.
    /// </summary>
    public int NameStalePerMille { get; init; }

    /// <summary>
    /// Whether DNS is split in two: each machine gets only the addresses of its own half of the machines.
    /// </summary>
    public bool NameShowsHalves { get; init; }

    /// <summary>How many DNS queries in a thousand fail.</summary>
    public int NameFailedPerMille { get; init; }

    /// <summary>The maximum delay of a DNS response, in milliseconds.</summary>
    public int MaxNameLateMs { get; init; }

    /// <summary>
    /// Mean time between network cuts between machines, in milliseconds; 0 for none. The simulator also injects extra
    /// network cuts, crashes and disk losses at moments when a machine is bootstrapping.
    /// </summary>
    public int CutEveryMs { get; init; }

    /// <summary>Mean time between crashes of machines without a cluster, in milliseconds; 0 for none.</summary>
    public int CrashEveryMs { get; init; }

    /// <summary>Mean time between disk losses of machines without a cluster, in milliseconds; 0 for none.</summary>
    public int WipeEveryMs { get; init; }

    /// <summary>
    /// The maximum duration of the discovery faults, in milliseconds. A cluster must form once the faults have ended.
    /// </summary>
    public required int FaultyMs { get; init; }

    /// <summary>Draws the faults for a seed; null if the run uses a static list of initial members.</summary>
    /// <param name="seed">The seed of the run.</param>
    /// <param name="mayChange">Whether the membership may change in this run.</param>
    public static DiscoveryFaults? Draw(ulong seed, bool mayChange)
    {
        RandomStream random = new(seed, "troubles of a founding");
        if (!random.OneIn(OneIn))
        {
            return null;
        }

        DiscoveryFaults faults = new()
        {
            Spares = random.OneIn(3) ? 0 : (int)random.Between(1, 3),
            MaxStartLateMs = Sometimes(random, 200, 8_000),
            NameMissingPerMille = Sometimes(random, 50, 600),
            NameStalePerMille = Sometimes(random, 50, 500),
            NameShowsHalves = random.OneIn(4),
            NameFailedPerMille = Sometimes(random, 50, 500),
            MaxNameLateMs = Sometimes(random, 10, 3_000),
            CutEveryMs = Sometimes(random, 200, 6_000),
            CrashEveryMs = Sometimes(random, 300, 10_000),
            WipeEveryMs = Sometimes(random, 500, 15_000),
            FaultyMs = (int)random.Between(1_000, 15_000),
        };
        return mayChange ? faults : faults with { Spares = 0, WipeEveryMs = 0 };
    }

    private static int Sometimes(RandomStream random, int least, int most) =>
        random.OneIn(2) ? 0 : (int)random.Between(least, most);
}
