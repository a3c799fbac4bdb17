namespace RaftStore.Node.Threads;

/// <summary>Decides which of a node's two main threads runs the event loop and which writes the log.</summary>
/// <remarks> While syncs are fast, one thread alternates between both roles and the other sleeps, because waking a thread costs more than a fast sync. Writes
/// that arrive during a sync form the next batch. If a sync hangs, the sleeping thread takes over the event loop, because a sync cannot be interrupted. The
/// thread that is blocked in the sync becomes the log writer. </remarks>
internal sealed class ThreadRoles(Func<long> nowMs)
{
    /// <summary>How long a write may block the event loop before the other thread takes over the loop. The limit of 20 ms is a fifth of the default heartbeat
    /// interval.</summary>
    public const int TakeOverMs = 20;

    private const long NotWriting = -1;

    // Not a Lock, because the idle thread calls Monitor.Wait on this object.
    private readonly object _gate = new();
    private bool _isLoopTaken;
    private bool _isLogTaken;
    private bool _isLogOffered;
    private bool _isOver;
    private bool _hasWritten;
    private bool _isParked;
    private long _loopWritesSinceMs = NotWriting;

    /// <summary>Blocks an idle thread until it is assigned a role.</summary>
    public ThreadRole Await()
    {
        lock (_gate)
        {
            while (true)
            {
                if (TakeLocked() is { } role)
                {
                    return role;
                }

                // Only a write can hang. After an interval without one, sleep until the next write begins.
                _isParked = !_hasWritten && _loopWritesSinceMs == NotWriting;
                _hasWritten = false;
                Monitor.Wait(_gate, _isParked ? Timeout.Infinite : TakeOverMs);
                _isParked = false;
            }
        }
    }

    /// <summary>Called by the event loop's thread before it writes the log itself.</summary>
    /// <returns>False if the other thread owns the log and will do the write.</returns>
    public bool TryBeginWriting()
    {
        lock (_gate)
        {
            if (_isLogTaken || _isLogOffered)
            {
                return false;
            }

            _isLogTaken = true;
            _loopWritesSinceMs = nowMs();
            _hasWritten = true;
            if (_isParked)
            {
                Monitor.Pulse(_gate);
            }

            return true;
        }
    }

    /// <summary>Called by the event loop's thread after it has written to the log.</summary>
    /// <returns>False if the write took so long that the other thread now runs the event loop. After such a takeover, the calling thread continues as the log
    /// writer.</returns>
    public bool EndWriting()
    {
        lock (_gate)
        {
            if (_loopWritesSinceMs == NotWriting)
            {
                return false;
            }

            _loopWritesSinceMs = NotWriting;
            _isLogTaken = false;
            return true;
        }
    }

    /// <summary>Called by the event loop's thread to delegate log writes to the other thread. Wakes the other thread if it is idle.</summary>
    public void OfferLog()
    {
        lock (_gate)
        {
            if (!_isLogTaken && !_isLogOffered)
            {
                _isLogOffered = true;
                Monitor.Pulse(_gate);
            }
        }
    }

    /// <summary>Called by the log's thread to become idle. If log writes are pending, the calling thread remains the log writer and must perform those
    /// writes.</summary>
    /// <returns>True if the thread is idle now.</returns>
    public bool TryLeaveLog(Func<bool> hasWork)
    {
        lock (_gate)
        {
            if (hasWork())
            {
                return false;
            }

            _isLogTaken = false;
            return true;
        }
    }

    /// <summary>Stops assigning roles. Log writes that the event loop has already handed to the other thread are still performed.</summary>
    public void End()
    {
        lock (_gate)
        {
            _isOver = true;
            Monitor.PulseAll(_gate);
        }
    }

    private ThreadRole? TakeLocked()
    {
        if (_isLogOffered)
        {
            _isLogOffered = false;
            _isLogTaken = true;
            return ThreadRole.Log;
        }

        if (_isOver)
        {
            return ThreadRole.None;
        }

        if (!_isLoopTaken)
        {
            _isLoopTaken = true;
            return ThreadRole.EventLoop;
        }

        if (_loopWritesSinceMs != NotWriting && nowMs() - _loopWritesSinceMs >= TakeOverMs)
        {
            // Take over the event loop. The thread that ran the loop is blocked in a write, and becomes the log writer.
            _loopWritesSinceMs = NotWriting;
            return ThreadRole.EventLoop;
        }

        return null;
    }
}

/// <summary>The role of a main thread; each node has two main threads.</summary>
internal enum ThreadRole
{
    /// <summary>The node is stopping, and the thread should end.</summary>
    None,

    /// <summary>The thread runs the event loop.</summary>
    EventLoop,

    /// <summary>The thread writes the log.</summary>
    Log,
}
