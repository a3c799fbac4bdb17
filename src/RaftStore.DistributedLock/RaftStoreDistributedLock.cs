using Medallion.Threading;
using RaftStore.Client;

namespace RaftStore.DistributedLock;

/// <summary>
/// A lock in a RaftStore cluster. Waiters are served in order. Thread-safe, and not reentrant: a second acquisition
/// waits for the first.
/// </summary>
/// <remarks>
/// A timeout is <see cref="Timeout.InfiniteTimeSpan"/>, or 0 to <see cref="int.MaxValue"/> milliseconds. A queued
/// caller keeps waiting during an outage. If the cluster refuses the request or does not accept it in time, the methods
/// throw <see cref="RaftStoreException"/>.
/// </remarks>
public sealed class RaftStoreDistributedLock : IDistributedLock
{
    private readonly Acquirer<RaftStoreDistributedLockHandle> _acquirer;

    internal RaftStoreDistributedLock(string name, string storeName, ILockClient locks, LockOptions options)
    {
        Name = name;
        _acquirer = new($"The lock '{storeName}'", async (timeout, caller) =>
            await locks.TryAcquireAsync(storeName, timeout, options, caller).ConfigureAwait(false) is { } held
                ? new(held, held.Fence.Token)
                : null
        );
    }

    /// <summary>
    /// The name that the lock was created with. The store may know the lock under a prefixed or hashed name. To get the
    /// stored name, read a handle's fence.
    /// </summary>
    public string Name { get; }

    /// <summary>Acquires the lock. By default, this method does not wait if the lock is held.</summary>
    /// <returns>Null if the timeout passed.</returns>
    public ValueTask<RaftStoreDistributedLockHandle?> TryAcquireAsync(
        TimeSpan timeout = default,
        CancellationToken cancellationToken = default
    ) => _acquirer.TryAcquireAsync(timeout, cancellationToken);

    /// <summary>Acquires the lock. By default, this method waits without a time limit.</summary>
    /// <exception cref="TimeoutException">The timeout passed.</exception>
    public ValueTask<RaftStoreDistributedLockHandle> AcquireAsync(
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default
    ) => _acquirer.AcquireAsync(timeout, cancellationToken);

    /// <inheritdoc cref="TryAcquireAsync"/>
    public RaftStoreDistributedLockHandle? TryAcquire(
        TimeSpan timeout = default,
        CancellationToken cancellationToken = default
    ) => _acquirer.TryAcquire(timeout, cancellationToken);

    /// <inheritdoc cref="AcquireAsync"/>
    public RaftStoreDistributedLockHandle Acquire(
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default
    ) => _acquirer.Acquire(timeout, cancellationToken);

    ValueTask<IDistributedSynchronizationHandle?> IDistributedLock.TryAcquireAsync(
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) => _acquirer.As<IDistributedSynchronizationHandle>().TryAcquireAsync(timeout, cancellationToken);

    ValueTask<IDistributedSynchronizationHandle> IDistributedLock.AcquireAsync(
        TimeSpan? timeout,
        CancellationToken cancellationToken
    ) => _acquirer.As<IDistributedSynchronizationHandle>().AcquireAsync(timeout, cancellationToken);

    IDistributedSynchronizationHandle? IDistributedLock.TryAcquire(
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) => TryAcquire(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedLock.Acquire(
        TimeSpan? timeout,
        CancellationToken cancellationToken
    ) => Acquire(timeout, cancellationToken);
}
