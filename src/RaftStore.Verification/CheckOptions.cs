namespace RaftStore.Verification;

/// <summary>Limits for a check. A check that cannot finish within the limits reports that it gave up.</summary>
public sealed record CheckOptions
{
    /// <summary>
    /// Maximum steps of the search for one key; each step linearizes an operation or backtracks. A search reaches the
    /// default limit after about a minute. A correct history needs little more than one step per operation.
    /// </summary>
    public long MaxSteps { get; init; } = 200_000_000;

    /// <summary>
    /// Maximum bytes for the cache of visited search positions. The search for each key has its own cache.
    /// </summary>
    public long MaxMemoryBytes { get; init; } = 512L << 20;

    /// <summary>
    /// How long the whole search may take. Use <see cref="Timeout.InfiniteTimeSpan"/> if the verdict must not depend on
    /// the machine's speed.
    /// </summary>
    public TimeSpan Time { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>How long shrinking one violation may take. Zero turns shrinking off.</summary>
    public TimeSpan ShrinkTimeout { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>Maximum steps of one attempt at shrinking.</summary>
    public long MaxShrinkSteps { get; init; } = 2_000_000;

    /// <summary>Maximum number of reported violations.</summary>
    public int MaxViolations { get; init; } = 20;

    /// <summary>
    /// Units of the history's clock per second, used to format times in reports; 0 if the unit is not a time.
    /// </summary>
    public long UnitsPerSecond { get; init; }
}
