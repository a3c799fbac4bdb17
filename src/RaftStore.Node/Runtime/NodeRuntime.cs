using RaftStore.Node.Loop;
using RaftStore.Node.Snapshots;
using RaftStore.Node.Threads;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Runtime;

/// <summary>
/// Runs a <see cref="Replica"/> in production: one thread runs the event loop, and one writes the log (ADR 17). A third
/// handles snapshots, and a fourth reads old entries for lagging followers.
/// </summary>
/// <remarks>
/// <see cref="Stop"/> signals the threads in order: first the two workers (snapshots and old entries), then the event
/// loop, and last the log's thread, which syncs all that the loop has queued. After a fatal error, <see cref="Halt"/>
/// ends them all at once, and nothing more is synced.
/// </remarks>
public sealed class NodeRuntime : IDisposable
{
    /// <summary>How often to check whether delayed log writes may continue, or whether a thread has ended.</summary>
    private const int PollMs = 10;

    /// <summary>
    /// The log's thread is woken when there is work. It also wakes up after this timeout, to check the node's files.
    /// </summary>
    private const int IdleWaitMs = 1000;

    /// <summary>
    /// If no write completes for this long, <see cref="Stop"/> assumes that the disk is hung. A sync takes
    /// milliseconds, or a second or two on a bad disk.
    /// </summary>
    private const int DiskHangMs = 5000;

    /// <summary>How often the number of active clients is reported to <see cref="IProcessTuning"/>.</summary>
    private const int LoadSampleMs = 250;

    [ThreadStatic]
    private static bool _isEventLoopThread;

    private readonly Replica _replica;
    private readonly LogWriter _log;
    private readonly Supervisor _supervisor;
    private readonly NodeClock _clock;

    // Set when the node stops. Threads sleep by waiting for this event, so that stopping ends their sleep.
    private readonly ManualResetEventSlim _workersStopped = new();

    private readonly ActiveClientCounter _clients;
    private readonly IProcessTuning? _tuning;
    private readonly List<Thread> _threads = [];
    private int _isFatal;
    private int _writesFinished;
    private volatile int _logStallMs;
    private volatile bool _mustLoopEnd;
    private volatile bool _hasLoopEnded;
    private long _nextLoadSampleMs;

    /// <summary>Prepares the runtime without starting its threads.</summary>
    /// <param name="supervisor">
    /// Is told if a thread fails. After a fatal error the node halts, and pending requests never complete.
    /// </param>
    /// <param name="clock">The node's clock; null for a clock that runs at the machine's speed.</param>
    /// <param name="clients">Counts active client connections for <paramref name="tuning"/>; may be null.</param>
    /// <param name="tuning">Optimizations for the whole process; null for none.</param>
    public NodeRuntime(
        Replica replica,
        LogWriter log,
        Supervisor supervisor,
        NodeClock? clock = null,
        ActiveClientCounter? clients = null,
        IProcessTuning? tuning = null
    )
    {
        _tuning = tuning;
        _clients = clients ?? new ActiveClientCounter();
        _clock = clock ?? new NodeClock();
        _replica = replica;
        _log = log;
        _supervisor = supervisor;

        // These two callbacks make a thread sleep: the first for the rate limit of snapshots, and the second until lost
        // files are looked for again. They throw as soon as the node stops, which RunUntilStopped expects.
        _replica.SnapshotWorker.WaitUntil = timeMs =>
        {
            long waitMs = Math.Max(0, timeMs - _clock.NowMs);
            if (_workersStopped.Wait(TimeSpan.FromMilliseconds(waitMs)))
            {
                throw new OperationCanceledException("The node is stopping; its snapshot was not finished.");
            }

            return _clock.NowMs;
        };
        _log.Files?.Pause = () =>
        {
            if (_workersStopped.Wait(IdleWaitMs))
            {
                throw new OperationCanceledException("The node is stopping; its files are still lost.");
            }
        };
        _replica.SnapshotWorker.Reclaim = tuning is null ? null : tuning.CollectGarbage;
    }

    /// <summary>
    /// How long to delay each log write, in milliseconds; 0 unless a fault is injected. Reducing the delay also affects
    /// the writes that are already being delayed.
    /// </summary>
    public int LogStallMs
    {
        get => _logStallMs;
        set => _logStallMs = value;
    }

    /// <summary>
    /// True on a thread that runs a node's event loop. Code that runs on the event loop's thread must not block or take
    /// long.
    /// </summary>
    public static bool IsEventLoopThread => _isEventLoopThread;

    private bool IsFatal => Volatile.Read(ref _isFatal) != 0;

    /// <summary>
    /// A number that changes while the disk makes progress, with log writes or with writing lost files again.
    /// </summary>
    private int DiskProgress => Volatile.Read(ref _writesFinished) + (_log.Files?.Progress ?? 0);

    /// <summary>Starts the threads.</summary>
    public void Start()
    {
        _replica.ContinuationMode = ContinuationMode.SomeInline;
        StartThread(Job.EventLoop, "raftstore-loop", RunEventLoop);
        StartThread(Job.LogWriter, "raftstore-log", WriteLog);
        StartThread(Job.Snapshots, "raftstore-snapshot", RunSnapshots);
        StartThread(Job.LogReader, "raftstore-fetch", RunLogFetches);
    }

    /// <inheritdoc cref="Replica.Wake"/>
    public void Wake() => _replica.Wake();

    /// <summary>
    /// Waits for pending work for at most <paramref name="timeoutMs"/>, syncs, and stops the threads.
    /// </summary>
    /// <returns>
    /// False if the disk is hung, in which case some entries are not synced and a background thread is still blocked on
    /// the disk.
    /// </returns>
    public bool Stop(int timeoutMs)
    {
        _replica.BeginShutdown();
        if (_threads.Count == 0)
        {
            return true;
        }

        long deadlineMs = _supervisor.NowMs + timeoutMs;
        while (_replica.Waiters > 0 && !IsFatal && _supervisor.NowMs < deadlineMs)
        {
            // This wait happens only at shutdown, so polling is good enough.
            _workersStopped.Wait(millisecondsTimeout: 1);
        }

        StopWorkers();
        _mustLoopEnd = true;
        _replica.EndWaiting();
        bool haveEnded = _threads.TrueForAll(JoinUnlessDiskHangs);
        _threads.Clear();
        return haveEnded;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        Stop(timeoutMs: 0);
        _workersStopped.Dispose();
    }

    private bool JoinUnlessDiskHangs(Thread thread)
    {
        // Count the Join attempts instead of reading a clock. If the timeout used a clock, a suspended process would
        // look like a hung disk.
        int progress = DiskProgress;
        int waits = 0;
        while (thread != Thread.CurrentThread && !thread.Join(PollMs))
        {
            if (progress != DiskProgress)
            {
                progress = DiskProgress;
                waits = 0;
                continue;
            }

            waits++;
            if (waits > DiskHangMs / PollMs)
            {
                return false;
            }
        }

        return true;
    }

    private void StartThread(Job job, string name, Action run) =>
        _threads.Add(_supervisor.StartThread(job, name, () => RunUntilStopped(run), _ => Halt()));

    private void RunUntilStopped(Action run)
    {
        try
        {
            run();
        }
        catch (OperationCanceledException) when (_workersStopped.IsSet)
        {
            // The thread was stopped while it wrote a snapshot, or waited for lost files. The node deletes unfinished
            // files when it restarts.
        }
        catch (Exception) when (IsFatal)
        {
            // This may follow from the first failure, and must not be reported in its place.
        }
    }

    private void RunEventLoop()
    {
        _isEventLoopThread = true;
        while (!_mustLoopEnd && !IsFatal)
        {
            SampleLoad();
            _replica.RunOnce(_clock.NowMs, _clock);
            _replica.WaitForInput(_replica.HasWork ? 0 : SleepMs());
        }

        if (!IsFatal)
        {
            // Handle the inputs that are still queued, and fail the requests that remain unfinished.
            _replica.RunOnce(_clock.NowMs, _clock);
            _replica.AbandonWaiters();

            // From here on, the event loop starts no new log writes. Writes that have already started are completed and
            // synced before the threads end.
            _hasLoopEnded = true;
            _log.Stop();
        }
    }

    // Converts the planned sleep to real time. An injected fault may change the speed of the node's clock. A fast clock
    // shortens the sleep. A slow clock does not lengthen it, because the fault may end during the sleep.
    private int SleepMs() =>
        (int)Math.Ceiling(Math.Max(0, _replica.PlanSleep() - _clock.NowMs) / Math.Max(1, _clock.Factor));

    private void SampleLoad()
    {
        _clients.NoteWaiting(_replica.Waiters);
        if (_tuning is not null && _supervisor.NowMs >= _nextLoadSampleMs)
        {
            _nextLoadSampleMs = _supervisor.NowMs + LoadSampleMs;
            _tuning.OnLoadSampled(_clients.Take());
        }
    }

    private void WriteLog()
    {
        while (!IsFatal)
        {
            // Read the flag first, so that the last pass sees every write that the event loop has queued.
            bool isLast = _hasLoopEnded;
            DelayLogIfFaultInjected();
            if (_log.RunOnce() is { } completion)
            {
                Volatile.Write(ref _writesFinished, _writesFinished + 1);
                _replica.LogCompleted(completion);
            }
            else if (isLast)
            {
                // If another program has just deleted files of this node, write them again while they are still open.
                _log.Files?.Check();
                return;
            }
            else
            {
                _log.WaitForWork(IdleWaitMs);
            }
        }
    }

    private void DelayLogIfFaultInjected()
    {
        long sinceMs = _supervisor.NowMs;
        while (_supervisor.NowMs - sinceMs < _logStallMs && _log.HasWork && !_workersStopped.IsSet)
        {
            _workersStopped.Wait(PollMs);
        }
    }

    private void RunSnapshots()
    {
        SnapshotWorker worker = _replica.SnapshotWorker;
        while (!_workersStopped.IsSet && !IsFatal)
        {
            if (!worker.RunOnce(_clock.NowMs))
            {
                worker.WaitForWork(Timeout.Infinite);
            }
        }
    }

    private void RunLogFetches()
    {
        LogFetchWorker worker = _replica.LogFetchWorker;
        while (!_workersStopped.IsSet && !IsFatal)
        {
            if (!worker.RunOnce())
            {
                worker.WaitForWork(Timeout.Infinite);
            }
        }
    }

    private void StopWorkers()
    {
        _workersStopped.Set();
        _replica.SnapshotWorker.Stop();
        _replica.LogFetchWorker.Stop();
    }

    /// <summary>
    /// Stops all threads after a fatal error, without waiting for them. Any thread may call this method.
    /// </summary>
    public void Halt()
    {
        if (Interlocked.Exchange(ref _isFatal, 1) != 0)
        {
            return;
        }

        _replica.BeginShutdown();
        StopWorkers();
        _replica.EndWaiting();
        _log.Stop();
    }
}
