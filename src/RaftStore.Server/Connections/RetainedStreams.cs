namespace RaftStore.Server.Connections;

/// <summary>
/// Charges a connection for the HTTP/2 streams that Kestrel keeps while they have no handler (ADR 50). Thread-safe.
/// </summary>
/// <remarks>
/// Kestrel drains a stream whose body has not ended, even if it has rejected the request itself, and it pools finished
/// streams. Both keep their headers. Kestrel has no events for this, so this class follows the client's frames, which
/// it sees first.
/// </remarks>
internal sealed class RetainedStreams(ConnectionMemory memory)
{
    /// <summary>How long Kestrel drains a stream, and how long it pools one. It has no setting for either.</summary>
    private const int RetentionMs = 5000;

    /// <summary>The size of Kestrel's pool.</summary>
    private const int MaxPooled = 100;

    /// <summary>
    /// This much of the pool is not charged, so that a client with a few requests at once needs no permit while it is
    /// idle.
    /// </summary>
    private const int FreePoolBytes = 64 << 10;

    /// <summary>
    /// Only a handler sees a request's headers, so a stream without one pays for the longest that are allowed.
    /// </summary>
    private const int RejectedBytes = 80 << 10;

    private readonly Lock _gate = new();
    private readonly HashSet<int> _new = [];
    private readonly HashSet<int> _openBodies = [];
    private readonly Dictionary<int, Charge> _draining = [];
    private readonly List<Charge> _pool = [];
    private long _poolBytes;

    /// <summary>About how many streams have neither begun nor been charged.</summary>
    public int NewCount => _new.Count;

    /// <summary>Records a stream that the client opens. Kestrel will reuse the one that it pooled last.</summary>
    public void Open(int stream)
    {
        lock (_gate)
        {
            _new.Add(stream);
            _openBodies.Add(stream);
            if (_pool.Count > 0)
            {
                RemovePooled(_pool.Count - 1);
            }
        }
    }

    /// <summary>Records that the client has ended a request.</summary>
    public void EndBody(int stream, long nowMs)
    {
        lock (_gate)
        {
            _openBodies.Remove(stream);
            AddPooled(EndDrain(stream), nowMs);
        }
    }

    /// <summary>Records that a stream is gone, as it is after the client has reset it.</summary>
    public void Remove(int stream)
    {
        lock (_gate)
        {
            _new.Remove(stream);
            _openBodies.Remove(stream);
            EndDrain(stream);
        }
    }

    /// <summary>
    /// Charges the new streams, after they have had their turn on the thread pool. One that was only late is released
    /// when it begins.
    /// </summary>
    public void ChargeRejected(long nowMs)
    {
        lock (_gate)
        {
            foreach (int stream in _new)
            {
                BeginDrain(stream, RejectedBytes, nowMs);
            }

            _new.Clear();
        }
    }

    /// <summary>Records that a stream's handler starts, and takes over its charge.</summary>
    public void BeginHandler(int stream)
    {
        lock (_gate)
        {
            _new.Remove(stream);
            EndDrain(stream);
        }
    }

    /// <summary>Records that a stream's handler has returned.</summary>
    /// <param name="bytes">The memory that remains after the response.</param>
    public void EndHandler(int stream, long bytes, long nowMs)
    {
        lock (_gate)
        {
            if (_openBodies.Contains(stream))
            {
                BeginDrain(stream, bytes, nowMs);
            }
            else
            {
                AddPooled(bytes, nowMs);
            }
        }
    }

    /// <summary>Releases the streams that Kestrel has given up.</summary>
    public void Expire(long nowMs)
    {
        lock (_gate)
        {
            foreach ((int stream, Charge charge) in _draining)
            {
                if (charge.UntilMs <= nowMs)
                {
                    Remove(stream);
                }
            }

            while (_pool.Count > 0 && _pool[0].UntilMs <= nowMs)
            {
                RemovePooled(0);
            }
        }
    }

    private void BeginDrain(int stream, long bytes, long nowMs)
    {
        _draining.Add(stream, new Charge(bytes, nowMs + RetentionMs));
        memory.AddWork(bytes);
    }

    /// <returns>The released bytes; 0 if the stream was not draining.</returns>
    private long EndDrain(int stream)
    {
        if (_draining.Remove(stream, out Charge charge))
        {
            memory.AddWork(-charge.Bytes);
        }

        return charge.Bytes;
    }

    private void AddPooled(long bytes, long nowMs)
    {
        if (bytes > 0 && _pool.Count < MaxPooled)
        {
            _pool.Add(new Charge(bytes, nowMs + RetentionMs));
            SetPoolBytes(_poolBytes + bytes);
        }
    }

    private void RemovePooled(int position)
    {
        SetPoolBytes(_poolBytes - _pool[position].Bytes);
        _pool.RemoveAt(position);
    }

    private void SetPoolBytes(long bytes)
    {
        long chargedBytes = Math.Max(bytes, FreePoolBytes) - Math.Max(_poolBytes, FreePoolBytes);
        _poolBytes = bytes;
        if (chargedBytes != 0)
        {
            memory.AddWork(chargedBytes);
        }
    }

    private readonly record struct Charge(long Bytes, long UntilMs);
}
