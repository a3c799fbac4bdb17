using System.Net;

namespace RaftStore.Server.Middleware;

/// <summary>Limits the memory of bodies that have arrived only in part. A body that stops arriving is aborted. If memory is short, the body that has stalled
/// longest is aborted to free memory for a new one, so that no client can hold memory by never finishing.</summary>
/// <remarks>Kestrel's minimum rate is not enough: it is an average since the request began, so a client that sends a megabyte at once, except for
/// its last bytes, may then stall for a quarter of an hour.</remarks>
internal sealed class RequestBodyBudget : IDisposable
{
    /// <summary>How many bytes must arrive to count as progress.</summary>
    public const int StepBytes = 4 << 10;

    /// <summary>How many times a new body waits for memory before it is refused. The waits total less than a second.</summary>
    public const int MaxRetries = 3;

    /// <summary>A body without progress for this long is aborted. At 10 kB/s there is progress more than twice a second.</summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The stall timeout while other bodies are waiting for memory.</summary>
    private static readonly TimeSpan StallTimeoutUnderPressure = TimeSpan.FromMilliseconds(200);

    private readonly long _maxBytes;
    private readonly TimeProvider _time;
    private readonly Func<bool> _isShortOfMemory;
    private readonly ITimer _timer;
    private readonly Lock _gate = new();

    /// <summary>The arriving bodies, ordered by their last progress, oldest first.</summary>
    private readonly LinkedList<ArrivingBody> _bodies = new();

    private readonly Dictionary<IPAddress, long> _bytesByClient = [];
    private long _bytes;

    /// <summary>Starts watching for stalled bodies.</summary>
    /// <param name="maxBytes">The most memory that all bodies may hold together.</param>
    /// <param name="isShortOfMemory">True while no further body may begin to arrive in pieces.</param>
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

    /// <summary>The limit for a machine or container with this much memory: a sixteenth of the memory, 64 MiB at most, but always enough for one body of the
    /// maximum length.</summary>
    public static long MaxBytesFor(long memoryBytes) => Math.Max(Kv.HardLimits.MaxValueBytes + (1 << 20), Math.Min(memoryBytes / 16, 64L << 20));

    /// <inheritdoc/>
    public void Dispose() => _timer.Dispose();

    /// <summary>Waits long enough that a body that is stalled now may be aborted to free its memory.</summary>
    public Task WaitForRetryAsync() => Task.Delay(StallTimeoutUnderPressure, _time);

    /// <summary>Reserves memory for more of a body, if necessary by aborting another body.</summary>
    /// <returns>False if there is no memory now, or this body itself was aborted.</returns>
    public bool TryReserve(ArrivingBody body, int bytes)
    {
        if (body.Node.List is null && body.AbortReason is null && _isShortOfMemory())
        {
            body.AbortReason = new Problem(
                ProblemType.Overloaded, "This node is short of memory, so it takes no long values. Ask another node, or try again later.");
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
    public void Advance(ArrivingBody body, int valueBytes)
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
    public void Leave(ArrivingBody body)
    {
        // Only the body's own request adds the body to the list, so this check needs no lock.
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

    private ArrivingBody? FindVictim(ArrivingBody newcomer, int bytes)
    {
        ArrivingBody? slowest = _bodies.FirstOrDefault(body => body != newcomer);
        if (slowest is null || HasStalledFor(slowest, StallTimeoutUnderPressure))
        {
            return slowest;
        }

        // No body is stalled. Evict a body of the client that holds the most memory, but only if that client holds more than the new body's client would.
        // Otherwise clients with equal shares would keep evicting each other.
        (IPAddress client, long held) = _bytesByClient.MaxBy(entry => entry.Value);
        return held > _bytesByClient.GetValueOrDefault(newcomer.Client) + bytes ? _bodies.First(body => body.Client.Equals(client)) : null;
    }

    private bool HasStalledFor(ArrivingBody body, TimeSpan timeout) => _time.GetElapsedTime(body.ProgressTimestamp) >= timeout;

    private void Abort(ArrivingBody body, ProblemType type, string why)
    {
        body.AbortReason = new Problem(type, why);
        Remove(body);

        // This wakes the request, which frees the memory a moment later.
        body.Reader.CancelPendingRead();
    }

    private void Add(ArrivingBody body, long bytes)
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

    private void Remove(ArrivingBody body)
    {
        if (body.Node.List is not null)
        {
            _bodies.Remove(body.Node);
            Add(body, -body.ReservedBytes);
        }
    }
}
