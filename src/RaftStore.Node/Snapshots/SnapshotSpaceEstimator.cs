namespace RaftStore.Node.Snapshots;

/// <summary>
/// Computes how much disk space must stay free for the next snapshot. If no snapshot fits, the log can never be purged
/// again. A snapshot takes space while it is written. Once the snapshot is durable, the previous snapshot and the
/// covered log segments are deleted.
/// </summary>
/// <param name="stateBytes">The length of the snapshot.</param>
/// <param name="givenBackBytes">
/// The total length of the previous snapshot and of the log segments that the new snapshot replaces.
/// </param>
internal sealed class SnapshotSpaceEstimator(long stateBytes, long givenBackBytes)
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

    /// <summary>True to write the snapshot without a rate limit. Set by the event loop.</summary>
    public bool IsUrgent
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>
    /// How many bytes of the disk must be free now to finish this snapshot and to write the next snapshot.
    /// </summary>
    /// <param name="nextBytes">The length that a snapshot of the present state would have.</param>
    /// <param name="maxSlackBytes">The maximum safety margin to add, in bytes.</param>
    public long NeededBytes(long nextBytes, long maxSlackBytes)
    {
        long slackBytes = Math.Min(maxSlackBytes, Math.Max(MinSlackBytes, nextBytes / 8));
        return Math.Max(0, stateBytes - WrittenBytes) + Math.Max(slackBytes, nextBytes + slackBytes - givenBackBytes);
    }
}
