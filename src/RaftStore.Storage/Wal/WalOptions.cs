using RaftStore.Storage.Encryption;

namespace RaftStore.Storage.Wal;

/// <summary>The settings of a write-ahead log.</summary>
public sealed record WalOptions
{
    /// <summary>The keys that encrypt and decrypt the entries.</summary>
    public DataKeys Keys { get; init; } = DataKeys.None;

    /// <summary>
    /// The size of a segment file in bytes: a power of two, at least 64 KiB. A segment should be several times as large
    /// as the largest batch. A batch that is larger than a segment extends the segment's file, using disk space that
    /// was not preallocated.
    /// </summary>
    public int SegmentBytes { get; init; } = 64 << 20;

    /// <summary>Maximum number of purged segments kept for reuse, besides the one spare that is always ready.</summary>
    public int MaxRecycledSegments { get; init; } = 2;

    /// <summary>
    /// Maximum bytes of entries kept for lagging followers after a snapshot. The retained entries use at most a quarter
    /// of the available disk space. A follower that needs older entries than the retained ones gets the snapshot. If
    /// the disk fills up, the entries kept for followers are purged.
    /// </summary>
    public long MaxRetainedBytes { get; init; } = 1L << 30;

    /// <summary>
    /// How many bytes of entries to keep for lagging followers: at most a quarter of the available space (free space
    /// plus the log's size). Three quarters of the available space are left for new entries and the next snapshot.
    /// </summary>
    internal long RetainedBytes(long availableBytes) => Math.Min(MaxRetainedBytes, availableBytes / 4);
}
