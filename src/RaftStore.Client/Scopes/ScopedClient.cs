namespace RaftStore.Client;

/// <summary>
/// The client that <see cref="RaftStoreClientExtensions.WithPrefix"/> returns. It has no state, and owns nothing.
/// </summary>
/// <param name="parent">A client that is not scoped itself.</param>
/// <param name="scope">The whole prefix.</param>
internal sealed class ScopedClient(IRaftStoreClient parent, KeyScope scope)
    : IRaftStoreClient,
        ILockClient,
        IElectionClient
{
    public event EventHandler<RaftStoreStateChangedEventArgs>? StateChanged
    {
        add => parent.StateChanged += value;
        remove => parent.StateChanged -= value;
    }

    public IRaftStoreClient Parent => parent;

    public KeyScope Scope => scope;

    public RaftStoreConnectionState State => parent.State;

    public ClusterPosition? Cluster => parent.Cluster;

    public RaftStoreSerializer Serializer => parent.Serializer;

    public ILockClient Locks => this;

    public ILeaseClient Leases => new ScopedLeaseClient(parent.Leases, scope);

    public IElectionClient Elections => this;

    public IHistoryClient History => new ScopedHistoryClient(parent.History, scope);

    public async Task<StoreEntry?> GetAsync(
        ByteSequence key,
        ReadOptions? options = null,
        CancellationToken cancellationToken = default
    ) => scope.RemoveOrNull(await parent.GetAsync(scope.Add(key), options, cancellationToken).ConfigureAwait(false));

    public async Task<PutResult> PutAsync(
        ByteSequence key,
        ByteSequence value,
        PutOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        PutResult result = await parent
            .PutAsync(scope.Add(key), value, options, cancellationToken)
            .ConfigureAwait(false);
        return result.Previous is not { } previous
            ? result
            : new PutResult
            {
                Applied = result.Applied,
                Revision = result.Revision,
                Version = result.Version,
                Previous = scope.Remove(previous),
                CurrentModRevision = result.CurrentModRevision,
            };
    }

    public Task<long> IncrementAsync(
        ByteSequence key,
        long amount = 1,
        IncrementOptions? options = null,
        CancellationToken cancellationToken = default
    ) => parent.IncrementAsync(scope.Add(key), amount, options, cancellationToken);

    public Task<DeleteResult> DeleteAsync(
        ByteSequence key,
        DeleteOptions? options = null,
        CancellationToken cancellationToken = default
    ) => parent.DeleteAsync(scope.Add(key), options, cancellationToken);

    public Task<DeleteResult> DeleteRangeAsync(
        KeyRange range,
        DeleteOptions? options = null,
        CancellationToken cancellationToken = default
    ) => parent.DeleteRangeAsync(scope.Add(range.ForDeletion(nameof(range))), options, cancellationToken);

    public async Task<TxnResult> CommitAsync(TxnBuilder transaction, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        TxnBuilder prefixed = transaction.With(parent, scope.Add(transaction.ToRequest()));
        return scope.Remove(await parent.CommitAsync(prefixed, cancellationToken).ConfigureAwait(false));
    }

    public IAsyncEnumerable<ListPage> ListPagesAsync(
        KeyRange range,
        ListOptions? options = null,
        CancellationToken cancellationToken = default
    ) =>
        parent
            .ListPagesAsync(scope.Add(range), options, cancellationToken)
            .MapAsync(
                page => new ListPage { Revision = page.Revision, Entries = [.. page.Entries.Select(scope.Remove)] },
                CancellationToken.None
            );

    public Task<long> CountAsync(
        KeyRange range,
        ListOptions? options = null,
        CancellationToken cancellationToken = default
    ) => parent.CountAsync(scope.Add(range), options, cancellationToken);

    public IAsyncEnumerable<WatchUpdate> WatchAsync(
        KeyRange range,
        WatchOptions? options = null,
        CancellationToken cancellationToken = default
    ) =>
        parent
            .WatchAsync(scope.Add(range), options, cancellationToken)
            .MapAsync(update => scope.Remove(update), CancellationToken.None);

    public Task<long> GetRevisionAsync(CancellationToken cancellationToken = default) =>
        parent.GetRevisionAsync(cancellationToken);

    // The handle's fence keeps the lock's full name, so that it works with any client.
    public Task<ILockHandle?> TryAcquireAsync(
        string name,
        TimeSpan wait,
        LockOptions? options = null,
        CancellationToken cancellationToken = default
    ) => parent.Locks.TryAcquireAsync(scope.AddToName(name), wait, options, cancellationToken);

    public Task<ILeadership> CampaignAsync(
        string name,
        ByteSequence value,
        LockOptions? options = null,
        CancellationToken cancellationToken = default
    ) => parent.Elections.CampaignAsync(scope.AddToName(name), value, options, cancellationToken);

    public async Task<StoreEntry?> GetLeaderAsync(string name, CancellationToken cancellationToken = default) =>
        scope.RemoveOrNull(
            await parent.Elections.GetLeaderAsync(scope.AddToName(name), cancellationToken).ConfigureAwait(false)
        );

    public IAsyncEnumerable<StoreEntry?> ObserveAsync(string name, CancellationToken cancellationToken = default) =>
        parent
            .Elections.ObserveAsync(scope.AddToName(name), cancellationToken)
            .MapAsync(scope.RemoveOrNull, CancellationToken.None);

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    public void Dispose() { }
}
