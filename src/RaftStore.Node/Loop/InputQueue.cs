using RaftStore.Node.Messages;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Loop;

/// <summary>
/// The event loop's input queue. Any thread may add inputs. The loop takes all queued inputs at once, by swapping two
/// arrays under a short lock. The queue limits the number of requests, their total size, and the total size of frames.
/// Notifications of completed work need no limit, because the amount of pending work is already limited.
/// </summary>
/// <remarks>
/// Reads that wait for a ReadIndex are on a lock-free stack. Only the first one since the last <see cref="TakeAll"/>
/// takes the lock.
/// </remarks>
internal sealed class InputQueue(NodeOptions options)
{
    /// <summary>
    /// The maximum total size of the queued frames: enough for eight peers with 8 MiB in flight each. Frames beyond
    /// this limit are dropped, as if the network had lost them.
    /// </summary>
    public const long MaxFrameBytes = 64L << 20;

    /// <summary>The maximum number of queued status, admin and capture requests.</summary>
    public const int MaxControlRequests = 256;

    // Not a Lock, because the event loop calls Monitor.Wait on this object.
    private readonly object _gate = new();

    // New inputs go into _filling, while the event loop works through _taken.
    private object[] _filling = new object[256];
    private object[] _taken = new object[256];

    // The top of the lock-free stack of reads, which is linked through ListNext.
    private Waiter? _newestRead;

    private int _fillingCount;
    private int _takenCount;

    // The unfinished requests and the bytes of their commands. They count until the loop releases them.
    private int _waiters;
    private long _heldBytes;

    // These count only until the loop takes the inputs.
    private long _frameBytes;
    private int _controlRequests;

    // A closed queue refuses new reads and writes. A stopped queue also refuses control requests, and no longer blocks
    // in Wait.
    private bool _isClosed;
    private bool _isStopped;

    // Whether the loop is blocked in Wait, and whether a new read ends that wait.
    private bool _isLoopWaiting;
    private bool _readsWakeLoop = true;

    /// <summary>True once the queue refuses new reads and writes.</summary>
    public bool IsClosed => Volatile.Read(ref _isClosed);

    /// <summary>The number of unfinished requests from callers on this node and on other nodes.</summary>
    public int Waiters => Volatile.Read(ref _waiters);

    public InputQueueStats Load
    {
        get
        {
            lock (_gate)
            {
                return new InputQueueStats(_waiters, _heldBytes, _frameBytes, _controlRequests);
            }
        }
    }

    /// <summary>Adds a caller's write, or returns why it is refused.</summary>
    public RefusalReason TryAdd(WriteWaiter write)
    {
        lock (_gate)
        {
            RefusalReason reason = Admit(waiters: 1, write.HeldBytes);
            if (reason == RefusalReason.None)
            {
                Add(write);
            }

            return reason;
        }
    }

    /// <summary>Adds a caller's read, or returns why it is refused.</summary>
    public RefusalReason TryAdd(ReadWaiter read)
    {
        // A read without a revision is linearizable, and goes onto the stack. A read that waits for a revision is an
        // ordinary input.
        if (read.Revision == 0 && TryJoinReads(read))
        {
            return RefusalReason.None;
        }

        lock (_gate)
        {
            RefusalReason reason = Admit(waiters: 1, bytes: 0);
            if (reason != RefusalReason.None)
            {
                return reason;
            }

            if (read.Revision > 0)
            {
                Add(read);
                return reason;
            }

            // The read is pushed before its link is set. That is safe, because the links are followed only under the
            // lock.
            read.ListNext = Interlocked.Exchange(ref _newestRead, read);
            if (_readsWakeLoop)
            {
                WakeLoop();
            }

            return reason;
        }
    }

    /// <summary>
    /// Adds forwarded writes. Writes that exceed a limit are queued with a refusal reason, and the event loop sends the
    /// refusal.
    /// </summary>
    /// <returns>False if the writes were dropped because too many bytes are waiting.</returns>
    public bool TryAdd(ForwardRequest request, int frameBytes)
    {
        lock (_gate)
        {
            if (_frameBytes + frameBytes > MaxFrameBytes)
            {
                return false;
            }

            _frameBytes += frameBytes;
            Add(new ForwardedWritesInput(request, Admit(request.Commands.Count, request.CommandBytes)));
            return true;
        }
    }

    /// <summary>Adds a decoded frame. The frame's length counts against the limit on queued bytes.</summary>
    /// <returns>False if the frame was dropped because too many bytes are waiting.</returns>
    public bool TryAddFrame(object content, int frameBytes)
    {
        lock (_gate)
        {
            if (_frameBytes + frameBytes > MaxFrameBytes)
            {
                return false;
            }

            _frameBytes += frameBytes;
            Add(content);
            return true;
        }
    }

    /// <summary>Adds a completion or notification. These are never refused.</summary>
    public void AddEvent(object input)
    {
        lock (_gate)
        {
            Add(input);
        }
    }

    /// <summary>
    /// Returns all inputs that arrived since the last call. The result is valid until the next call. Event loop only.
    /// </summary>
    public ReadOnlySpan<object> TakeAll()
    {
        Array.Clear(_taken, 0, _takenCount);
        lock (_gate)
        {
            MoveReads();
            object[] spare = _taken;
            _taken = _filling;
            _filling = spare;
            _takenCount = _fillingCount;
            _fillingCount = 0;
            _frameBytes = 0;
            _controlRequests = 0;
        }

        return _taken.AsSpan(0, _takenCount);
    }

    /// <summary>Frees queue capacity for the given number of requests and command bytes.</summary>
    public void Release(int waiters, long heldBytes)
    {
        lock (_gate)
        {
            Interlocked.Add(ref _waiters, -waiters);
            _heldBytes -= heldBytes;
        }
    }

    /// <summary>Waits until there is input, the queue is stopped, or the time is up. Event loop only.</summary>
    /// <param name="forReads">
    /// True if a new read request should also end the wait. Pass false while a ReadIndex request is pending, because
    /// new reads must wait for that request anyway.
    /// </param>
    /// <returns>True if there is input.</returns>
    public bool Wait(int timeoutMs, bool forReads = true)
    {
        lock (_gate)
        {
            _readsWakeLoop = forReads;
            bool hasWork = _fillingCount > 0 || (forReads && _newestRead is not null);
            if (!hasWork && !_isStopped && timeoutMs != 0)
            {
                _isLoopWaiting = true;
                Monitor.Wait(_gate, timeoutMs);
                _isLoopWaiting = false;
            }

            return _fillingCount > 0 || _newestRead is not null;
        }
    }

    /// <summary>Refuses new callers from now on.</summary>
    public void Close()
    {
        lock (_gate)
        {
            _isClosed = true;
        }
    }

    /// <summary>Refuses new requests, and makes current and future waits return at once.</summary>
    public void Stop()
    {
        lock (_gate)
        {
            _isClosed = true;
            _isStopped = true;
            Monitor.PulseAll(_gate);
        }
    }

    /// <summary>
    /// Adds a request that is neither a read nor a write, such as a question about leases or a change of members.
    /// </summary>
    /// <returns>False if the node has stopped, or if too many such requests are waiting.</returns>
    public bool TryAddControlRequest(object input)
    {
        lock (_gate)
        {
            if (_isStopped || _controlRequests == MaxControlRequests)
            {
                return false;
            }

            _controlRequests++;
            Add(input);
            return true;
        }
    }

    private RefusalReason Admit(int waiters, long bytes)
    {
        if (_isClosed)
        {
            return RefusalReason.ShuttingDown;
        }

        if (_heldBytes + bytes > options.MaxInputBytes || !TryCountWaiters(waiters))
        {
            return RefusalReason.Overloaded;
        }

        _heldBytes += bytes;
        return RefusalReason.None;
    }

    private bool TryCountWaiters(int count)
    {
        if (Interlocked.Add(ref _waiters, count) <= options.MaxWaiters)
        {
            return true;
        }

        Interlocked.Add(ref _waiters, -count);
        return false;
    }

    /// <summary>
    /// Pushes a read without the lock, but only onto a stack that has one already. That first read was admitted under
    /// the lock, so the loop will still take the stack, even if it is stopping.
    /// </summary>
    /// <returns>False if the caller must take the lock, which then admits or refuses the read.</returns>
    private bool TryJoinReads(ReadWaiter read)
    {
        if (IsClosed || !TryCountWaiters(1))
        {
            return false;
        }

        while (Volatile.Read(ref _newestRead) is { } newest)
        {
            read.ListNext = newest;
            if (Interlocked.CompareExchange(ref _newestRead, read, newest) == newest)
            {
                return true;
            }
        }

        read.ListNext = null;
        Interlocked.Decrement(ref _waiters);
        return false;
    }

    /// <summary>Moves the stack of reads to the other inputs, oldest first.</summary>
    private void MoveReads()
    {
        int first = _fillingCount;
        Waiter? read = Interlocked.Exchange(ref _newestRead, null);
        while (read is not null)
        {
            Waiter? older = read.ListNext;
            read.ListNext = null;
            Add(read);
            read = older;
        }

        Array.Reverse(_filling, first, _fillingCount - first);
    }

    private void Add(object input)
    {
        if (_fillingCount == _filling.Length)
        {
            Array.Resize(ref _filling, _filling.Length * 2);
        }

        _filling[_fillingCount++] = input;
        WakeLoop();
    }

    private void WakeLoop()
    {
        if (_isLoopWaiting)
        {
            // Wake the event loop only once, even if more inputs arrive before it runs.
            _isLoopWaiting = false;
            Monitor.Pulse(_gate);
        }
    }
}

/// <summary>The load of an <see cref="InputQueue"/>.</summary>
/// <param name="Waiters">Callers with unfinished requests.</param>
/// <param name="HeldBytes">The total size of the waiting callers' commands.</param>
/// <param name="FrameBytes">Bytes of waiting frames.</param>
/// <param name="ControlRequests">Queued status, admin and capture requests.</param>
internal readonly record struct InputQueueStats(int Waiters, long HeldBytes, long FrameBytes, int ControlRequests);
