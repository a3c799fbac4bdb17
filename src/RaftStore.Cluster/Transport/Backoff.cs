namespace RaftStore.Cluster.Transport;

/// <summary>
/// How long to wait before reconnecting. The wait doubles from a minimum to a maximum. Random jitter shortens each wait
/// by up to half, so that the nodes of a cluster do not all connect at the same time.
/// </summary>
/// <param name="minMs">The shortest wait, in milliseconds.</param>
/// <param name="maxMs">The longest wait, in milliseconds.</param>
/// <param name="draw">Returns random numbers from 0 to below 1.</param>
internal sealed class Backoff(int minMs, int maxMs, Func<double> draw)
{
    private readonly int _minMs = minMs;
    private int _nextMs = minMs;

    /// <summary>Returns the next wait, in milliseconds.</summary>
    public int Next()
    {
        int delayMs = _nextMs;
        _nextMs = (int)Math.Min(maxMs, _nextMs * 2L);
        return delayMs - (int)(delayMs / 2 * draw());
    }

    /// <summary>Resets the wait to the minimum. Call this method after a successful connection.</summary>
    public void Reset() => _nextMs = _minMs;
}
