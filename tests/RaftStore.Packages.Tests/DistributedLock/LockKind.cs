using Medallion.Threading;

namespace RaftStore.DistributedLock.Tests;

/// <summary>The primitives that admit one holder at a time, and so share the contract of a lock.</summary>
public enum LockKind
{
    Lock,
    SemaphoreOfOne,
    WriteLock,
}

internal static class LockKinds
{
    /// <summary>Returns a provider whose locks are primitives of this kind.</summary>
    public static IDistributedLockProvider As(this IDistributedLockProvider provider, LockKind kind) =>
        kind == LockKind.Lock ? provider : new AdaptedProvider(provider, kind);

    private sealed class AdaptedProvider(IDistributedLockProvider provider, LockKind kind) : IDistributedLockProvider
    {
        public IDistributedLock CreateLock(string name) =>
            kind == LockKind.SemaphoreOfOne
                ? new SemaphoreLock(((IDistributedSemaphoreProvider)provider).CreateSemaphore(name, 1))
                : new WriteLock(((IDistributedReaderWriterLockProvider)provider).CreateReaderWriterLock(name));
    }

    private sealed class SemaphoreLock(IDistributedSemaphore inner) : IDistributedLock
    {
        public string Name => inner.Name;

        public IDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) =>
            inner.TryAcquire(timeout, cancellationToken);

        public IDistributedSynchronizationHandle Acquire(TimeSpan? timeout, CancellationToken cancellationToken) =>
            inner.Acquire(timeout, cancellationToken);

        public ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(
            TimeSpan timeout,
            CancellationToken cancellationToken
        ) => inner.TryAcquireAsync(timeout, cancellationToken);

        public ValueTask<IDistributedSynchronizationHandle> AcquireAsync(
            TimeSpan? timeout,
            CancellationToken cancellationToken
        ) => inner.AcquireAsync(timeout, cancellationToken);
    }

    private sealed class WriteLock(IDistributedReaderWriterLock inner) : IDistributedLock
    {
        public string Name => inner.Name;

        public IDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) =>
            inner.TryAcquireWriteLock(timeout, cancellationToken);

        public IDistributedSynchronizationHandle Acquire(TimeSpan? timeout, CancellationToken cancellationToken) =>
            inner.AcquireWriteLock(timeout, cancellationToken);

        public ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(
            TimeSpan timeout,
            CancellationToken cancellationToken
        ) => inner.TryAcquireWriteLockAsync(timeout, cancellationToken);

        public ValueTask<IDistributedSynchronizationHandle> AcquireAsync(
            TimeSpan? timeout,
            CancellationToken cancellationToken
        ) => inner.AcquireWriteLockAsync(timeout, cancellationToken);
    }
}
