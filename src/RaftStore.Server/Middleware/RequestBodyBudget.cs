using System.Net;

namespace RaftStore.Server.Middleware;

/// <summary>Limits the memory for partly received bodies. A body that stops arriving is aborted. If memory is short, the body that has stalled longest is
/// aborted to make space for a new body. Aborting stalled bodies prevents a client from holding memory indefinitely with an unfinished request.</summary>
/// <remarks>Kestrel's minimum data rate is not enough, because it is averaged from the start of the request. If only the average rate were enforced, a client
/// could send almost a whole megabyte at once and then stall for 15 minutes.</remarks>
internal sealed class RequestBodyBudget : IDisposable
{
    /// <summary>How many bytes must arrive to count as progress.</summary>
    public const int StepBytes = 4 << 10;

    /// <summary>How many times a new body waits for memory before it is refused. All retries together take less than a second.</summary>
    public const int MaxRetries = 3;

    /// <summary>A body without progress for this long is aborted. Even at only 10 kB/s, a client sends <see cref="StepBytes"/> bytes more than twice a
    /// second.</summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The stall timeout while other bodies are waiting for memory.</summary>
    private static readonly TimeSpan StallTimeoutUnderPressure = TimeSpan.FromMilliseconds(200);

    private readonly long _maxBytes;
    private readonly TimeProvider _time;
    private readonly Func<bool> _isShortOfMemory;
    private readonly ITimer _timer;
    private readonly Lock _gate = new();

    /// <summary>The request bodies that are still arriving. The body that has gone longest without progress comes first.</summary>
    private readonly LinkedList<PendingRequestBody> _bodies = new();

    private readonly Dictionary<IPAddress, long> _bytesByClient = [];
    private long _bytes;

    /// <summary>Starts watching for stalled bodies.</summary>
    /// <param name="maxBytes">The maximum total memory of all bodies.</param>
    /// <param name="isShortOfMemory">Returns true while the node is too low on memory to start buffering another body.</param>
    public RequestBodyBudget(long maxBytes, TimeProvider time, Func<bool> isShortOfMemory)
    {
        _maxBytes = maxBytes;
        _time = time;
        _isShortOfMemory = isShortOfMemory;
        _timer = time.CreateTimer(_ => AbortStalled(), state: null, TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1));
    }

    /// <summary>Bytes held now.</summary>
    public long Bytes
    {
        get
        {
            lock (_gate)
            {
                return _bytes;
            }
        }
    }

    /// <summary>Computes the budget from the memory of the machine or container. The budget is 1/16 of the total memory, up to 64 MiB, but always has room for
    /// one body of the maximum length.</summary>
    public static long MaxBytesFor(long memoryBytes) => Math.Max(Kv.HardLimits.MaxValueBytes + (1 << 20), Math.Min(memoryBytes / 16, 64L << 20));

    /// <inheritdoc/>
    public void Dispose() => _timer.Dispose();

    /// <summary>Waits before the next attempt to reserve memory. The wait is long enough for any stalled body to time out, so the next attempt can abort a
    /// stalled body and take its memory.</summary>
    public Task WaitForRetryAsync() => Task.Delay(StallTimeoutUnderPressure, _time);

    /// <summary>Reserves memory for more of a body, if necessary by aborting another body.</summary>
    /// <returns>False if no memory is available now, or if the given body has been aborted.</returns>
    public bool TryReserve(PendingRequestBody body, int bytes)
    {
        if (body.Node.List is null && body.AbortReason is null && _isShortOfMemory())
        {
            body.AbortReason = new Problem(
                ProblemType.Overloaded, "This node is short of memory, so it refuses large values. Ask another node, or try again later.");
            return false;
        }

        lock (_gate)
        {
            while (_bytes + bytes > _maxBytes && body.AbortReason is null)
            {
                if (FindVictim(body, bytes) is not { } other)
                {
                    return false;
                }

                Abort(other, ProblemType.Overloaded, "Too many long values are arriving at once, and this one is among the slowest. Try again later.");
            }

            if (body.AbortReason is not null)
            {
                return false;
            }

            if (body.Node.List is null)
            {
                body.ProgressTimestamp = _time.GetTimestamp();
                _bodies.AddLast(body.Node);
            }

            Add(body, bytes);
            return true;
        }
    }

    /// <summary>Records how much of a body has arrived.</summary>
    public void Advance(PendingRequestBody body, int valueBytes)
    {
        if (valueBytes - body.BytesAtProgress < StepBytes)
        {
            return;
        }

        lock (_gate)
        {
            body.BytesAtProgress = valueBytes;
            body.ProgressTimestamp = _time.GetTimestamp();
            if (body.Node.List is not null)
            {
                _bodies.Remove(body.Node);
                _bodies.AddLast(body.Node);
            }
        }
    }

    /// <summary>Stops tracking a body: it is complete, or its request has ended.</summary>
    public void Leave(PendingRequestBody body)
    {
        // This check needs no lock, because only the request that owns a body can add that body to the list.
        if (body.Node.List is not null)
        {
            lock (_gate)
            {
                Remove(body);
            }
        }
    }

    /// <summary>Aborts bodies without progress for <see cref="StallTimeout"/>.</summary>
    public void AbortStalled()
    {
        lock (_gate)
        {
            while (_bodies.First is { Value: var slowest } && HasStalledFor(slowest, StallTimeout))
            {
                Abort(slowest, ProblemType.RequestTimeout, $"The value stopped arriving: less than {StepBytes} bytes came in {StallTimeout.TotalSeconds} s.");
            }
        }
    }

    private PendingRequestBody? FindVictim(PendingRequestBody newcomer, int bytes)
    {
        PendingRequestBody? slowest = _bodies.FirstOrDefault(body => body != newcomer);
        if (slowest is null || HasStalledFor(slowest, StallTimeoutUnderPressure))
        {
            return slowest;
        }

        // No body is stalled, so evict a body of the client that holds the most memory. Evict a body only if its client holds more memory than the requesting
        // client would hold with the new bytes. Without this condition, two clients with equal amounts of memory could keep evicting each other's bodies.
        (IPAddress client, long held) = _bytesByClient.MaxBy(entry => entry.Value);
        return held > _bytesByClient.GetValueOrDefault(newcomer.Client) + bytes ? _bodies.First(body => body.Client.Equals(client)) : null;
    }

    private bool HasStalledFor(PendingRequestBody body, TimeSpan timeout) => _time.GetElapsedTime(body.ProgressTimestamp) >= timeout;

    private void Abort(PendingRequestBody body, ProblemType type, string why)
    {
        body.AbortReason = new Problem(type, why);
        Remove(body);

        // Cancel the pending read, so that the aborted request wakes up and frees its buffer.
        body.Reader.CancelPendingRead();
    }

    private void Add(PendingRequestBody body, long bytes)
    {
        body.ReservedBytes += bytes;
        _bytes += bytes;
        long held = _bytesByClient.GetValueOrDefault(body.Client) + bytes;
        if (held == 0)
        {
            _bytesByClient.Remove(body.Client);
        }
        else
        {
            _bytesByClient[body.Client] = held;
        }
    }

    private void Remove(PendingRequestBody body)
    {
        if (body.Node.List is not null)
        {
            _bodies.Remove(body.Node);
            Add(body, -body.ReservedBytes);
        }
    }
}
