using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>The faults that get in the way while machines bootstrap a cluster and know only a DNS name and the number of initial members. Drawn like a
/// <see cref="FaultProfile"/>, from a random stream of its own.</summary>
public sealed record DiscoveryFaults
{
    /// <summary>One run in this many is bootstrapped by discovery.</summary>
    private const int OneIn = 3;

    /// <summary>Machines beyond the expected number. Any machine may become an initial member, and the remaining machines join.</summary>
    public int Spares { get; init; }

    /// <summary>How long after the first machine another one may start, in milliseconds.</summary>
    public int MaxStartLateMs { get; init; }

    /// <summary>How many addresses in a thousand are missing from a DNS response.</summary>
    public int NameMissingPerMille { get; init; }

    /// <summary>How many responses in a thousand contain an address whose machine is gone, has moved or belongs to another program.</summary>
    public int NameStalePerMille { get; init; }

    /// <summary>Whether each machine gets only the addresses of its own half, as if there were two DNS servers that do not know of each other.</summary>
    public bool NameShowsHalves { get; init; }

    /// <summary>How many DNS queries in a thousand fail.</summary>
    public int NameFailedPerMille { get; init; }

    /// <summary>How late a DNS response may come, in milliseconds.</summary>
    public int MaxNameLateMs { get; init; }

    /// <summary>Mean time between network cuts between machines, in milliseconds; 0 for none. Additional cuts, crashes and disk losses are timed to hit a
    /// machine while it is bootstrapping.</summary>
    public int CutEveryMs { get; init; }

    /// <summary>Mean time between crashes of machines without a cluster, in milliseconds; 0 for none.</summary>
    public int CrashEveryMs { get; init; }

    /// <summary>Mean time between disk losses of machines without a cluster, in milliseconds; 0 for none.</summary>
    public int WipeEveryMs { get; init; }

    /// <summary>Maximum duration of these faults, in milliseconds. After that, a cluster must form.</summary>
    public required int FaultyMs { get; init; }

    /// <summary>The faults that a seed draws; null if its initial members know each other.</summary>
    /// <param name="seed">The seed of the run.</param>
    /// <param name="mayChange">Whether members may come and go in this run.</param>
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

    private static int Sometimes(RandomStream random, int least, int most) => random.OneIn(2) ? 0 : (int)random.Between(least, most);
}
