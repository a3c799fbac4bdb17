namespace RaftStore.Server.Connections;

/// <summary>The HTTP/2 requests of one connection whose bodies have not ended. Kestrel keeps such a stream even after its response, to drain what the client
/// still sends, and has no event for that. So the stream stays charged until the client ends it, or until Kestrel gives up. Thread-safe.</summary>
internal sealed class UnfinishedRequests(ConnectionMemory memory)
{
    /// <summary>Kestrel's time for draining, its internal constant <c>RequestBodyDrainTimeout</c>.</summary>
    private const int DrainMs = 5000;

    private readonly Lock _gate = new();
    private readonly HashSet<int> _running = [];
    private readonly Dictionary<int, (long Bytes, long UntilMs)> _withoutHandler = [];

    /// <summary>Records a new stream with a body, before Kestrel sees it. If it is malformed, it never gets a handler.</summary>
    public void Add(int stream, long nowMs)
    {
        lock (_gate)
        {
            _withoutHandler.Add(stream, (Bytes: 0, nowMs + DrainMs));
        }
    }

    /// <summary>Records that a stream's handler starts.</summary>
    /// <returns>False if the body has ended already.</returns>
    public bool BeginHandler(int stream)
    {
        lock (_gate)
        {
            return _withoutHandler.Remove(stream) && _running.Add(stream);
        }
    }

    /// <summary>Records that the handler has returned, and charges the stream if it is still unfinished.</summary>
    public void EndHandler(int stream, long bytes, long nowMs)
    {
        lock (_gate)
        {
            if (_running.Remove(stream))
            {
                _withoutHandler.Add(stream, (bytes, nowMs + DrainMs));
                memory.AddWork(bytes);
            }
        }
    }

    /// <summary>Records that the client has ended or reset a stream, which need not be known.</summary>
    public void Remove(int stream)
    {
        lock (_gate)
        {
            _running.Remove(stream);
            if (_withoutHandler.Remove(stream, out var drained) && drained.Bytes > 0)
            {
                memory.AddWork(-drained.Bytes);
            }
        }
    }

    /// <summary>Releases the streams that Kestrel has given up.</summary>
    public void Expire(long nowMs)
    {
        lock (_gate)
        {
            foreach ((int stream, (_, long untilMs)) in _withoutHandler)
            {
                if (untilMs <= nowMs)
                {
                    Remove(stream);
                }
            }
        }
    }
}
