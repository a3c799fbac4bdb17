namespace RaftStore.Cluster.Limits;

/// <summary>Divides a node's memory, <c>--max-memory</c>, among everything that can grow. <c>docs/capacity.md</c> has the same table for operators.</summary>
/// <remarks>The store's share is certain. The others are limits that are seldom all reached at once, so in a small budget they overlap.</remarks>
/// <param name="totalBytes">The whole budget.</param>
internal sealed class MemoryBudget(long totalBytes)
{
    /// <summary>What the program, its threads and its buffers need, whatever the store holds.</summary>
    private const long FixedBytes = 128 << 20;

    /// <summary>More than the longest command.</summary>
    private const long CommandBytes = 20 << 20;

    /// <summary>The budget without <c>--max-memory</c>, in bytes: the runtime's heap limit, which is three quarters of a container's memory unless it is set.
    /// Without either, the machine's memory.</summary>
    public static long DefaultBytes => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>The whole budget, in bytes.</summary>
    public long TotalBytes => totalBytes;

    /// <summary>The largest quota that fits, in bytes.</summary>
    public long QuotaBytes => Math.Max(totalBytes / 4, (totalBytes - FixedBytes) / 4 * 3);

    /// <summary>What the store may take, in bytes: the quota, and versions that are dropped but not reclaimed yet.</summary>
    public long MaxStoreBytes => (QuotaBytes / 8 * 9) + (8 << 20);

    /// <summary>Applied entries that are kept for followers, in bytes. Older ones are read from disk.</summary>
    public long LogCacheBytes => Math.Min(totalBytes / 128, 8 << 20);

    /// <summary>Entries that are not applied yet, in bytes.</summary>
    public long UnappliedBytes => Math.Clamp(totalBytes / 16, CommandBytes, 64 << 20);

    /// <summary>Writes that wait to be proposed, in bytes.</summary>
    public long QueuedBytes => Math.Clamp(totalBytes / 16, CommandBytes, 32 << 20);

    /// <summary>Long gRPC requests, while they arrive and until they have their response.</summary>
    public MemoryLimiter Requests { get; } = new(totalBytes / 8);

    /// <summary>Long responses, until their clients have read them.</summary>
    public MemoryLimiter Responses { get; } = new(totalBytes / 16);

    /// <summary>Changes that watches read from history. Their timeout is long: a watch holds its permit while the node reads, and while it waits for
    /// <see cref="Responses"/>.</summary>
    public MemoryLimiter Watches { get; } = new(totalBytes / 16, stallTimeoutMs: 20_000);

    /// <summary>New changes that wait for slow watches, in bytes.</summary>
    public long WatchBacklogBytes => Math.Min(totalBytes / 16, 128 << 20);
}
