namespace RaftStore.Node.Loop;

/// <summary>The counters behind <see cref="NodeCounters"/>. Only the event loop writes the counters, unless marked otherwise. Any thread may read the counters,
/// but may see slightly stale values.</summary>
internal sealed class Counters
{
    private long _framesRefused;
    private long _framesDroppedAtQueue;

    public long Proposals { get; set; }

    public long AppliedBatches { get; set; }

    public long AppliedEntries { get; set; }

    public long ApplyTimeUs { get; set; }

    public long ConfirmedReads { get; set; }

    public long ReadRounds { get; set; }

    public long ForwardedWrites { get; set; }

    public long ForwardedWritesRetried { get; set; }

    public long LeaderFailures { get; set; }

    public long ForwardedWritesServed { get; set; }

    public long RefusedWrites { get; set; }

    public long TimedOutWrites { get; set; }

    public long FailedWrites { get; set; }

    public long FramesSent { get; set; }

    public long FramesDropped { get; set; }

    public long AppendsDropped { get; set; }

    public long Campaigns { get; set; }

    public long LeaderChanges { get; set; }

    public long LeadersSeen { get; set; }

    public long SnapshotsTaken { get; set; }

    public long SnapshotsFailed { get; set; }

    public long SnapshotsSent { get; set; }

    public long SnapshotsInstalled { get; set; }

    public long SnapshotsRefused { get; set; }

    /// <summary>Counts a malformed frame. Any thread may call this.</summary>
    public void FrameRefused() => Interlocked.Increment(ref _framesRefused);

    /// <summary>Counts a frame dropped because the input queue was full. Any thread may call this.</summary>
    public void FrameDroppedAtQueue() => Interlocked.Increment(ref _framesDroppedAtQueue);

    /// <summary>Reads all counters. Any thread may call this.</summary>
    public NodeCounters Read(int waiters) => new(
        Proposals,
        AppliedBatches,
        AppliedEntries,
        ConfirmedReads,
        ReadRounds,
        ForwardedWrites,
        ForwardedWritesServed,
        ForwardedWritesRetried,
        RefusedWrites,
        TimedOutWrites,
        FailedWrites,
        FramesSent,
        FramesDropped + Interlocked.Read(ref _framesDroppedAtQueue),
        Interlocked.Read(ref _framesRefused),
        AppendsDropped,
        Campaigns,
        LeaderChanges,
        LeadersSeen,
        LeaderFailures,
        SnapshotsTaken,
        SnapshotsFailed,
        SnapshotsSent,
        SnapshotsInstalled,
        SnapshotsRefused,
        waiters);
}
