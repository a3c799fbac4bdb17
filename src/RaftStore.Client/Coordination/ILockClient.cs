namespace RaftStore.Client;

/// <summary>
/// Acquires locks. Waiters are served in order. Locks are not reentrant: a second acquisition waits for the first, even
/// in one process.
/// </summary>
/// <remarks>
/// A name has 1 to 1,024 bytes of UTF-8 and no zero byte. The holder and each waiter have a key <c>NAME/LEASE</c>, so a
/// caller needs write permission on the prefix <c>NAME/</c>. etcd's clients use the same keys, and wait behind every
/// older key with that prefix, so keep other data out of it.
/// </remarks>
public interface ILockClient
{
    /// <summary>
    /// Acquires a lock, and holds it until the result is disposed of. A call that is cancelled or times out leaves the
    /// lock's queue.
    /// </summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="wait">
    /// How long to wait for the lock, even if the cluster is down. Pass zero for no wait, or
    /// <see cref="Timeout.InfiniteTimeSpan"/> to wait indefinitely.
    /// </param>
    /// <param name="options">The TTL and the label; null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the wait, not the lock.</param>
    /// <returns>Null if the lock was not granted before the wait ended.</returns>
    /// <exception cref="RaftStoreException">
    /// The request was refused, or the cluster did not accept it in time.
    /// </exception>
    Task<ILockHandle?> TryAcquireAsync(
        string name,
        TimeSpan wait,
        LockOptions? options = null,
        CancellationToken cancellationToken = default
    );
}

/// <summary>
/// A lock that this process holds and renews. Disposing of the handle releases the lock. Disposal is idempotent, and
/// never throws.
/// </summary>
public interface ILockHandle : IAsyncDisposable
{
    /// <summary>
    /// The fencing token. Send the token with every write that the lock protects. The store then refuses a late write
    /// from a process that has lost the lock, for example during a pause.
    /// </summary>
    Fence Fence { get; }

    /// <summary>
    /// The id of the lock's lease. Keys attached to this lease are deleted when the lock is released or expires.
    /// </summary>
    long Lease { get; }

    /// <summary>
    /// Cancelled shortly before the lock would expire, or when the handle or the client is disposed of. Unless somebody
    /// revokes the lease or deletes the lock's key, this token is cancelled before anybody else can get the lock.
    /// Otherwise the client notices at its next renewal.
    /// </summary>
    CancellationToken Lost { get; }
}

/// <summary>Options of a lock or an election.</summary>
public sealed class LockOptions
{
    /// <summary>
    /// How long the lock stays held after its holder dies; at least a second. The default is 10 seconds. With the
    /// server's default timeouts, a TTL of 3 seconds or more lets the lock survive a failover of the cluster's leader.
    /// </summary>
    public TimeSpan Ttl { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// A label that operators see; at most 900 bytes of UTF-8. The lock's owner is <c>HOST:PID:RANDOM</c>, or
    /// <c>LABEL (HOST:PID:RANDOM)</c>. Callers with the same label still wait for each other.
    /// </summary>
    public string? Owner { get; init; }

    /// <summary>
    /// The value of the caller's key in the lock's queue; null for the owner. An election puts its candidate's value
    /// there.
    /// </summary>
    internal ByteSequence? Value { get; init; }
}
