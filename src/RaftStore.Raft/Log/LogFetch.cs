namespace RaftStore.Raft.Log;

/// <summary>
/// A request to read entries from the log on disk. The leader makes this request when a follower needs entries that are
/// no longer in memory.
/// </summary>
/// <param name="Follower">The follower that needs the entries.</param>
/// <param name="Term">The term in which this node leads.</param>
/// <param name="NotAfter">Where to start reading. Reading starts after the last entry whose index and term are both at
/// most those of <paramref name="NotAfter"/>.</param>
/// <param name="UpTo">
/// Reading stops after the batch that contains this index. This node must already have applied the log up to this
/// index.
/// </param>
/// <param name="MaxBytes">Maximum bytes of entries; a larger batch is returned alone.</param>
public readonly record struct LogFetchRequest(NodeId Follower, long Term, EntryId NotAfter, long UpTo, int MaxBytes);

/// <summary>The response to a <see cref="LogFetchRequest"/>.</summary>
/// <param name="Request">The original request.</param>
/// <param name="Before">
/// The entry before the first batch; null if the requested entries are no longer available.
/// </param>
/// <param name="Batches">Consecutive batches of this node's own log; empty if <paramref name="Before"/> is
/// null.</param>
/// <param name="LogBaseIndex">
/// The index just before the first entry of the log on disk. If the follower needs a snapshot, the snapshot must cover
/// the log at least up to this index.
/// </param>
public sealed record LogFetchResponse(
    LogFetchRequest Request,
    EntryId? Before,
    IReadOnlyList<EntryBatch> Batches,
    long LogBaseIndex
);
