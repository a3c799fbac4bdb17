namespace RaftStore.Client;

/// <summary>
/// A lease has no name, so it belongs to the whole cluster. Only the list of its keys is limited to the scope.
/// </summary>
internal sealed class ScopedLeaseClient(ILeaseClient parent, KeyScope scope) : ILeaseClient
{
    public Task<LeaseStatus> GrantAsync(TimeSpan ttl, long? id = null, CancellationToken cancellationToken = default) =>
        parent.GrantAsync(ttl, id, cancellationToken);

    public Task<ILeaseHandle> HoldAsync(TimeSpan ttl, CancellationToken cancellationToken = default) =>
        parent.HoldAsync(ttl, cancellationToken);

    public Task<LeaseStatus?> KeepAliveAsync(long id, CancellationToken cancellationToken = default) =>
        parent.KeepAliveAsync(id, cancellationToken);

    public async Task<LeaseStatus?> GetAsync(
        long id,
        bool withKeys = false,
        CancellationToken cancellationToken = default
    )
    {
        LeaseStatus? lease = await parent.GetAsync(id, withKeys, cancellationToken).ConfigureAwait(false);
        return lease?.Keys is { } keys
            ? lease with
            {
                Keys = [.. keys.Where(scope.Contains).Select(scope.Remove)],
            }
            : lease;
    }

    public Task<IReadOnlyList<LeaseStatus>> ListAsync(CancellationToken cancellationToken = default) =>
        parent.ListAsync(cancellationToken);

    public Task<long?> RevokeAsync(long id, CancellationToken cancellationToken = default) =>
        parent.RevokeAsync(id, cancellationToken);
}
