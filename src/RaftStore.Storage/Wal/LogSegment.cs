namespace RaftStore.Storage.Wal;

/// <summary>A segment that was started and not yet purged.</summary>
internal sealed class LogSegment(long sequence, long fileBytes, long lastIndex)
{
    /// <summary>The sequence number in the segment's file name.</summary>
    internal long Sequence { get; } = sequence;

    /// <summary>The log's last index when the segment was started. Entries up to this index are stored in earlier segments, unless a later truncation has
    /// discarded them.</summary>
    internal long BeforeIndex { get; } = lastIndex;

    /// <summary>The length of the segment's file in bytes. An oversized record extends the file, which then keeps that length.</summary>
    internal long FileBytes { get; set; } = fileBytes;

    /// <summary>An upper bound on the indexes of the segment's valid entries. If the segment holds entries with higher indexes, they have been
    /// truncated.</summary>
    internal long LastIndex { get; set; } = lastIndex;
}
