namespace RaftStore.Client;

/// <summary>
/// A client of one RaftStore cluster. <see cref="RaftStoreClientExtensions"/> adds text and JSON values,
/// <c>UpdateAsync</c>, <c>Txn</c>, <c>ListAsync</c> and <c>FollowAsync</c> on top of these members.
/// </summary>
/// <remarks>
/// Thread-safe; create one client and share it. A call is retried on other nodes until
/// <see cref="RaftStoreClientOptions.Timeout"/>, and a retried write takes effect once. A failed call throws
/// <see cref="RaftStoreException"/>, <see cref="RaftStoreCanceledException"/> or
/// <see cref="RaftStoreDisposedException"/>. Every <see cref="IRaftStoreFailure"/> exception says whether a write may
/// have been applied. Disposing of the client releases its locks and leases.
/// </remarks>
public interface IRaftStoreClient : IAsyncDisposable, IDisposable
{
    /// <summary>
    /// Raised when <see cref="State"/> changes. Handlers run on the thread pool, one event at a time. Their exceptions
    /// are logged.
    /// </summary>
    event EventHandler<RaftStoreStateChangedEventArgs>? StateChanged;

    /// <summary>
    /// What the client last saw of the cluster. An idle client without watches or locks may notice a failure only at
    /// its next call.
    /// </summary>
    RaftStoreConnectionState State { get; }

    /// <summary>Converts the values of typed calls; see <see cref="RaftStoreClientOptions.Serializer"/>.</summary>
    RaftStoreSerializer Serializer { get; }

    /// <summary>
    /// The cluster that the client uses; null until a node has responded. Its id changes when the client follows a
    /// restore.
    /// </summary>
    ClusterPosition? Cluster { get; }

    /// <summary>Locks, for work that only one process may do at a time.</summary>
    ILockClient Locks { get; }

    /// <summary>Leases, for keys that live only as long as they are renewed.</summary>
    ILeaseClient Leases { get; }

    /// <summary>Leader elections.</summary>
    IElectionClient Elections { get; }

    /// <summary>Who changed what and when, and undo.</summary>
    IHistoryClient History { get; }

    /// <summary>Reads one key.</summary>
    /// <returns>Null if the key does not exist.</returns>
    Task<StoreEntry?> GetAsync(
        ByteSequence key,
        ReadOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Writes one key. When this returns, a majority has the write on disk. Without a lease or TTL, the key becomes
    /// permanent.
    /// </summary>
    /// <returns>
    /// What was written. If the condition did not hold, <see cref="PutResult.Applied"/> is false; this does not throw.
    /// </returns>
    Task<PutResult> PutAsync(
        ByteSequence key,
        ByteSequence value,
        PutOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Adds to a number atomically, and keeps the key's lease or remaining TTL. The number is stored as decimal text. A
    /// missing key counts as 0.
    /// </summary>
    /// <returns>The number after this increment.</returns>
    /// <exception cref="RaftStoreException">
    /// <see cref="RaftStoreErrorCode.NotANumber"/> or <see cref="RaftStoreErrorCode.Overflow"/>.
    /// </exception>
    Task<long> IncrementAsync(
        ByteSequence key,
        long amount = 1,
        IncrementOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>Deletes one key. Deleting a missing key succeeds, with 0 deleted.</summary>
    /// <returns>
    /// What was deleted. If the condition did not hold, <see cref="DeleteResult.Applied"/> is false; this does not
    /// throw.
    /// </returns>
    Task<DeleteResult> DeleteAsync(
        ByteSequence key,
        DeleteOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>Deletes every key of a range in one revision.</summary>
    /// <exception cref="ArgumentException">
    /// The range covers all keys (<see cref="KeyRange.All"/>), or the options specify a write condition.
    /// </exception>
    Task<DeleteResult> DeleteRangeAsync(
        KeyRange range,
        DeleteOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>Runs a transaction. <see cref="TxnBuilder.CommitAsync"/> calls this method.</summary>
    Task<TxnResult> CommitAsync(TxnBuilder transaction, CancellationToken cancellationToken = default);

    /// <summary>
    /// Lists a range in byte order, all as of one revision. If a connection breaks, the listing continues on another
    /// node.
    /// </summary>
    /// <returns>At least one page, which may be empty. Only one page is in memory at a time.</returns>
    /// <exception cref="RaftStoreException">
    /// <see cref="RaftStoreErrorCode.Compacted"/>: the revision was compacted before the listing ended.
    /// </exception>
    IAsyncEnumerable<ListPage> ListPagesAsync(
        KeyRange range,
        ListOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Counts the keys of a range. Of the list options, a count uses only the revision or moment, and the consistency.
    /// </summary>
    Task<long> CountAsync(KeyRange range, ListOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>
    /// Returns every change to a range once and in order, until the caller stops. If a node fails, the watch continues
    /// on another node without missing a change. While no node responds, the watch waits (see
    /// <see cref="WatchOptions.MaxOutage"/>) and <see cref="StateChanged"/> is raised.
    /// </summary>
    /// <remarks>
    /// The watch begins when this method is called, not when its result is enumerated. The watch is guaranteed to
    /// report every write that this client makes after the call. A watch that is just starting may miss another
    /// client's write. To avoid that gap, use <c>FollowAsync</c>, or list the range first and set
    /// <see cref="WatchOptions.FromRevision"/>.
    /// </remarks>
    /// <exception cref="RaftStoreException">
    /// The watch could not be started, or the next changes have been compacted
    /// (<see cref="RaftStoreErrorCode.Compacted"/>).
    /// </exception>
    IAsyncEnumerable<WatchUpdate> WatchAsync(
        KeyRange range,
        WatchOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Reads the store's current revision, confirmed by a majority. Needs valid credentials but no permission, so it
    /// suits a health check.
    /// </summary>
    Task<long> GetRevisionAsync(CancellationToken cancellationToken = default);
}

/// <summary>What a client last saw of the cluster.</summary>
public enum RaftStoreConnectionState
{
    /// <summary>No node has responded or failed yet. The client connects at its first call.</summary>
    Connecting,

    /// <summary>At least one node is reachable and knows which node is the leader.</summary>
    Connected,

    /// <summary>Some nodes are reachable, but none of them knows of a leader. Only stale reads succeed.</summary>
    NoLeader,

    /// <summary>No node responds. The client keeps probing all nodes.</summary>
    Disconnected,
}

/// <summary>A change of <see cref="IRaftStoreClient.State"/>.</summary>
public sealed class RaftStoreStateChangedEventArgs(RaftStoreConnectionState previous, RaftStoreConnectionState state)
    : EventArgs
{
    /// <summary>The previous connection state.</summary>
    public RaftStoreConnectionState Previous { get; } = previous;

    /// <summary>The new connection state.</summary>
    public RaftStoreConnectionState State { get; } = state;
}
