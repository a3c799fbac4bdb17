namespace RaftStore.Kv;

/// <summary>
/// Spreads the bookkeeping of readers over the processors, so that they seldom share a lock or a cache line. No result
/// depends on a stripe.
/// </summary>
internal static class ProcessorStripes
{
    /// <summary>The number of stripes. It is limited, because the apply thread visits them all.</summary>
    internal static readonly int Count = Math.Min(Environment.ProcessorCount, 16);

    /// <summary>The calling thread's stripe, from 0. It may change at any time.</summary>
    internal static int Current => Thread.GetCurrentProcessorId() % Count;
}
