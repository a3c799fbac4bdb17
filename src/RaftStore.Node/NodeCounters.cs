namespace RaftStore.Node;

/// <summary>A node's counters since its start, for metrics.</summary>
/// <param name="Proposals">Commands that this node appended as leader.</param>
/// <param name="AppliedBatches">Sealed batches applied.</param>
/// <param name="AppliedEntries">Entries applied.</param>
/// <param name="ConfirmedReads">Linearizable reads confirmed.</param>
/// <param name="ReadRounds">Confirmation rounds; one round serves all waiting reads.</param>
/// <param name="ForwardedWrites">Writes forwarded to the leader.</param>
/// <param name="ForwardedWritesServed">Writes proposed for other members.</param>
/// <param name="ForwardedWritesRetried">Forwarded writes that were retried after the log showed that the earlier attempt had not committed.</param>
/// <param name="RefusedWrites">Writes refused because a queue, a table or the disk was full.</param>
/// <param name="TimedOutWrites">Writes that timed out.</param>
/// <param name="FailedWrites">Local writes that failed in the event loop: they were not applied, or their outcome is unknown.</param>
/// <param name="FramesSent">Frames passed to the transport.</param>
/// <param name="FramesDropped">Frames dropped because a connection or the input queue was full.</param>
/// <param name="FramesRefused">Frames that were malformed or not from a member.</param>
/// <param name="AppendsDropped">AppendEntries refused because this node's disk was full or too many entries were waiting to be applied.</param>
/// <param name="Campaigns">Elections that this node started.</param>
/// <param name="LeaderChanges">How many times the known leader changed or was lost.</param>
/// <param name="LeadersSeen">How many times the node learned of a new leader, or found a leader after having none.</param>
/// <param name="LeaderFailures">How many times the node declared its leader dead, because the leader closed its connections and accepted no new ones.</param>
/// <param name="SnapshotsTaken">Snapshots written.</param>
/// <param name="SnapshotsFailed">Snapshots abandoned because the disk was full.</param>
/// <param name="SnapshotsSent">Snapshots that this node sent and a follower installed.</param>
/// <param name="SnapshotsInstalled">Snapshots received and installed.</param>
/// <param name="SnapshotsRefused">Received snapshots that were dropped because they were damaged.</param>
/// <param name="Waiters">Callers that are waiting now.</param>
public readonly record struct NodeCounters(
    long Proposals,
    long AppliedBatches,
    long AppliedEntries,
    long ConfirmedReads,
    long ReadRounds,
    long ForwardedWrites,
    long ForwardedWritesServed,
    long ForwardedWritesRetried,
    long RefusedWrites,
    long TimedOutWrites,
    long FailedWrites,
    long FramesSent,
    long FramesDropped,
    long FramesRefused,
    long AppendsDropped,
    long Campaigns,
    long LeaderChanges,
    long LeadersSeen,
    long LeaderFailures,
    long SnapshotsTaken,
    long SnapshotsFailed,
    long SnapshotsSent,
    long SnapshotsInstalled,
    long SnapshotsRefused,
    int Waiters);
