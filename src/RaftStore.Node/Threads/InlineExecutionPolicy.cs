namespace RaftStore.Node.Threads;

/// <summary>Decides whether the event loop's thread writes the log itself. That is cheaper than waking another thread, unless syncs are slow. Any thread may
/// read the decision.</summary>
internal sealed class InlineExecutionPolicy
{
    /// <summary>A log write counts as slow above this duration. Handing a slow write to another thread costs less than blocking the event loop.</summary>
    private const long SlowMicroseconds = 4000;

    /// <summary>Once the average log write takes less than this, writes run inline again. The threshold for quick writes is well below the threshold for slow
    /// writes, so that writes do not keep switching threads.</summary>
    private const long QuickMicroseconds = 1500;

    private long _averageMicroseconds;
    private volatile bool _isSlow;

    /// <summary>True if the event loop's thread writes the log.</summary>
    public bool WritesInline => !_isSlow;

    /// <summary>Records the duration of a write with its sync. Called by the thread that writes the log.</summary>
    public void Wrote(long microseconds)
    {
        _averageMicroseconds += (microseconds - _averageMicroseconds) / 8;
        _isSlow = _averageMicroseconds >= (_isSlow ? QuickMicroseconds : SlowMicroseconds);
    }
}
