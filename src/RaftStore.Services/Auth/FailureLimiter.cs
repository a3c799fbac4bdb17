using System.Threading.RateLimiting;

namespace RaftStore.Services.Auth;

/// <summary>Counts the failures of each key in fixed windows of one minute. Thread-safe.</summary>
/// <param name="maxFailures">After this many failures, a key is blocked until its window ends.</param>
internal sealed class FailureLimiter<TKey>(int maxFailures) : IDisposable
    where TKey : notnull
{
    private readonly LazyPartitionedLimiter<TKey> _limiter = new(key =>
        RateLimitPartition.GetFixedWindowLimiter(key, _ => new FixedWindowRateLimiterOptions
        {
            PermitLimit = maxFailures,
            Window = TimeSpan.FromMinutes(1),
        })
    );

    /// <summary>True if the key has reached its limit. Counts nothing.</summary>
    public bool IsBlocked(TKey key)
    {
        using RateLimitLease lease = _limiter.AttemptAcquire(key, permitCount: 0);
        return !lease.IsAcquired;
    }

    /// <summary>Counts a failure.</summary>
    /// <returns>False if the key was already blocked.</returns>
    public bool TryCount(TKey key)
    {
        using RateLimitLease lease = _limiter.AttemptAcquire(key);
        return lease.IsAcquired;
    }

    /// <inheritdoc/>
    public void Dispose() => _limiter.Dispose();
}
