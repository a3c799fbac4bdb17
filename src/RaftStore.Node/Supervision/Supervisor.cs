namespace RaftStore.Node.Supervision;

/// <summary>
/// Starts all of a node's tasks, threads and timers, so that a failure ends only what it belongs to (ADR 60).
/// Thread-safe.
/// </summary>
/// <remarks>
/// No exception of a job leaves this class. A job's <c>onFailure</c> runs first, and releases or ends what the job has
/// left behind. The job's <see cref="JobKind"/> then decides what follows. A broken invariant of Raft or of the store
/// stops the node, whichever job has found it.
/// </remarks>
public sealed class Supervisor
{
    /// <summary>
    /// A job counts as failing for this many milliseconds after a failure. The slowest job runs once a minute, so it
    /// has had another turn.
    /// </summary>
    public const int RecoveryMs = 120_000;

    /// <summary>The first pause before a restart, in milliseconds. It doubles with each failure.</summary>
    private const int MinPauseMs = 100;

    private const int MaxPauseMs = 10_000;

    /// <summary>
    /// Each job logs at most one failure in this many milliseconds, because clients may be able to cause them.
    /// </summary>
    private const int LogIntervalMs = 1000;

    private readonly TimeProvider _time;
    private readonly Action<Exception> _stopNode;
    private readonly Action<Job, Exception> _log;
    private readonly TaskCompletionSource _stopping = new();

    /// <summary>The last failure of each job. Guarded by locking this table.</summary>
    private readonly Dictionary<Job, JobFailure> _failures = [];

    private long _containedCount;

    /// <summary>Creates a supervisor without jobs.</summary>
    /// <param name="time">The machine's clock; null for the real one.</param>
    /// <param name="stopNode">
    /// Halts the node after a fatal error. Called on the thread that has failed, possibly more than once.
    /// </param>
    /// <param name="log">Logs a failure that the node survives.</param>
    public Supervisor(TimeProvider? time, Action<Exception> stopNode, Action<Job, Exception> log)
    {
        _time = time ?? TimeProvider.System;
        _stopNode = stopNode;
        _log = log;
        Time = new SupervisedTime(this, _time);
    }

    /// <summary>
    /// The clock for delays and timeouts. A token that times out runs its callbacks on a timer, so this clock's timers
    /// are supervised too.
    /// </summary>
    public TimeProvider Time { get; }

    /// <summary>The machine's monotonic time, in milliseconds.</summary>
    public long NowMs => NodeClock.MonotonicMs(_time);

    /// <summary>How many failures the node has survived. Each is a bug.</summary>
    public long ContainedCount => Interlocked.Read(ref _containedCount);

    /// <summary>
    /// Called before each run of a job, and within a job where a failure would be worst. Tests and the simulator throw
    /// from it.
    /// </summary>
    public Action<Job>? Failpoint { get; set; }

    private bool IsStopping => _stopping.Task.IsCompleted;

    /// <summary>Starts a job that nobody awaits. It runs on the caller's thread until its first wait.</summary>
    public void Start(Job job, Func<Task> run, Action<Exception>? onFailure = null) =>
        _ = RunAsync(job, run, onFailure);

    /// <summary>Like <see cref="Start"/>, for a caller that waits for the job's end.</summary>
    /// <returns>A task that completes when the job has ended for good. It never faults.</returns>
    public async Task RunAsync(Job job, Func<Task> run, Action<Exception>? onFailure = null)
    {
        do
        {
            try
            {
                Failpoint?.Invoke(job);
                await run();
                return;
            }
            catch (Exception failure)
            {
                Handle(job, failure, onFailure);
            }
        } while (await WaitToRestartAsync(job));
    }

    /// <summary>Starts a job that blocks, on a background thread of its own.</summary>
    /// <param name="stackBytes">The size of the thread's stack; 0 for the default.</param>
    /// <exception cref="OutOfMemoryException">The process may not start another thread.</exception>
    public Thread StartThread(
        Job job,
        string threadName,
        Action run,
        Action<Exception>? onFailure = null,
        int stackBytes = 0
    )
    {
        Thread thread = new(RunUntilDone, stackBytes) { Name = threadName, IsBackground = true };
        thread.UnsafeStart();
        return thread;

        void RunUntilDone()
        {
            while (!TryRun(job, run, onFailure))
            {
                // Only a side job starts again. The wait is its pause, and returns true if the node is stopping.
                if (job.Kind != JobKind.Side || _stopping.Task.Wait(PauseMsOf(job)))
                {
                    return;
                }
            }
        }
    }

    /// <summary>
    /// Starts a timer, as <see cref="TimeProvider.CreateTimer"/> does. A side job skips the ticks within its pause
    /// after a failure.
    /// </summary>
    public ITimer StartTimer(
        Job job,
        Action tick,
        TimeSpan dueTime,
        TimeSpan period,
        Action<Exception>? onFailure = null
    )
    {
        long pausedUntilMs = long.MinValue;
        return _time.CreateTimer(Tick, state: null, dueTime, period);

        void Tick(object? state)
        {
            if (NowMs < Volatile.Read(ref pausedUntilMs))
            {
                return;
            }

            if (!TryRun(job, tick, onFailure) && job.Kind == JobKind.Side)
            {
                Volatile.Write(ref pausedUntilMs, NowMs + PauseMsOf(job));
            }
        }
    }

    /// <summary>Runs a job once on the thread pool, ahead of the work in the pool's common queue.</summary>
    public void Post(Job job, Action run) =>
        ThreadPool.UnsafeQueueUserWorkItem(work => TryRun(job, work), run, preferLocal: true);

    /// <summary>Runs a job once on the calling thread.</summary>
    /// <returns>False if the job has thrown.</returns>
    public bool TryRun(Job job, Action run, Action<Exception>? onFailure = null)
    {
        try
        {
            Failpoint?.Invoke(job);
            run();
            return true;
        }
        catch (Exception failure)
        {
            Handle(job, failure, onFailure);
            return false;
        }
    }

    /// <summary>
    /// Stops the node, or counts and logs the failure. For code that catches an unexpected exception itself. Never
    /// throws.
    /// </summary>
    public void Report(Job job, Exception failure)
    {
        try
        {
            if (job.Kind == JobKind.Critical)
            {
                _stopNode(failure);
            }
            else if (FindBrokenInvariant(failure) is { } broken)
            {
                _stopNode(broken);
            }
            else if (Record(job, failure))
            {
                _log(job, failure);
            }
        }
        catch (Exception)
        {
            // Even the report has failed, for example for lack of memory. The process may belong to an application, and
            // must go on.
        }
    }

    /// <summary>
    /// The shared jobs and side jobs that have failed within <see cref="RecoveryMs"/>, ordered by name.
    /// </summary>
    public JobFailure[] FindFailingJobs()
    {
        lock (_failures)
        {
            IEnumerable<JobFailure> failing = _failures.Values.Where(failure =>
                failure.Job.Kind != JobKind.Client && IsRecent(failure)
            );
            return [.. failing.OrderBy(failure => failure.Job.Name, StringComparer.Ordinal)];
        }
    }

    /// <summary>
    /// From now on, no job starts again, and a cancelled job does not count as failed. This method stops no job: each
    /// job's owner does that.
    /// </summary>
    public void BeginShutdown() => _stopping.TrySetResult();

    private static Exception? FindBrokenInvariant(Exception? failure) =>
        failure switch
        {
            null or RaftInvariantException or KvInvariantException => failure,
            AggregateException many => many
                .InnerExceptions.Select(FindBrokenInvariant)
                .FirstOrDefault(broken => broken is not null),
            _ => FindBrokenInvariant(failure.InnerException),
        };

    private void Handle(Job job, Exception failure, Action<Exception>? onFailure)
    {
        try
        {
            onFailure?.Invoke(failure);
        }
        catch (Exception secondary)
        {
            failure = new AggregateException(failure, secondary);
        }

        bool isOrdinary = failure is OperationCanceledException && (job.Kind == JobKind.Client || IsStopping);
        if (!isOrdinary)
        {
            Report(job, failure);
        }
    }

    /// <returns>True if the failure is to be logged.</returns>
    private bool Record(Job job, Exception exception)
    {
        Interlocked.Increment(ref _containedCount);
        lock (_failures)
        {
            long nowMs = NowMs;
            JobFailure failure = new(job, $"{exception.GetType().Name}: {exception.Message}")
            {
                TimeMs = nowMs,
                LoggedMs = nowMs,
                PauseMs = MinPauseMs,
            };
            _failures.TryGetValue(job, out JobFailure? last);
            _failures[job] = failure;
            if (last is null || !IsRecent(last))
            {
                return true;
            }

            failure.PauseMs = Math.Min(2 * last.PauseMs, MaxPauseMs);
            if (nowMs - last.LoggedMs >= LogIntervalMs)
            {
                return true;
            }

            failure.LoggedMs = last.LoggedMs;
            return false;
        }
    }

    private bool IsRecent(JobFailure failure) => NowMs - failure.TimeMs < RecoveryMs;

    private int PauseMsOf(Job job)
    {
        lock (_failures)
        {
            return _failures.GetValueOrDefault(job)?.PauseMs ?? MaxPauseMs;
        }
    }

    /// <returns>False if the job does not start again.</returns>
    private async Task<bool> WaitToRestartAsync(Job job)
    {
        if (job.Kind != JobKind.Side)
        {
            return false;
        }

        // Wait for the end of the pause or for the shutdown, whichever comes first. The timeout's exception is
        // suppressed.
        Task pause = _stopping.Task.WaitAsync(TimeSpan.FromMilliseconds(PauseMsOf(job)), _time);
        await pause.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
        );
        return !IsStopping;
    }

    private sealed class SupervisedTime(Supervisor supervisor, TimeProvider time) : TimeProvider
    {
        public override long TimestampFrequency => time.TimestampFrequency;

        public override long GetTimestamp() => time.GetTimestamp();

        public override DateTimeOffset GetUtcNow() => time.GetUtcNow();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            time.CreateTimer(_ => supervisor.TryRun(Job.Callback, () => callback(state)), state: null, dueTime, period);
    }
}

/// <summary>The last failure of a job.</summary>
/// <param name="Job">The job.</param>
/// <param name="Error">The exception's type and message.</param>
public sealed record JobFailure(Job Job, string Error)
{
    internal long TimeMs { get; init; }

    /// <summary>When a failure of the job was last logged.</summary>
    internal long LoggedMs { get; set; }

    /// <summary>The pause before the job's next start.</summary>
    internal int PauseMs { get; set; }
}
