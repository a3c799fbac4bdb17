using Medallion.Threading;

namespace RaftStore.DistributedLock;

/// <summary>A semaphore on a queue of keys. Thread-safe.</summary>
internal sealed class QueuedSemaphore(string name, int maxCount, string queue, QueueClient queues)
    : IDistributedSemaphore
{
    private readonly Acquirer<IDistributedSynchronizationHandle> _slot = queues.CreateAcquirer(
        $"The semaphore '{name}'",
        QueueRule.Semaphore(queue, maxCount)
    );

    public string Name { get; } = name;

    public int MaxCount => maxCount;

    public IDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) =>
        _slot.TryAcquire(timeout, cancellationToken);

    public IDistributedSynchronizationHandle Acquire(TimeSpan? timeout, CancellationToken cancellationToken) =>
        _slot.Acquire(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) => _slot.TryAcquireAsync(timeout, cancellationToken);

    public ValueTask<IDistributedSynchronizationHandle> AcquireAsync(
        TimeSpan? timeout,
        CancellationToken cancellationToken
    ) => _slot.AcquireAsync(timeout, cancellationToken);
}
