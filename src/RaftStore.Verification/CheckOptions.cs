namespace RaftStore.Verification;

/// <summary>Limits for a check. If it cannot finish within them, it gives up and says so.</summary>
public sealed record CheckOptions
{
    /// <summary>Maximum steps of the search for one key; each step places an operation or takes it back. The default takes about a minute. A healthy store's
    /// history needs few more steps than it has operations.</summary>
    public long MaxSteps { get; init; } = 200_000_000;

    /// <summary>Maximum bytes of remembered dead ends, for one key at a time.</summary>
    public long MaxMemoryBytes { get; init; } = 512L << 20;

    /// <summary>How long the whole search may take. Set it to <see cref="Timeout.InfiniteTimeSpan"/> if the verdict must not depend on the machine's
    /// speed.</summary>
    public TimeSpan Time { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>How long shrinking one violation may take. Zero leaves it as found.</summary>
    public TimeSpan ShrinkTimeout { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>Maximum steps of one attempt at shrinking.</summary>
    public long MaxShrinkSteps { get; init; } = 2_000_000;

    /// <summary>Maximum number of reported violations.</summary>
    public int MaxViolations { get; init; } = 20;

    /// <summary>Units of the history's clock per second, used in the sentences; 0 if the unit is not a time.</summary>
    public long UnitsPerSecond { get; init; }
}
