namespace RaftStore.Node.Loop;

/// <summary>Tracks the durations of the last 1,024 log writes. Event loop only.</summary>
internal sealed class SyncLatencyWindow
{
    private const int Length = 1024;

    /// <summary>How often the percentiles are recalculated. Sorting takes about 20 µs.</summary>
    private const int RefreshMs = 500;

    private readonly long[] _microseconds = new long[Length];
    private readonly long[] _sorted = new long[Length];
    private long _count;
    private long _summarizedCount;
    private long _summarizedAtMs = long.MinValue / 2;
    private SyncLatency _summary;

    public void Add(long microseconds) => _microseconds[_count++ % Length] = microseconds;

    /// <summary>The percentiles, at most half a second old.</summary>
    public SyncLatency Summarize(long nowMs)
    {
        if (_count == _summarizedCount || nowMs - _summarizedAtMs < RefreshMs)
        {
            return _summary;
        }

        int used = (int)Math.Min(_count, Length);
        Array.Copy(_microseconds, _sorted, used);
        Array.Sort(_sorted, 0, used);
        _summary = new SyncLatency(At(used, 50), At(used, 99), _sorted[used - 1]);
        _summarizedCount = _count;
        _summarizedAtMs = nowMs;
        return _summary;
    }

    // The nearest-rank percentile.
    private long At(int used, int percent) => _sorted[((used * percent) + 99) / 100 - 1];
}
