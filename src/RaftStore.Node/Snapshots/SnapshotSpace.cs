namespace RaftStore.Node.Snapshots;

/// <summary>The disk space that one snapshot takes, and the space that it frees once it is durable: the previous snapshot, and the log up to it. Says how much
/// must stay free for the next snapshot; without that, the log could never be shortened again.</summary>
/// <param name="stateBytes">The length of the snapshot.</param>
/// <param name="givenBackBytes">The length of the snapshot before it, and of the log segments that it replaces.</param>
internal sealed class SnapshotSpace(long stateBytes, long givenBackBytes)
{
    /// <summary>How much the state may grow between two checks of the disk.</summary>
    private const long MinSlackBytes = 1 << 20;

    private long _writtenBytes;

    /// <summary>How much of the snapshot is written. Set by the snapshot thread, read by the event loop.</summary>
    public long WrittenBytes
    {
        get => Volatile.Read(ref _writtenBytes);
        set => Volatile.Write(ref _writtenBytes, value);
    }

    /// <summary>True to write without a rate limit, because memory is low and the snapshot pins dropped versions. Set by the event loop.</summary>
    public bool IsUrgent
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>How many bytes must be free now, if the next snapshot will take this many.</summary>
    /// <param name="nextBytes">The length that a snapshot of the present state would have.</param>
    /// <param name="maxSlackBytes">Maximum bytes to keep free in addition.</param>
    public long NeededBytes(long nextBytes, long maxSlackBytes)
    {
        long slackBytes = Math.Min(maxSlackBytes, Math.Max(MinSlackBytes, nextBytes / 8));
        return Math.Max(0, stateBytes - WrittenBytes) + Math.Max(slackBytes, nextBytes + slackBytes - givenBackBytes);
    }
}
