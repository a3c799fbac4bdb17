namespace RaftStore.Node.Loop;

/// <summary>
/// Reads old log entries from disk for lagging followers, one piece at a time, in request order. Read replicas come
/// last. The worker has its own thread, so that it blocks neither the event loop nor log writes. In a simulation, the
/// simulator runs the worker instead.
/// </summary>
public sealed class LogFetchWorker
{
    private readonly object _gate = new();
    private readonly PriorityQueue<LogFetchRequest, (bool IsForReadReplica, long Number)> _requests = new();
    private readonly LogReader _log;
    private readonly InputQueue _inputs;
    private long _enqueued;
    private bool _isStopped;

    internal LogFetchWorker(LogReader log, InputQueue inputs)
    {
        _log = log;
        _inputs = inputs;
    }

    /// <summary>Entries after this index can be read.</summary>
    internal long LogBaseIndex => _log.Base.Index;

    /// <summary>True if <see cref="RunOnce"/> has something to do.</summary>
    public bool HasWork
    {
        get
        {
            lock (_gate)
            {
                return _requests.Count > 0;
            }
        }
    }

    /// <summary>Blocks until there is work, <see cref="Stop"/> is called, or the time is up.</summary>
    public void WaitForWork(int timeoutMs)
    {
        lock (_gate)
        {
            if (_requests.Count == 0 && !_isStopped)
            {
                Monitor.Wait(_gate, timeoutMs);
            }
        }
    }

    /// <summary>Makes current and future waits return at once.</summary>
    public void Stop()
    {
        lock (_gate)
        {
            _isStopped = true;
            Monitor.PulseAll(_gate);
        }
    }

    /// <summary>Reads the next piece and passes it to the event loop.</summary>
    /// <returns>False if there was nothing to read.</returns>
    /// <exception cref="StorageIoException">The disk failed: the node must stop.</exception>
    public bool RunOnce()
    {
        LogFetchRequest request;
        lock (_gate)
        {
            if (!_requests.TryDequeue(out request, out _))
            {
                return false;
            }
        }

        try
        {
            LogSlice? piece = _log.Read(request.NotAfter, request.UpTo, request.MaxBytes);
            _inputs.AddEvent(new LogFetchResponse(request, piece?.Before, piece?.Batches ?? [], _log.Base.Index));
        }
        catch (DataDirectoryException damage)
        {
            // Damage to old log entries is not fatal: they are already applied, so a new snapshot makes them
            // unnecessary.
            _inputs.AddEvent(new DamagedLog(request.UpTo, damage.Diagnosis));

            // Respond as if the log began after the damage, so that the follower gets a snapshot.
            _inputs.AddEvent(new LogFetchResponse(request, null, [], request.UpTo));
        }

        return true;
    }

    /// <summary>Queues a request from the core. The core has at most one pending request per follower.</summary>
    internal void Enqueue(LogFetchRequest request, bool isForReadReplica)
    {
        lock (_gate)
        {
            _requests.Enqueue(request, (isForReadReplica, _enqueued++));
            Monitor.Pulse(_gate);
        }
    }
}
