namespace RaftStore.Client;

/// <summary>
/// Leader elections. An election uses a lock and a key, both named after the election. The leader holds the lock and
/// publishes a value in the key, as <c>kvctl elect</c> does. Candidates that use etcd's clients stand in the same
/// queue, and etcd's observers see every leader.
/// </summary>
/// <remarks>
/// A candidate must be allowed to read and write the key <c>NAME</c>, and to write the prefix <c>NAME/</c>. A leader
/// that uses etcd's client does not write the key <c>NAME</c>, so <see cref="GetLeaderAsync"/> and
/// <see cref="ObserveAsync"/> do not see it.
/// </remarks>
public interface IElectionClient
{
    /// <summary>
    /// Waits until this process is the leader. The wait continues during cluster outages. Candidates are elected first
    /// come, first served.
    /// </summary>
    /// <param name="name">The election's name.</param>
    /// <param name="value">The value to publish once elected, such as this process's address.</param>
    /// <param name="options">The TTL and the label; null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the wait, not the leadership.</param>
    /// <exception cref="RaftStoreException">
    /// <see cref="RaftStoreErrorCode.ConditionFailed"/> if a key of this name holds other data.
    /// </exception>
    Task<ILeadership> CampaignAsync(
        string name,
        ByteSequence value,
        LockOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>Reads the leader's value.</summary>
    /// <returns>Null if there is no leader.</returns>
    Task<StoreEntry?> GetLeaderAsync(string name, CancellationToken cancellationToken = default);

    /// <summary>
    /// Returns the leader's value now and after every change, until the caller stops. Null means that there is no
    /// leader.
    /// </summary>
    IAsyncEnumerable<StoreEntry?> ObserveAsync(string name, CancellationToken cancellationToken = default);
}

/// <summary>
/// The leadership of an election. Stop acting as the leader when <see cref="ILockHandle.Lost"/> is cancelled, and fence
/// every write.
/// </summary>
public interface ILeadership : ILockHandle
{
    /// <summary>Publishes a new value.</summary>
    /// <exception cref="RaftStoreException">
    /// <see cref="RaftStoreErrorCode.FenceFailed"/>: this process is no longer the leader.
    /// </exception>
    Task ProclaimAsync(ByteSequence value, CancellationToken cancellationToken = default);

    /// <summary>Gives up the leadership, so that the next candidate is elected. Disposing does the same.</summary>
    Task ResignAsync();
}
