using System.Diagnostics.CodeAnalysis;
using Medallion.Threading;
using RaftStore.Client;

namespace RaftStore.DistributedLock;

/// <summary>A lock in a RaftStore cluster. Waiters are served in order. Thread-safe, and not reentrant: a second acquisition waits for the first.</summary>
/// <remarks>A timeout is <see cref="Timeout.InfiniteTimeSpan"/>, or 0 to <see cref="int.MaxValue"/> milliseconds. A queued caller keeps waiting during an
/// outage. If the cluster refuses the request or does not accept it in time, the methods throw <see cref="RaftStoreException"/>.</remarks>
[SuppressMessage("Usage", "VSTHRD002", Justification = "The interface has synchronous methods. No await below them captures a synchronization context.")]
public sealed class RaftStoreDistributedLock : IDistributedLock
{
    private readonly string _storeName;
    private readonly ILockClient _locks;
    private readonly LockOptions _options;

    internal RaftStoreDistributedLock(string name, string storeName, ILockClient locks, LockOptions options) =>
        (Name, _storeName, _locks, _options) = (name, storeName, locks, options);

    /// <summary>The name that the lock was created with. The store may know the lock under a prefixed or hashed name. To get the stored name, read a handle's
    /// fence.</summary>
    public string Name { get; }

    /// <summary>Acquires the lock. By default, this method does not wait if the lock is held.</summary>
    /// <returns>Null if the timeout passed.</returns>
    public async ValueTask<RaftStoreDistributedLockHandle?> TryAcquireAsync(TimeSpan timeout = default, CancellationToken cancellationToken = default)
    {
        if (timeout != Timeout.InfiniteTimeSpan)
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(timeout, TimeSpan.Zero);
            ArgumentOutOfRangeException.ThrowIfGreaterThan(timeout, TimeSpan.FromMilliseconds(int.MaxValue));
        }

        ILockHandle? held = await _locks.TryAcquireAsync(_storeName, timeout, _options, cancellationToken).ConfigureAwait(false);
        return held is null ? null : new RaftStoreDistributedLockHandle(held);
    }

    /// <summary>Acquires the lock. By default, this method waits without a time limit.</summary>
    /// <exception cref="TimeoutException">The timeout passed.</exception>
    public async ValueTask<RaftStoreDistributedLockHandle> AcquireAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        await TryAcquireAsync(timeout ?? Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false)
        ?? throw new TimeoutException($"The lock '{_storeName}' was not acquired within {timeout}.");

    /// <inheritdoc cref="TryAcquireAsync"/>
    public RaftStoreDistributedLockHandle? TryAcquire(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        TryAcquireAsync(timeout, cancellationToken).AsTask().GetAwaiter().GetResult();

    /// <inheritdoc cref="AcquireAsync"/>
    public RaftStoreDistributedLockHandle Acquire(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        AcquireAsync(timeout, cancellationToken).AsTask().GetAwaiter().GetResult();

    async ValueTask<IDistributedSynchronizationHandle?> IDistributedLock.TryAcquireAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        await TryAcquireAsync(timeout, cancellationToken).ConfigureAwait(false);

    async ValueTask<IDistributedSynchronizationHandle> IDistributedLock.AcquireAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        await AcquireAsync(timeout, cancellationToken).ConfigureAwait(false);

    IDistributedSynchronizationHandle? IDistributedLock.TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) =>
        TryAcquire(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedLock.Acquire(TimeSpan? timeout, CancellationToken cancellationToken) => Acquire(timeout, cancellationToken);
}
