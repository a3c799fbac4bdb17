namespace RaftStore.Storage.Wal;

/// <summary>A segment that was started and not yet purged.</summary>
internal sealed class LogSegment(long sequence, long fileBytes, long lastIndex)
{
    /// <summary>The sequence number in its name.</summary>
    internal long Sequence { get; } = sequence;

    /// <summary>The log's last entry when the segment was started. Entries up to this one no longer count if they are in this segment or a later one.</summary>
    internal long BeforeIndex { get; } = lastIndex;

    /// <summary>The length of its file in bytes. If one large record extended it, it stays longer.</summary>
    internal long FileBytes { get; set; } = fileBytes;

    /// <summary>No entry after this one in the segment still counts.</summary>
    internal long LastIndex { get; set; } = lastIndex;
}
