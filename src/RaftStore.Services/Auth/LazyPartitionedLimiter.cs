using System.Threading.RateLimiting;

namespace RaftStore.Services.Auth;

/// <summary>
/// One rate limiter per key, set up on first use. Each of .NET's partitioned limiters wakes two threads ten times a
/// second, even if it is never used. Thread-safe.
/// </summary>
/// <param name="partitionOf">Returns the partition of a key.</param>
internal sealed class LazyPartitionedLimiter<TKey>(Func<TKey, RateLimitPartition<TKey>> partitionOf) : IDisposable
    where TKey : notnull
{
    private PartitionedRateLimiter<TKey>? _inner;
    private object? _gate;

    // Unlike Lazy, this does not cache an OutOfMemoryException.
    private PartitionedRateLimiter<TKey> Inner =>
        Volatile.Read(ref _inner) ?? LazyInitializer.EnsureInitialized(ref _inner, ref _gate, () =>
        {
            // The limiter's timer must not keep the first request alive.
            using AsyncFlowControl suppressed = ExecutionContext.SuppressFlow();
            return PartitionedRateLimiter.Create(partitionOf);
        });

    /// <inheritdoc cref="PartitionedRateLimiter{TKey}.AttemptAcquire"/>
    public RateLimitLease AttemptAcquire(TKey key, int permitCount = 1) => Inner.AttemptAcquire(key, permitCount);

    /// <inheritdoc cref="PartitionedRateLimiter{TKey}.AcquireAsync"/>
    public ValueTask<RateLimitLease> AcquireAsync(TKey key, CancellationToken cancellationToken) =>
        Inner.AcquireAsync(key, permitCount: 1, cancellationToken);

    /// <inheritdoc/>
    public void Dispose() => _inner?.Dispose();
}
