namespace RaftStore.Integration.Costs;

/// <summary>What a request is judged by. None is wall time, so a busy machine changes them little.</summary>
internal enum Resource
{
    /// <summary>A node's CPU time.</summary>
    Cpu,

    /// <summary>A node's CPU time while one put of another account waits.</summary>
    Blocking,

    /// <summary>The bytes that a node allocates.</summary>
    Allocation,

    /// <summary>How far a node's resident memory rises.</summary>
    Memory,
}

/// <summary>What one request took on the node that it strained most.</summary>
/// <param name="Cost">What the node's meter charged, even if it refused the request.</param>
/// <param name="Refusal">The node's error; null if it admitted the request.</param>
internal sealed record Usage(
    long Cost,
    string? Refusal,
    long RequestBytes,
    long ResponseBytes,
    double CpuMs,
    double BlockingMs,
    double AllocatedBytes,
    long RisenBytes
)
{
    /// <summary>A request may take this many times as much as its size explains.</summary>
    public const int MaxFactor = 10;

    /// <summary>
    /// The size of the smallest request, in keys. It covers the measurement's own requests, a garbage collection, and a
    /// put's waits for a core, which alone came to 19 ms, or 1,700 keys.
    /// </summary>
    private const int BaseKeys = 4000;

    /// <summary>This many bytes of a response count as one key. The shortest result has about as many.</summary>
    private const int ResponseBytesPerKey = 16;

    /// <summary>
    /// An operation is also parsed, checked, logged and decoded again. That took as long as deleting up to 13 keys for
    /// each 16 bytes.
    /// </summary>
    private const int RequestBytesPerKey = 8;

    /// <summary>
    /// A put may wait for this many of a write's events, at the price of one delete each. It is
    /// <c>WatchHub.MaxMatches</c>, beyond which overlapping watches read from history. Then a put has waited for up to
    /// 140 ms, however many events followed.
    /// </summary>
    private const int MaxBlockingEvents = 250_000;

    /// <summary>
    /// Each new watch is a request of its own, which waits for a quorum's confirmation. That took 0.3 ms of CPU, for
    /// 512 and for 4,096 watches.
    /// </summary>
    private const int KeysPerNewWatch = 64;

    private const int AllocatedBytesPerKey = 256;

    /// <summary>
    /// About what an empty node of 256 MiB has for responses and one oversized response (docs/reference/limits.md).
    /// </summary>
    private const long MaxRisenBytes = 68 << 20;

    /// <summary>The share of its bound that the request used. Above 1, it is too expensive.</summary>
    /// <param name="keyMs">The CPU time to delete one key of a range, on the same nodes.</param>
    public double Score(Resource resource, Scenario scenario, double keyMs)
    {
        // Responses, lists and watches take turns with other requests, so only a write's first events are an excuse for
        // making a put wait.
        long own = BaseKeys + Cost + (RequestBytes / RequestBytesPerKey);
        long exclusive = own + (Math.Min(EventsOf(scenario), MaxBlockingEvents) / MaxFactor);
        long size = own + (ResponseBytes / ResponseBytesPerKey) + UnlimitedKeys(scenario);
        return resource switch
        {
            Resource.Cpu => CpuMs / keyMs / size / MaxFactor,
            Resource.Blocking => BlockingMs / keyMs / exclusive / MaxFactor,
            Resource.Allocation => AllocatedBytes / AllocatedBytesPerKey / size / MaxFactor,
            Resource.Memory => (double)RisenBytes / MaxRisenBytes,
            _ => throw new ArgumentOutOfRangeException(nameof(resource)),
        };
    }

    public override string ToString() =>
        $"cost {Cost}, {RequestBytes} B in, {ResponseBytes} B out: CPU {CpuMs:F0} ms, blocking {BlockingMs:F0} ms, "
        + $"{AllocatedBytes / (1 << 20):F0} MiB allocated, memory +{RisenBytes >> 20} MiB{(Refusal is null ? "" : $", refused: {Refusal}")}";

    /// <summary>
    /// The work without a limit (docs/reference/limits.md): one pass of a list, and each change once for each watch
    /// that covers it.
    /// </summary>
    private static long UnlimitedKeys(Scenario scenario) =>
        scenario.Call switch
        {
            Call.List => scenario.History * scenario.RangeKeys / scenario.Keys,
            Call.Watch => (scenario[Factor.Watches] * KeysPerNewWatch)
                + (
                    scenario.Has(Factor.InThePast) ? scenario[Factor.Watches] * scenario.History / scenario.Prefixes : 0
                ),
            _ => EventsOf(scenario),
        };

    private static long EventsOf(Scenario scenario) =>
        scenario.Has(Factor.WatchElsewhere) ? 0 : scenario[Factor.Watches] * scenario.Changes / scenario.Prefixes;
}
