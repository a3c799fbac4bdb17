using RaftStore.Node.Waiters;

namespace RaftStore.Node.Threads;

/// <summary>Decides whether log writes and callers' continuations run inline on the event loop's thread. Running inline is usually cheaper than waking another
/// thread. Work is offloaded if syncs are slow, or if the event loop is busy while other cores are idle. Thread-safe, unless marked otherwise.</summary>
internal sealed class InlineExecutionPolicy
{
    /// <summary>A log write counts as slow above this duration. Handing a slow write to another thread costs less than blocking the event loop.</summary>
    private const long SlowMicroseconds = 4000;

    /// <summary>Once the average log write takes less than this, writes run inline again. The threshold for quick writes is well below the threshold for slow
    /// writes, so that writes do not keep switching threads.</summary>
    private const long QuickMicroseconds = 1500;

    private const double FullShare = 0.8;

    /// <summary>Offloaded work returns to the event loop's thread once the loop's load falls below this value. Moving work to other threads lowers the event
    /// loop's load. This threshold is less than half of <see cref="FullShare"/>, so that the drop in load from offloading does not immediately end the
    /// offloading.</summary>
    private const double LightShare = 0.35;

    private long _averageMicroseconds;
    private long _workedMicroseconds;
    private long _workedAtUpdate;
    private volatile bool _isSlow;
    private volatile bool _isOffloading;

    /// <summary>True if the event loop's thread writes the log.</summary>
    public bool WritesInline => !_isSlow && !_isOffloading;

    /// <summary>Selects the threads on which callers' continuations run.</summary>
    public ContinuationMode ContinuationMode => _isOffloading ? ContinuationMode.NoneInline : ContinuationMode.SomeInline;

    /// <summary>Records the duration of a write with its sync. Called by the thread that writes the log.</summary>
    public void Wrote(long microseconds)
    {
        _averageMicroseconds += (microseconds - _averageMicroseconds) / 8;
        _isSlow = _averageMicroseconds >= (_isSlow ? QuickMicroseconds : SlowMicroseconds);
        Worked(microseconds);
    }

    /// <summary>Records time spent in the event loop or in a log write.</summary>
    public void Worked(long microseconds) => Interlocked.Add(ref _workedMicroseconds, microseconds);

    /// <summary>Decides whether to offload work, based on the event loop's load since the last call. Not thread-safe.</summary>
    /// <param name="microseconds">The time since the last call.</param>
    /// <param name="idleCores">The average number of idle cores since the last call.</param>
    public void Update(long microseconds, double idleCores)
    {
        long worked = Interlocked.Read(ref _workedMicroseconds);
        double share = (double)(worked - _workedAtUpdate) / microseconds;
        _workedAtUpdate = worked;
        _isOffloading = _isOffloading ? idleCores >= 0.5 && share >= LightShare : idleCores >= 1 && share >= FullShare;
    }
}
