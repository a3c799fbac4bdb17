using System.Net.Sockets;
using RaftStore.Node;
using RaftStore.Node.Messages;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// One channel to one peer. A dedicated thread connects, performs the handshake, sends queued frames, and reconnects
/// when the connection is lost. <see cref="Send"/> never blocks.
/// </summary>
/// <remarks>
/// <para>
/// The thread repeats three steps: connect, send until the connection is lost, and wait for a backoff. Frames are
/// dropped while there is no connection, and so is the queue of a lost one. Other threads never connect or reconnect:
/// they set a flag, and wake the thread.
/// </para>
/// <para>
/// If the channel's thread is idle and the queue is short, the caller's thread sends it directly, which saves a thread
/// wake-up. The channel's thread sends longer queues in batches, and any bytes that the kernel does not accept at once.
/// On two cores, a 300-byte round trip over loopback takes 18–23 µs of CPU time with direct sends.
/// Leaving every frame to the thread raises the CPU time to 38–43 µs.
/// </para>
/// </remarks>
/// <param name="peer">The member to reach.</param>
/// <param name="findAddresses">
/// Addresses to try, the most likely first; at least one. Called before every attempt.
/// </param>
/// <param name="statusOf">Returns a suffix for log messages that marks a peer as a non-member.</param>
/// <param name="setting">The options shared by all channels of the node.</param>
internal sealed class OutgoingConnection(
    PeerIdentity self,
    Member peer,
    PeerChannel channel,
    Func<IReadOnlyList<string>> findAddresses,
    Func<NodeId, string> statusOf,
    OutgoingConnectionOptions setting
) : IDisposable
{
    private readonly Lock _gate = new();
    private readonly AutoResetEvent _wake = new(initialState: false);
    private readonly SendQueue _queue = new(PeerLimits.MaxQueueBytes(channel));

    // The buffers of the next send: one list for direct sends, and one for the channel's thread.
    private readonly List<ArraySegment<byte>> _directPieces = new(PeerSocket.MaxGather);
    private readonly List<ArraySegment<byte>> _threadPieces = new(PeerSocket.MaxGather);

    private readonly PeerDialer _dialer = new(self, peer, channel, statusOf, setting);
    private readonly PeerLimits _limits = setting.Limits;
    private readonly PeerCounterCollector _meter = setting.Sockets.Meter;
    private Thread? _thread;

    // Guarded by _gate. The socket is set after the handshake, and cleared when the connection closes.
    private PeerSocket? _socket;
    private bool _isThreadSending; // true while only the channel's thread may send
    private bool _isBroken; // the connection has failed, and the thread has to replace it
    private bool _isStopped;
    private bool _isProbeRequested; // the thread has to check its socket, or to shorten its backoff

    /// <summary>
    /// The IP address and port at which the peer last accepted this channel; null if it never has. Any thread may read
    /// this property.
    /// </summary>
    public string? LastAddress
    {
        get => Volatile.Read(ref field);
        private set => Volatile.Write(ref field, value);
    }

    /// <summary>True from the handshake until the connection is found to be lost.</summary>
    public bool IsConnected
    {
        get
        {
            lock (_gate)
            {
                return _socket is not null && !_isBroken;
            }
        }
    }

    /// <summary>Begins to connect.</summary>
    public void Start() =>
        _thread = setting.Supervisor.StartThread(
            Job.PeerSender,
            $"to {peer.Name} {channel}",
            Run,
            _ => CloseAndReport("an unexpected error"),
            PeerLimits.StackBytes
        );

    /// <summary>Sends or queues a frame. Never blocks.</summary>
    /// <returns>False if the frame was dropped.</returns>
    public bool Send(PeerFrame frame)
    {
        if (!Enqueue(frame))
        {
            return false;
        }

        Flush();
        return true;
    }

    /// <summary>Queues a frame, which may stay in the queue until <see cref="Flush"/>. Never blocks.</summary>
    /// <returns>False if the frame was dropped.</returns>
    public bool Enqueue(PeerFrame frame)
    {
        lock (_gate)
        {
            if (_socket is null || _isBroken || !_queue.TryAdd(frame))
            {
                _meter.CountFramesDropped(1);
                return false;
            }

            return true;
        }
    }

    /// <summary>Sends the queued frames, or has the channel's thread send them. Never blocks.</summary>
    public void Flush()
    {
        lock (_gate)
        {
            // If the channel's thread is sending already, it goes on until the queue is empty.
            if (_socket is null || _isBroken || _isThreadSending || _queue.Count == 0)
            {
                return;
            }

            if (_queue.Bytes <= _limits.MaxDirectBytes)
            {
                _queue.Gather(_directPieces);
                int sent = _socket.TrySend(_directPieces, out bool broke);
                _isBroken = broke;
                _queue.Advance(sent);
                if (_queue.Count == 0 && !_isBroken)
                {
                    return;
                }
            }

            // The rest is up to the channel's thread.
            _isThreadSending = true;
        }

        _wake.Set();
    }

    /// <summary>
    /// Reconnects without waiting for the backoff, because the peer is known to be alive. Also checks whether the
    /// current connection is stale, as it is after the peer restarts.
    /// </summary>
    public void Probe()
    {
        lock (_gate)
        {
            _isProbeRequested = true;
        }

        _wake.Set();
    }

    /// <summary>Ends the current connection as if it had failed.</summary>
    public void Break()
    {
        lock (_gate)
        {
            _isBroken = true;
        }

        _wake.Set();
    }

    /// <summary>Ends the connection and the thread.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isStopped = true;
            _socket?.Dispose();
        }

        _wake.Set();
    }

    /// <summary>Waits until the thread has ended after <see cref="Dispose"/>.</summary>
    public void Join(TimeSpan limit)
    {
        if (_thread is { IsAlive: true } && _thread.Join(limit))
        {
            _wake.Dispose();
        }
    }

    private bool IsStopped
    {
        get
        {
            lock (_gate)
            {
                return _isStopped;
            }
        }
    }

    private void Run()
    {
        Backoff delay = new(_limits.RedialMinMs, _limits.RedialMaxMs, Random.Shared.NextDouble);
        int failures = 0;
        while (!IsStopped)
        {
            IReadOnlyList<string> addresses = findAddresses();

            // Only a failed attempt moves on to the next address. After a lost connection, the same one is tried first.
            string address = addresses[failures % addresses.Count];
            if (TryConnect(address) is not { } socket)
            {
                failures++;
                WaitToRedial(delay.Next());
                continue;
            }

            PeerLog.Connected(setting.Log, peer.Name, peer.Id, statusOf(peer.Id), channel, socket.Remote);
            setting.Events.Connected(peer.Id, channel);
            long connectedMs = Environment.TickCount64;
            string why = SendUntilLost(socket, address);

            // Always reset the control channel's backoff. If the backoff kept growing, a few broken connections could
            // delay heartbeats long enough to trigger an election. The other channels reset theirs only after a
            // connection that has lasted.
            if (channel == PeerChannel.Control || Environment.TickCount64 - connectedMs > _limits.RedialMaxMs)
            {
                delay.Reset();
            }

            CloseAndReport(why);
            WaitToRedial(delay.Next());
        }
    }

    private PeerSocket? TryConnect(string address)
    {
        PeerSocket? socket = _dialer.TryDial(address);
        lock (_gate)
        {
            if (socket is null || _isStopped)
            {
                socket?.Dispose();
                return null;
            }

            _socket = socket;
            LastAddress = socket.Target!.ToString();
            _isBroken = false;
            _isProbeRequested = false;
            _isThreadSending = false;
            return socket;
        }
    }

    /// <summary>Sends until the connection ends.</summary>
    /// <returns>Why the connection ended.</returns>
    private string SendUntilLost(PeerSocket socket, string address)
    {
        while (true)
        {
            bool isKeepAliveDue = !_wake.WaitOne(_limits.KeepAliveMs);
            lock (_gate)
            {
                bool mustCheckSocket = _isProbeRequested || isKeepAliveDue;
                _isProbeRequested = false;
                if (_isStopped)
                {
                    return "this node is stopping";
                }

                if (_isBroken || (mustCheckSocket && socket.IsOverForSender()))
                {
                    return "the other side closed it";
                }

                if (isKeepAliveDue && _queue.Count == 0)
                {
                    _queue.TryAdd(new PeerFrame(FrameSplitter.KeepAlive, []));
                }

                _isThreadSending = _queue.Count > 0;
                _queue.Gather(_threadPieces);
            }

            if (_threadPieces.Count > 0 && Drain(socket) is { } why)
            {
                return why;
            }

            if (!_dialer.HasNewCertificates(address))
            {
                continue;
            }

            if (ReconnectWithNewCertificates(ref socket, address) is { } failure)
            {
                return failure;
            }
        }
    }

    /// <summary>
    /// Reconnects with the new certificates, so that the old CA can be removed. No frame is lost. New frames wait in
    /// the queue until the peer has read all data from the old connection.
    /// </summary>
    /// <returns>Why the connection ended, or null.</returns>
    private string? ReconnectWithNewCertificates(ref PeerSocket socket, string address)
    {
        lock (_gate)
        {
            _isThreadSending = true;

            // Drain needs something to send.
            _queue.TryAdd(new PeerFrame(FrameSplitter.KeepAlive, []));
            _queue.Gather(_threadPieces);
        }

        if (
            Drain(socket, staysSending: true) is not null
            || !socket.TryFinish(_limits.StallTimeoutMs)
            || TryConnect(address) is not { } next
        )
        {
            return "it could not be opened again with the new certificates";
        }

        socket.Dispose();
        socket = next;

        // Send the frames that were queued meanwhile.
        _wake.Set();
        return null;
    }

    /// <summary>
    /// Sends until the queue is empty. The caller has gathered the first pieces, and has set
    /// <see cref="_isThreadSending"/>, so that no other thread sends meanwhile.
    /// </summary>
    /// <param name="staysSending">
    /// True to leave <see cref="_isThreadSending"/> set, so that other threads still do not send afterwards.
    /// </param>
    /// <returns>Why the connection ended, or null.</returns>
    private string? Drain(PeerSocket socket, bool staysSending = false)
    {
        while (true)
        {
            int sent = socket.TrySend(_threadPieces, out bool broke);
            if (broke)
            {
                return "sending failed";
            }

            try
            {
                if (sent == 0 && !socket.WaitWritable(_limits.StallTimeoutMs))
                {
                    return $"the other side read nothing for {_limits.StallTimeoutMs} ms";
                }
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                return "sending failed";
            }

            lock (_gate)
            {
                _queue.Advance(sent);
                if (_isStopped)
                {
                    return "this node is stopping";
                }

                if (_queue.Count == 0)
                {
                    _isThreadSending = staysSending;
                    return null;
                }

                _queue.Gather(_threadPieces);
            }
        }
    }

    /// <summary>Closes the current connection, drops the queued frames, and reports the loss.</summary>
    private void CloseAndReport(string why)
    {
        PeerSocket? socket;
        int dropped;
        bool isStopped;
        lock (_gate)
        {
            socket = _socket;
            _socket = null;
            dropped = _queue.Clear();
            isStopped = _isStopped;
        }

        if (socket is null)
        {
            return;
        }

        // Only now is it certain that no other thread is sending on the socket.
        socket.Dispose();
        _meter.CountFramesDropped(dropped);
        if (!isStopped)
        {
            setting.Events.Lost(peer.Id, channel);
            PeerLog.Lost(setting.Log, peer.Name, peer.Id, statusOf(peer.Id), channel, why, dropped);
        }
    }

    /// <summary>
    /// Waits for the reconnect backoff. If the peer is known to be alive, the wait ends early, but never before the
    /// minimum backoff. Without a minimum wait, two nodes that keep closing each other's connections would reconnect in
    /// a tight loop.
    /// </summary>
    private void WaitToRedial(int delayMs)
    {
        long startMs = Environment.TickCount64;
        while (true)
        {
            int waitedMs = (int)(Environment.TickCount64 - startMs);
            lock (_gate)
            {
                bool mayDial = waitedMs >= delayMs || (_isProbeRequested && waitedMs >= _limits.RedialMinMs);
                if (mayDial || _isStopped)
                {
                    _isProbeRequested = false;
                    return;
                }
            }

            // Wake up at the minimum backoff too, in case a probe was requested before it.
            int untilMs = waitedMs < _limits.RedialMinMs ? Math.Min(_limits.RedialMinMs, delayMs) : delayMs;
            _wake.WaitOne(untilMs - waitedMs);
        }
    }
}

/// <summary>The options shared by all outgoing connections of a node.</summary>
/// <param name="Admit">See <see cref="PeerTransport.Admit"/>.</param>
/// <param name="Accepted">Called with a peer's handshake response once the peer has accepted a connection.</param>
internal sealed record OutgoingConnectionOptions(
    PeerLimits Limits,
    PeerSockets Sockets,
    PeerCallbacks Events,
    Action<NodeId, PeerProcess, string> Admit,
    Action<NodeId, HandshakeResponse> Accepted,
    Supervisor Supervisor,
    ILogger Log
);
