namespace RaftStore.Client;

/// <summary>
/// Grants, renews, shows and revokes leases. A lease expires one TTL after its last renewal, and its keys are then
/// deleted together. Write keys under a lease with <see cref="PutOptions.Lease"/>.
/// </summary>
public interface ILeaseClient
{
    /// <summary>Creates a lease that the caller must renew.</summary>
    /// <param name="ttl">How long the lease lives after each renewal; at least a second.</param>
    /// <param name="id">The lease's id; null to let the cluster choose one.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftStoreException"><see cref="RaftStoreErrorCode.LeaseExists"/>: the id is in use.</exception>
    Task<LeaseStatus> GrantAsync(TimeSpan ttl, long? id = null, CancellationToken cancellationToken = default);

    /// <summary>Creates a lease and keeps renewing it until the result is disposed of.</summary>
    /// <param name="ttl">How long the lease's keys outlive this process; at least a second.</param>
    /// <param name="cancellationToken">Cancels the call, not the lease.</param>
    Task<ILeaseHandle> HoldAsync(TimeSpan ttl, CancellationToken cancellationToken = default);

    /// <summary>Renews a lease once. A renewal does not change the revisions of the lease's keys.</summary>
    /// <returns>Null if the lease does not exist or has ended.</returns>
    Task<LeaseStatus?> KeepAliveAsync(long id, CancellationToken cancellationToken = default);

    /// <summary>Reads one lease.</summary>
    /// <returns>Null if the lease does not exist.</returns>
    Task<LeaseStatus?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default);

    /// <summary>
    /// Reads all leases, in the order of their ids. The list includes the leases of locks, client sessions and keys
    /// with a TTL.
    /// </summary>
    Task<IReadOnlyList<LeaseStatus>> ListAsync(CancellationToken cancellationToken = default);

    /// <summary>Ends a lease now, and deletes its keys in one revision.</summary>
    /// <returns>The number of deleted keys; null if there is no such lease.</returns>
    Task<long?> RevokeAsync(long id, CancellationToken cancellationToken = default);
}

/// <summary>
/// A lease that this process renews. Disposing of the handle revokes the lease. Disposal is idempotent, and never
/// throws.
/// </summary>
public interface ILeaseHandle : IAsyncDisposable
{
    /// <summary>The lease's id, for <see cref="PutOptions.Lease"/>.</summary>
    long Id { get; }

    /// <summary>
    /// Cancelled shortly before the lease would expire, and when the handle or the client is disposed of. If somebody
    /// else revokes the lease, the cancellation happens when the client next tries to renew the lease.
    /// </summary>
    CancellationToken Lost { get; }
}

/// <summary>The state of a lease.</summary>
/// <param name="Id">The lease's id.</param>
/// <param name="Ttl">How long the lease lives after each renewal.</param>
public sealed record LeaseStatus(long Id, TimeSpan Ttl)
{
    /// <summary>
    /// The remaining time to live, overestimated by up to a second. Only a read of the lease returns this value;
    /// otherwise it is null.
    /// </summary>
    public TimeSpan? Remaining { get; init; }

    /// <summary>The lease's keys, in byte order; null unless they were requested.</summary>
    public IReadOnlyList<ByteSequence>? Keys { get; init; }
}
