using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;

namespace RaftStore.Raft.State;

/// <summary>The state a node starts from, as read from its disk.</summary>
public sealed class RaftInitialState
{
    /// <summary>
    /// The configuration as of <see cref="Base"/>. The configuration comes from the snapshot, from bootstrap, or from
    /// the response to a join request. A configuration entry in <see cref="Batches"/> overrides this configuration.
    /// </summary>
    public required Configuration Configuration { get; init; }

    /// <summary>Term and vote.</summary>
    public HardState HardState { get; init; }

    /// <summary>
    /// The log entry that precedes the first entry in <see cref="Batches"/>. The base entry must already be applied,
    /// and must be at or after the snapshot's last entry.
    /// </summary>
    public EntryId Base { get; init; }

    /// <summary>Cluster time at <see cref="Base"/>, in milliseconds.</summary>
    public long BaseClusterTimeMs { get; init; }

    /// <summary>The durable log entries that follow <see cref="Base"/>, without gaps.</summary>
    public IReadOnlyList<EntryBatch> Batches { get; init; } = [];

    /// <summary>
    /// The last entry that the state machine has already applied: <see cref="Base"/>, or the end of a committed batch.
    /// </summary>
    public EntryId Applied
    {
        get => field.Index > Base.Index ? field : Base;
        init;
    }

    /// <summary>
    /// An index that is known to be committed. If the commit index is past the end of the log, the node uses the log's
    /// last index instead.
    /// </summary>
    public long CommitIndex { get; init; }

    /// <summary>
    /// The monotonic time at the start, in milliseconds, on the same clock as <see cref="Core.RaftNode.Tick"/>.
    /// </summary>
    public long NowMs { get; init; }
}
