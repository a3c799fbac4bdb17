namespace RaftStore.Cluster.Limits;

/// <summary>Divides a node's memory, <c>--max-memory</c>, among everything that can grow. <c>docs/capacity.md</c> has the same table for operators.</summary>
/// <remarks>The store always gets its full share of the memory. The budget is overcommitted: the limits add up to more than the total, but they are rarely
/// all reached at once.</remarks>
/// <param name="totalBytes">The whole budget.</param>
internal sealed class MemoryBudget(long totalBytes)
{
    /// <summary>The fixed memory use of the program, its threads and its buffers, regardless of the store's size.</summary>
    private const long FixedBytes = 128 << 20;

    /// <summary>An upper bound on the size of a command, in bytes.</summary>
    private const long CommandBytes = 20 << 20;

    /// <summary>The default for <c>--max-memory</c>, in bytes: the runtime's heap limit. In a container, the heap limit defaults to three quarters of the
    /// container's memory. Outside a container, the default is all of the machine's memory, unless a heap limit is set.</summary>
    public static long DefaultBytes => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    public long TotalBytes => totalBytes;

    /// <summary>The largest store quota that fits into this budget, in bytes.</summary>
    public long QuotaBytes => Math.Max(totalBytes / 4, (totalBytes - FixedBytes) / 4 * 3);

    /// <summary>The most memory the store may use, in bytes: the quota, plus versions that are dropped but not reclaimed yet.</summary>
    public long MaxStoreBytes => (QuotaBytes / 8 * 9) + (8 << 20);

    /// <summary>The memory for applied entries that are cached for followers, in bytes. Log entries that are no longer cached are read from disk.</summary>
    public long LogCacheBytes => Math.Min(totalBytes / 128, 8 << 20);

    /// <summary>The memory for entries that are not applied yet, in bytes.</summary>
    public long UnappliedBytes => Math.Clamp(totalBytes / 16, CommandBytes, 64 << 20);

    /// <summary>The memory for writes that are waiting to be proposed, in bytes.</summary>
    public long QueuedBytes => Math.Clamp(totalBytes / 16, CommandBytes, 32 << 20);

    /// <summary>The memory for requests that wait in the fair queues, in bytes. Each priority level may use this many bytes.</summary>
    public long FairQueueBytes => Math.Clamp(totalBytes / 16, CommandBytes, 96 << 20);

    /// <summary>Limits the memory of large gRPC requests, from their arrival until their response. A single connection may use about 3/4 of the request memory,
    /// because an application may send all its puts over one connection.</summary>
    public MemoryLimiter Requests { get; } = new(totalBytes / 8) { ThresholdFactor = 7, ReservedBytes = totalBytes / 64 };

    /// <summary>Limits the memory of large responses that clients have not read yet, including the new changes that watches are sending.</summary>
    public MemoryLimiter Responses { get; } = new(totalBytes / 16);

    /// <summary>Limits the memory of changes that watches read from history. The stall timeout for watches is long, because a watch may be blocked on the
    /// <see cref="Responses"/> limiter and not on its client.</summary>
    public MemoryLimiter Watches { get; } = new(totalBytes / 16, stallTimeoutMs: 20_000);

    /// <summary>Limits the memory that open watches and long-running HTTP/2 streams use even while they are idle. The owner of a permit is a client: an
    /// account, or an address. One client may use seven eighths of what the others leave free, because it is often the only one.</summary>
    public MemoryLimiter Streams { get; } = new(totalBytes / 4) { ThresholdFactor = 7 };

    /// <summary>The memory for new changes that are queued for slow watches, in bytes.</summary>
    public long WatchBacklogBytes => Math.Min(totalBytes / 16, 128 << 20);
}
