using System.Numerics;

namespace RaftStore.Storage.Wal;

/// <summary>The size settings of a write-ahead log.</summary>
public sealed class WalOptions
{
    private const int MaxSegmentBytes = 64 << 20;

    /// <summary>A smaller segment would not hold an ordinary batch of large values.</summary>
    private const int MinSegmentBytes = 4 << 20;

    /// <summary>The size of a segment file in bytes: a power of two, at least 64 KiB. A segment should be several times as large as the largest batch. A batch
    /// that is larger than a segment extends the segment's file, using disk space that was not preallocated.</summary>
    public int SegmentBytes { get; init; } = MaxSegmentBytes;

    /// <summary>Maximum number of purged segments kept for reuse, besides the one spare that is always ready.</summary>
    public int MaxRecycledSegments { get; init; } = 2;

    /// <summary>Maximum bytes of entries kept for lagging followers after a snapshot. The retained entries use at most a quarter of the available disk space. A
    /// follower that needs older entries than the retained ones gets the snapshot. If the disk fills up, the entries kept for followers are purged.</summary>
    public long MaxRetainedBytes { get; init; } = 1L << 30;

    /// <summary>The segment size for a log that gets a snapshot at this length in bytes: a quarter of it, rounded down to a power of two, from 4 to 64 MiB. A
    /// snapshot frees only whole segments. The size may differ at each start, because existing segments keep theirs.</summary>
    public static int SegmentBytesFor(long snapshotLogBytes)
    {
        long quarterBytes = Math.Clamp(snapshotLogBytes / 4, MinSegmentBytes, MaxSegmentBytes);
        return 1 << BitOperations.Log2((ulong)quarterBytes);
    }

    /// <summary>How many bytes of entries to keep for lagging followers: at most a quarter of the available space (free space plus the log's size). Three
    /// quarters of the available space are left for new entries and the next snapshot.</summary>
    internal long RetainedBytes(long availableBytes) => Math.Min(MaxRetainedBytes, availableBytes / 4);
}
