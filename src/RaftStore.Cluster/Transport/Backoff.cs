namespace RaftStore.Cluster.Transport;

/// <summary>How long to wait before reconnecting. The wait doubles from a minimum to a maximum. Random jitter shortens each wait by up to half, so that the
/// nodes of a cluster do not all connect at the same time.</summary>
internal sealed class Backoff
{
    private readonly int _minMs;
    private readonly int _maxMs;
    private readonly Func<double> _draw;
    private int _nextMs;

    /// <summary>Creates a backoff that starts at its minimum.</summary>
    /// <param name="minMs">The shortest wait, in milliseconds.</param>
    /// <param name="maxMs">The longest wait, in milliseconds.</param>
    /// <param name="draw">Returns random numbers from 0 to below 1.</param>
    public Backoff(int minMs, int maxMs, Func<double> draw)
    {
        _minMs = minMs;
        _maxMs = maxMs;
        _draw = draw;
        _nextMs = minMs;
    }

    /// <summary>Returns the next wait, in milliseconds.</summary>
    public int Next()
    {
        int delayMs = _nextMs;
        _nextMs = (int)Math.Min(_maxMs, _nextMs * 2L);
        return delayMs - (int)(delayMs / 2 * _draw());
    }

    /// <summary>Resets the wait to the minimum. Call this method after a successful connection.</summary>
    public void Reset() => _nextMs = _minMs;
}
