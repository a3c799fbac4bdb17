using RaftStore.Node.Loop;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Snapshots;

/// <summary>
/// Does slow I/O for the event loop, one job at a time: writes, sends, receives and loads snapshots, and writes the
/// quarantine mark. The worker has its own thread in production; in a simulation, the simulator calls the worker.
/// </summary>
public sealed class SnapshotWorker
{
    /// <summary>
    /// Maximum number of chunks that may wait to be written. Chunks beyond the limit are dropped, and the sender
    /// resends them. The limit leaves room for probes behind the sender's window.
    /// </summary>
    internal const int MaxChunks = 16;

    /// <summary>
    /// How many chunks of a file are checked or loaded in one step. A step takes a few milliseconds, so that other jobs
    /// do not wait long.
    /// </summary>
    private const int PieceChunks = 16;

    private readonly object _gate = new();
    private readonly Queue<object> _jobs = new();
    private readonly InputQueue _inputs;
    private readonly SnapshotSaver _saver;
    private readonly SnapshotSenders _senders;
    private readonly SnapshotReceiver _receiver;
    private readonly SnapshotLoader _loader;
    private readonly QuarantineMarker _quarantine;
    private int _waitingChunks;
    private bool _isWoken;
    private bool _isStopped;

    // True if the last run left work that can continue without new input. Other threads read this field under the lock.
    private bool _canContinue;

    internal SnapshotWorker(NodeOptions options, SnapshotStore store, QuarantineMarker quarantine, InputQueue inputs)
    {
        _quarantine = quarantine;
        _inputs = inputs;
        SnapshotRateLimiter rate = new(options.SnapshotBytesPerSecond);
        _saver = new SnapshotSaver(store, rate);
        _senders = new SnapshotSenders(options, store, rate, inputs);
        int pieceBytes = PieceChunks * options.SnapshotChunkBytes;
        _receiver = new SnapshotReceiver(store, pieceBytes, inputs);
        _loader = new SnapshotLoader(store, pieceBytes, inputs);
    }

    /// <summary>The number of received chunks that are waiting to be written to disk.</summary>
    internal int WaitingChunks
    {
        get
        {
            lock (_gate)
            {
                return _waitingChunks;
            }
        }
    }

    /// <summary>True if <see cref="RunOnce"/> has something to do.</summary>
    public bool HasWork
    {
        get
        {
            lock (_gate)
            {
                return HasWorkLocked;
            }
        }
    }

    private bool HasWorkLocked => _jobs.Count > 0 || _isWoken || _canContinue;

    /// <summary>
    /// A callback that blocks until the given time, and then returns the current time. The callback enforces the rate
    /// limit for writing snapshots. If the callback is null, as in a simulation, snapshots are written without waiting.
    /// </summary>
    internal Func<long, long>? WaitUntil
    {
        set => _saver.WaitUntil = value;
    }

    /// <summary>Frees the memory of a dropped state before the next state is loaded.</summary>
    internal Action? Reclaim
    {
        set => _loader.Reclaim = value;
    }

    /// <summary>Blocks until there is work, <see cref="Stop"/> is called, or the time is up.</summary>
    public bool WaitForWork(int timeoutMs)
    {
        lock (_gate)
        {
            if (!HasWorkLocked && !_isStopped)
            {
                Monitor.Wait(_gate, timeoutMs);
            }

            return HasWorkLocked && !_isStopped;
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

    /// <summary>Runs one job, or else one step of loading, checking or sending a snapshot.</summary>
    /// <returns>True if the worker did any work.</returns>
    /// <exception cref="StorageException">
    /// The disk failed for a reason other than lack of space, or a stored snapshot is damaged: the node must stop.
    /// </exception>
    public bool RunOnce(long nowMs)
    {
        object? job = NextJob();
        bool worked = job is not null;
        if (job is not null)
        {
            Execute(job, nowMs);
        }
        else
        {
            worked = ReadNext() || _senders.SendNext(nowMs);
        }

        lock (_gate)
        {
            _canContinue = _receiver.CanCheck || _loader.IsInProgress || _senders.CanSend(nowMs);
        }

        return worked;
    }

    /// <summary>Queues a job from the event loop.</summary>
    /// <returns>False if the job was dropped because too many chunks are waiting.</returns>
    internal bool Enqueue(object job)
    {
        lock (_gate)
        {
            if (job is StoreChunkJob)
            {
                if (_waitingChunks >= MaxChunks)
                {
                    return false;
                }

                _waitingChunks++;
            }

            _jobs.Enqueue(job);
            Monitor.Pulse(_gate);
            return true;
        }
    }

    /// <summary>Wakes the worker to check its timeouts and its rate limit.</summary>
    internal void Wake()
    {
        lock (_gate)
        {
            _isWoken = true;
            Monitor.Pulse(_gate);
        }
    }

    private object? NextJob()
    {
        lock (_gate)
        {
            _isWoken = false;
            if (!_jobs.TryDequeue(out object? job))
            {
                return null;
            }

            _waitingChunks -= job is StoreChunkJob ? 1 : 0;
            return job;
        }
    }

    /// <summary>Loads or checks the next piece of a received snapshot. Returns false if there is none.</summary>
    private bool ReadNext()
    {
        if (_loader.IsInProgress)
        {
            _loader.LoadNext();
            return true;
        }

        if (!_receiver.CanCheck)
        {
            return false;
        }

        _receiver.CheckNext();

        // Once the check has ended, the received file may be the newest snapshot.
        if (!_receiver.CanCheck)
        {
            _senders.SnapshotWritten();
        }

        return true;
    }

    private void Execute(object job, long nowMs)
    {
        switch (job)
        {
            case SaveSnapshotJob save:
                SnapshotFile? file = _saver.Save(save, nowMs);
                _inputs.AddEvent(
                    file is null ? new SnapshotSaveFailedEvent(save.Metadata) : new SnapshotSavedEvent(file.Metadata)
                );
                _senders.SnapshotWritten();
                break;
            case SendSnapshotJob send:
                _senders.Begin(send, nowMs);
                break;
            case ChunkAckJob response:
                _senders.Handle(response, nowMs);
                break;
            case ResendChunksJob resend:
                _senders.Resend(resend.Peer, nowMs);
                break;
            case CancelOldSendsJob:
                _senders.CancelOld();
                break;
            case CancelSendsJob:
                _senders.Cancel();
                break;
            case StoreChunkJob receive:
                _receiver.Handle(receive);
                break;
            case LoadSnapshotJob load:
                _loader.Begin(load, _receiver.EndWaitForLoadDecision());
                break;
            case SkipSnapshotLoadJob:
                _receiver.EndWaitForLoadDecision()?.Dispose();
                break;
            case MarkQuarantineJob mark:
                Mark(mark.Note);
                break;
            default:
                throw new NotSupportedException($"Unknown job {job.GetType().Name}.");
        }
    }

    private void Mark(QuarantineInfo note)
    {
        try
        {
            _quarantine.Write(note);
        }
        catch (StorageIoException failure) when (failure.IsDiskFull)
        {
            _inputs.AddEvent(new QuarantineMarkFailedEvent());
        }
    }
}
