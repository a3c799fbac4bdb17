namespace RaftStore.Client;

/// <summary>Measures how long work waits for the thread pool. In a starved pool, responses are not read in time, so healthy nodes look as if they were down.
/// A paused process looks the same.</summary>
/// <remarks>Thread-safe. One instance serves the process, and any thread can read it while the pool runs nothing.</remarks>
internal sealed class ThreadPoolMonitor : IThreadPoolWorkItem
{
    /// <summary>The explanation for logs and errors.</summary>
    public const string Starvation = "the thread pool of this process is starved, or the process was paused";

    private static readonly Lazy<ThreadPoolMonitor> Shared = new(() => new ThreadPoolMonitor());

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>A request needs the pool several times, so even this delay can make a renewal late.</summary>
    private static readonly TimeSpan SlowDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>A starved pool adds a thread about every 500 ms.</summary>
    private static readonly TimeSpan StarvedDelay = TimeSpan.FromMilliseconds(400);

    /// <summary>How long a delay is remembered. The timeouts that it has caused are reported only afterwards.</summary>
    private static readonly TimeSpan Memory = TimeSpan.FromSeconds(3);

    private readonly object _gate = new();
    private readonly long _origin = TimeProvider.System.GetTimestamp();
    private readonly ITimer _timer;
    private TimeSpan _dueAt = Interval;
    private TimeSpan _slowUntil;
    private TimeSpan _starvedUntil;

    private ThreadPoolMonitor()
    {
        // Timers overtake other work, so the measurement goes through the ordinary queue too.
        using AsyncFlowControl? flow = ExecutionContext.IsFlowSuppressed() ? null : ExecutionContext.SuppressFlow();
        _timer = TimeProvider.System.CreateTimer(
            _ => ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false), state: null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _timer.Change(Interval, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Whether work has recently waited long enough to endanger a lease.</summary>
    public bool IsSlow => Measure().IsSlow;

    /// <summary>Whether work has recently waited long enough to explain a timeout.</summary>
    public bool IsStarved => Measure().IsStarved;

    /// <returns>Null for a test's or the simulator's clock, on which real delays mean nothing.</returns>
    public static ThreadPoolMonitor? For(TimeProvider clock) => clock == TimeProvider.System ? Shared.Value : null;

    void IThreadPoolWorkItem.Execute()
    {
        lock (_gate)
        {
            _dueAt = Measure().Now + Interval;
        }

        _timer.Change(Interval, Timeout.InfiniteTimeSpan);
    }

    private (TimeSpan Now, bool IsSlow, bool IsStarved) Measure()
    {
        lock (_gate)
        {
            TimeSpan now = TimeProvider.System.GetElapsedTime(_origin);
            _slowUntil = now - _dueAt >= SlowDelay ? now + Memory : _slowUntil;
            _starvedUntil = now - _dueAt >= StarvedDelay ? now + Memory : _starvedUntil;
            return (now, now < _slowUntil, now < _starvedUntil);
        }
    }
}
