using System.Threading.RateLimiting;

namespace RaftStore.Services.Limits;

/// <summary>Allows so many bytes a second. Nobody knows beforehand how long a request or an answer will be, so it takes any number, and allows nothing more
/// until that is made up for. With 0 bytes one can ask whether it is.</summary>
internal sealed class ByteRateLimiter(long bytesPerSecond) : RateLimiter
{
    private readonly Lock _gate = new();

    /// <summary>Bytes of the last second, and what was beyond them.</summary>
    private long _used;
    private long _countedMs = Environment.TickCount64;

    /// <inheritdoc/>
    public override TimeSpan? IdleDuration
    {
        get
        {
            lock (_gate)
            {
                Refill();
                return _used == 0 ? TimeSpan.FromMilliseconds(Environment.TickCount64 - _countedMs) : null;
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
            _countedMs = _used == 0 ? Environment.TickCount64 : _countedMs;
            bool isAllowed = _used < bytesPerSecond;
            _used += permitCount;
            return isAllowed ? Answer.Yes : Answer.No;
        }
    }

    /// <inheritdoc/>
    protected override ValueTask<RateLimitLease> AcquireAsyncCore(int permitCount, CancellationToken cancellationToken) => new(AttemptAcquireCore(permitCount));

    private void Refill()
    {
        long elapsedMs = Environment.TickCount64 - _countedMs;
        if (_used > 0 && elapsedMs > 0)
        {
            _used = Math.Max(0, _used - (bytesPerSecond * elapsedMs / 1000));
            _countedMs += elapsedMs;
        }
    }

    private sealed class Answer(bool isAcquired) : RateLimitLease
    {
        public static readonly Answer Yes = new(true);
        public static readonly Answer No = new(false);

        public override bool IsAcquired => isAcquired;

        public override IEnumerable<string> MetadataNames => [];

        public override bool TryGetMetadata(string metadataName, out object? metadata)
        {
            metadata = null;
            return false;
        }
    }
}
