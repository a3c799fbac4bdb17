using System.Threading.RateLimiting;
using RaftStore.Node;

namespace RaftStore.Services.Limits;

/// <summary>
/// Limits bytes per second. The length of a request or response is not known in advance, so a single request or
/// response may exceed the rate limit. Once the limit is exceeded, acquisitions fail until the excess has drained. To
/// test whether the limit is exceeded, acquire 0 bytes.
/// </summary>
internal sealed class ByteRateLimiter(long bytesPerSecond, NodeClock clock) : RateLimiter
{
    private readonly Lock _gate = new();

    /// <summary>
    /// The number of bytes in the leaky bucket. The bucket drains at the configured number of bytes per second.
    /// </summary>
    private long _used;
    private long _countedMs = clock.NowMs;

    /// <inheritdoc/>
    public override TimeSpan? IdleDuration
    {
        get
        {
            lock (_gate)
            {
                Refill();
                return _used == 0 ? TimeSpan.FromMilliseconds(clock.NowMs - _countedMs) : null;
            }
        }
    }

    /// <inheritdoc/>
    public override RateLimiterStatistics? GetStatistics() => null;

    /// <inheritdoc/>
    protected override RateLimitLease AttemptAcquireCore(int permitCount)
    {
        lock (_gate)
        {
            Refill();
            if (_used == 0)
            {
                _countedMs = clock.NowMs;
            }

            bool isAllowed = _used < bytesPerSecond;
            _used += permitCount;
            return isAllowed ? Lease.Acquired : Lease.Denied;
        }
    }

    /// <inheritdoc/>
    protected override ValueTask<RateLimitLease> AcquireAsyncCore(
        int permitCount,
        CancellationToken cancellationToken
    ) => new(AttemptAcquireCore(permitCount));

    private void Refill()
    {
        long elapsedMs = clock.NowMs - _countedMs;
        if (_used > 0 && elapsedMs > 0)
        {
            _used = Math.Max(0, _used - (bytesPerSecond * elapsedMs / 1000));
            _countedMs += elapsedMs;
        }
    }

    private sealed class Lease(bool isAcquired) : RateLimitLease
    {
        public static readonly Lease Acquired = new(true);
        public static readonly Lease Denied = new(false);

        public override bool IsAcquired => isAcquired;

        public override IEnumerable<string> MetadataNames => [];

        public override bool TryGetMetadata(string metadataName, out object? metadata)
        {
            metadata = null;
            return false;
        }
    }
}
