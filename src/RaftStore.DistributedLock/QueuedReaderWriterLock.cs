using Medallion.Threading;

namespace RaftStore.DistributedLock;

/// <summary>A reader-writer lock on a queue of keys. Thread-safe.</summary>
internal sealed class QueuedReaderWriterLock(string name, string queue, QueueClient queues)
    : IDistributedUpgradeableReaderWriterLock
{
    private readonly Acquirer<IDistributedSynchronizationHandle> _read = queues.CreateAcquirer(
        $"The read lock '{name}'",
        QueueRule.Read(queue)
    );
    private readonly Acquirer<IDistributedSynchronizationHandle> _write = queues.CreateAcquirer(
        $"The write lock '{name}'",
        QueueRule.Write(queue)
    );
    private readonly Acquirer<IDistributedLockUpgradeableHandle> _upgradeable = new(
        $"The upgradeable read lock '{name}'",
        async (timeout, caller) =>
            await queues.TryAcquireAsync(QueueRule.UpgradeableRead(queue), timeout, caller).ConfigureAwait(false)
                is { } ticket
                ? new UpgradeableHandle(name, queue, queues, ticket)
                : null
    );

    public string Name { get; } = name;

    public IDistributedSynchronizationHandle? TryAcquireReadLock(
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) => _read.TryAcquire(timeout, cancellationToken);

    public IDistributedSynchronizationHandle AcquireReadLock(TimeSpan? timeout, CancellationToken cancellationToken) =>
        _read.Acquire(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireReadLockAsync(
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) => _read.TryAcquireAsync(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle> AcquireReadLockAsync(
        TimeSpan? timeout,
        CancellationToken cancellationToken
    ) => _read.AcquireAsync(timeout, cancellationToken);

    public IDistributedSynchronizationHandle? TryAcquireWriteLock(
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) => _write.TryAcquire(timeout, cancellationToken);

    public IDistributedSynchronizationHandle AcquireWriteLock(TimeSpan? timeout, CancellationToken cancellationToken) =>
        _write.Acquire(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireWriteLockAsync(
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) => _write.TryAcquireAsync(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle> AcquireWriteLockAsync(
        TimeSpan? timeout,
        CancellationToken cancellationToken
    ) => _write.AcquireAsync(timeout, cancellationToken);

    public IDistributedLockUpgradeableHandle? TryAcquireUpgradeableReadLock(
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) => _upgradeable.TryAcquire(timeout, cancellationToken);

    public IDistributedLockUpgradeableHandle AcquireUpgradeableReadLock(
        TimeSpan? timeout,
        CancellationToken cancellationToken
    ) => _upgradeable.Acquire(timeout, cancellationToken);

    public ValueTask<IDistributedLockUpgradeableHandle?> TryAcquireUpgradeableReadLockAsync(
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) => _upgradeable.TryAcquireAsync(timeout, cancellationToken);

    public ValueTask<IDistributedLockUpgradeableHandle> AcquireUpgradeableReadLockAsync(
        TimeSpan? timeout,
        CancellationToken cancellationToken
    ) => _upgradeable.AcquireAsync(timeout, cancellationToken);
}
