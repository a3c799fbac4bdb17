using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;

namespace RaftStore.Raft.State;

/// <summary>
/// One piece of work for the log writer. The log writer executes persist requests in order. Within a persist request,
/// the log writer handles the properties in the order in which they are declared. A term is made durable before any
/// entry of that term.
/// </summary>
public sealed class PersistRequest
{
    /// <summary>Passed to <see cref="Core.RaftNode.Persisted"/> once the whole request is durable.</summary>
    public required PersistToken Token { get; init; }

    /// <summary>The term and vote to make durable, or null if they have not changed.</summary>
    public HardState? HardState { get; init; }

    /// <summary>
    /// If set, discard the whole log and restart it after this entry. The log must be reset when it lacks the last
    /// entry of an installed snapshot.
    /// </summary>
    public EntryId? ResetTo { get; init; }

    /// <summary>
    /// Entries from this index onwards conflict with the leader's. Remove the conflicting entries before appending
    /// <see cref="Batches"/>.
    /// </summary>
    public long? TruncateFrom { get; init; }

    /// <summary>Consecutive sealed batches to append.</summary>
    public IReadOnlyList<EntryBatch> Batches { get; init; } = [];

    /// <summary>
    /// The commit index when the request was made. The stored commit index is a hint that lets a restarted node serve
    /// stale reads at once. Correctness does not depend on the stored commit index.
    /// </summary>
    public long CommitIndex { get; init; }
}

/// <summary>A read with a confirmed index: it may be served once that index is applied.</summary>
public readonly record struct ConfirmedRead(ReadId Id, long Index);

/// <summary>A read whose index was not confirmed. If the response is only late, a confirmation follows.</summary>
public readonly record struct FailedRead(ReadId Id);

/// <summary>A message that must not be sent until the given persist request is durable.</summary>
public readonly record struct HeldMessage(PersistToken After, Message Message);

/// <summary>
/// One batch of work, with its parts in the order they must be done. The node reuses this object, so it is valid only
/// until the next <see cref="Core.RaftNode.TakeReady"/>. If there is no work, the node returns an empty object rather
/// than null.
/// </summary>
public sealed class Ready
{
    /// <summary>
    /// The request for the log writer; null if there is nothing to write. The caller should start the disk write and
    /// continue without waiting for it.
    /// </summary>
    public PersistRequest? Persist { get; internal set; }

    /// <summary>Messages to send now, before anything in <see cref="Persist"/> is durable.</summary>
    public List<Message> Messages { get; } = [];

    /// <summary>
    /// Send each message only once its persist request is durable. A held message waits either for the write in
    /// <see cref="Persist"/>, or for an earlier write of the term and vote that has not completed yet.
    /// <see cref="HeldMessages"/> holds the messages while they wait.
    /// </summary>
    public List<HeldMessage> MessagesAfterPersist { get; } = [];

    /// <summary>Reads that may be served once their index is applied.</summary>
    public List<ConfirmedRead> ConfirmedReads { get; } = [];

    /// <summary>Reads that failed. To retry, ask again with a new id.</summary>
    public List<FailedRead> FailedReads { get; } = [];

    /// <summary>
    /// Requests for entries that followers need but that are no longer in memory. Read the entries from the log on
    /// disk, off the event loop's thread, and pass them to <see cref="Core.RaftNode.LogFetched"/>.
    /// </summary>
    public List<LogFetchRequest> LogFetchRequests { get; } = [];

    /// <summary>
    /// Followers that need a snapshot, because their missing entries were purged from the log on disk.
    /// </summary>
    public List<NodeId> SnapshotsWanted { get; } = [];

    /// <summary>
    /// Received snapshot chunks whose term and index are valid. The caller assembles the chunks into a file.
    /// </summary>
    public List<InstallSnapshot> SnapshotChunks { get; } = [];

    /// <summary>True if there is nothing to do.</summary>
    public bool IsEmpty =>
        Persist is null
        && Messages.Count == 0
        && MessagesAfterPersist.Count == 0
        && ConfirmedReads.Count == 0
        && FailedReads.Count == 0
        && LogFetchRequests.Count == 0
        && SnapshotsWanted.Count == 0
        && SnapshotChunks.Count == 0;

    internal void Clear()
    {
        Persist = null;
        Messages.Clear();
        MessagesAfterPersist.Clear();
        ConfirmedReads.Clear();
        FailedReads.Clear();
        LogFetchRequests.Clear();
        SnapshotsWanted.Clear();
        SnapshotChunks.Clear();
    }
}
