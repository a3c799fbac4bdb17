using RaftStore.Storage.Encryption;

namespace RaftStore.Storage.Wal;

/// <summary>A segment that was started and not yet purged.</summary>
internal sealed class LogSegment(long sequence, long fileBytes, long lastIndex, DataKeyId key)
{
    /// <summary>The key that encrypts the segment's batches.</summary>
    internal DataKeyId Key { get; } = key;

    /// <summary>The sequence number in the segment's file name.</summary>
    internal long Sequence { get; } = sequence;

    /// <summary>
    /// The log's last index when the segment was started. All entries up to that last index are stored in earlier
    /// segments, unless they were truncated later.
    /// </summary>
    internal long BeforeIndex { get; } = lastIndex;

    /// <summary>
    /// The length of the segment's file in bytes. A record that is larger than a segment extends the file permanently.
    /// </summary>
    internal long FileBytes { get; set; } = fileBytes;

    /// <summary>
    /// An upper bound on the indexes of the segment's valid entries. Any entry in the segment with an index above this
    /// bound has been truncated.
    /// </summary>
    internal long LastIndex { get; set; } = lastIndex;
}
