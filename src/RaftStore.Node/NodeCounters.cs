namespace RaftStore.Node;

/// <summary>
/// A node's counters since its start, for metrics. Only the event loop sets them. Any thread may read them, but may see
/// slightly stale values.
/// </summary>
public sealed class NodeCounters
{
    private long _framesDropped;
    private long _framesRefused;

    /// <summary>Commands that this node appended as leader.</summary>
    public long Proposals { get; internal set; }

    /// <summary>Sealed batches applied.</summary>
    public long AppliedBatches { get; internal set; }

    /// <summary>Entries applied.</summary>
    public long AppliedEntries { get; internal set; }

    /// <summary>The time spent applying entries, in microseconds.</summary>
    public long ApplyTimeUs { get; internal set; }

    /// <summary>Linearizable reads confirmed.</summary>
    public long ConfirmedReads { get; internal set; }

    /// <summary>Confirmation rounds; one round serves all waiting reads.</summary>
    public long ReadRounds { get; internal set; }

    /// <summary>Writes forwarded to the leader.</summary>
    public long ForwardedWrites { get; internal set; }

    /// <summary>Writes proposed for other members.</summary>
    public long ForwardedWritesServed { get; internal set; }

    /// <summary>
    /// Forwarded writes that were retried after the log showed that the earlier attempt had not committed.
    /// </summary>
    public long ForwardedWritesRetried { get; internal set; }

    /// <summary>Writes refused because a queue, a table or the disk was full.</summary>
    public long RefusedWrites { get; internal set; }

    /// <summary>Writes that timed out.</summary>
    public long TimedOutWrites { get; internal set; }

    /// <summary>
    /// Local writes that failed in the event loop: they were not applied, or their outcome is unknown.
    /// </summary>
    public long FailedWrites { get; internal set; }

    /// <summary>Frames passed to the transport.</summary>
    public long FramesSent { get; internal set; }

    /// <summary>Frames dropped because a connection or the input queue was full.</summary>
    public long FramesDropped => _framesDropped;

    /// <summary>Frames that were malformed or not from a member.</summary>
    public long FramesRefused => _framesRefused;

    /// <summary>
    /// AppendEntries refused because this node's disk was full or too many entries were waiting to be applied.
    /// </summary>
    public long AppendsDropped { get; internal set; }

    /// <summary>Elections that this node started.</summary>
    public long Campaigns { get; internal set; }

    /// <summary>How many times the known leader changed or was lost.</summary>
    public long LeaderChanges { get; internal set; }

    /// <summary>The number of terms in which the node has known a leader.</summary>
    public long LeadersSeen { get; internal set; }

    /// <summary>Snapshots written.</summary>
    public long SnapshotsTaken { get; internal set; }

    /// <summary>Snapshots abandoned because the disk was full.</summary>
    public long SnapshotsFailed { get; internal set; }

    /// <summary>Snapshots that this node sent and a follower installed.</summary>
    public long SnapshotsSent { get; internal set; }

    /// <summary>Snapshots received and installed.</summary>
    public long SnapshotsInstalled { get; internal set; }

    /// <summary>Received snapshots that were dropped because they were damaged.</summary>
    public long SnapshotsRefused { get; internal set; }

    /// <summary>Counts a dropped frame, on any thread.</summary>
    internal void FrameDropped() => Interlocked.Increment(ref _framesDropped);

    /// <summary>Counts a refused frame, on any thread.</summary>
    internal void FrameRefused() => Interlocked.Increment(ref _framesRefused);
}
