using System.Net;
using System.Net.Sockets;

namespace RaftStore.Cluster.Transport;

/// <summary>Listens on the peer port. Each connection runs on its own thread, starting with the handshake.</summary>
/// <remarks>
/// <see cref="PeerLimits.MaxHandshakes"/> limits the number of concurrent handshakes. After the handshake,
/// <see cref="PeerAcceptor"/> keeps one connection for each member and channel.
/// </remarks>
internal sealed class PeerListener : IDisposable
{
    /// <summary>Connections that the kernel queues until they are accepted.</summary>
    private const int Backlog = 64;

    /// <summary>
    /// How long to wait after a failed accept (for example for lack of file descriptors), in milliseconds.
    /// </summary>
    private const int RetryMs = 100;

    private readonly Lock _gate = new();
    private readonly ManualResetEvent _stopped = new(initialState: false);
    private readonly HashSet<PeerSocket> _accepted = [];

    /// <summary>
    /// The connections in <see cref="_accepted"/> that are still in their handshake, the oldest first.
    /// </summary>
    private readonly List<PeerSocket> _handshaking = [];
    private readonly Socket _socket;
    private readonly IPEndPoint _bound;
    private readonly PeerAcceptor _acceptor;
    private readonly PeerLimits _limits;
    private readonly PeerSockets _sockets;
    private readonly ILogger _log;
    private readonly Supervisor _supervisor;

    /// <summary>Binds the port. No connection is accepted until <see cref="Start"/> is called.</summary>
    /// <param name="address">The address, as host:port.</param>
    /// <param name="acceptor">Serves the connections.</param>
    /// <param name="sockets">Encrypts connections.</param>
    /// <exception cref="IOException">The address cannot be bound.</exception>
    public PeerListener(
        string address,
        PeerAcceptor acceptor,
        PeerLimits limits,
        PeerSockets sockets,
        Supervisor supervisor,
        ILogger log
    )
    {
        _acceptor = acceptor;
        _limits = limits;
        _sockets = sockets;
        _log = log;
        _supervisor = supervisor;
        _socket = Bind(address);
        _bound = (IPEndPoint)_socket.LocalEndPoint!;
    }

    /// <summary>The bound port. If port 0 was requested, this is the port that the system chose.</summary>
    public int Port => _bound.Port;

    /// <summary>The bound address, as host:port.</summary>
    public string Address => _bound.ToString();

    /// <summary>Starts accepting connections, unless a fatal error has closed the port already.</summary>
    public void Start()
    {
        PeerLog.Listening(_log, Address);
        _supervisor.StartThread(Job.PeerListener, "peer listener", Accept, stackBytes: PeerLimits.StackBytes);
    }

    /// <summary>Closes the port and every connection accepted on it.</summary>
    public void Dispose()
    {
        _stopped.Set();
        _socket.Dispose();
        lock (_gate)
        {
            foreach (PeerSocket socket in _accepted)
            {
                socket.Dispose();
            }
        }
    }

    private bool IsStopped => _stopped.WaitOne(0);

    private static Socket Bind(string address)
    {
        Socket? socket = null;
        try
        {
            IPEndPoint endPoint = PeerAddress.Parse(address).Resolve()[0];
            socket = new Socket(endPoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            if (endPoint.Address.Equals(IPAddress.IPv6Any))
            {
                socket.DualMode = true;
            }

            socket.Bind(endPoint);
            socket.Listen(Backlog);
            return socket;
        }
        catch (Exception e) when (e is SocketException or FormatException)
        {
            socket?.Dispose();
            string remedy = e is SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse }
                ? "Stop the program that uses it, or choose another address with --peer-listen."
                : "Choose an address of this machine with --peer-listen.";
            throw new IOException($"Cannot listen for peers on {address}: {e.Message}. {remedy}", e);
        }
    }

    private void Accept()
    {
        while (!IsStopped)
        {
            try
            {
                StartServing(_socket.Accept());
            }
            catch (ObjectDisposedException) when (IsStopped)
            {
                return;
            }
            catch (SocketException e)
            {
                if (IsStopped)
                {
                    return;
                }

                PeerLog.AcceptFailed(_log, e.Message);
                _stopped.WaitOne(RetryMs);
            }
        }
    }

    private void StartServing(Socket accepted)
    {
        PeerSocket socket = new(accepted, _sockets.Meter);
        PeerSocket? oldest = null;
        lock (_gate)
        {
            if (_handshaking.Count == PeerLimits.MaxHandshakes)
            {
                oldest = _handshaking[0];
                _handshaking.RemoveAt(0);
            }

            _accepted.Add(socket);
            _handshaking.Add(socket);
        }

        if (oldest is not null)
        {
            oldest.Dispose();
            _acceptor.NoteRefusal(
                oldest.Remote,
                $"it was the oldest of {PeerLimits.MaxHandshakes} connections with an unfinished handshake"
            );
        }

        try
        {
            _supervisor.StartThread(
                Job.PeerReceiver,
                $"from {socket.Remote}",
                () => Serve(socket),
                _ => Close(socket),
                PeerLimits.StackBytes
            );
        }
        catch (OutOfMemoryException e)
        {
            // The process may not start more threads. The peer will connect again.
            PeerLog.AcceptFailed(_log, e.Message);
            Close(socket);
        }
    }

    private void Serve(PeerSocket socket)
    {
        try
        {
            if (!IsStopped)
            {
                long deadlineMs = Environment.TickCount64 + _limits.AcceptTimeoutMs;
                _sockets.Encrypt(socket, isServer: true, _limits.AcceptTimeoutMs);
                _acceptor.Serve(socket, (int)(deadlineMs - Environment.TickCount64), () => EndHandshake(socket));
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // One of the two sides has closed the connection.
        }
        catch (HandshakeException e)
        {
            _acceptor.NoteRefusal(socket.Remote, e.Message);
        }
        catch (OutOfMemoryException e)
        {
            // There is not enough memory for a received frame, so stop the node. Merely closing the connection would
            // not help: the peer would reconnect and resend the same committed data forever.
            _supervisor.Report(Job.EventLoop, e);
        }

        Close(socket);
    }

    private void Close(PeerSocket socket)
    {
        socket.Dispose();
        lock (_gate)
        {
            _handshaking.Remove(socket);
            _accepted.Remove(socket);
        }
    }

    private void EndHandshake(PeerSocket socket)
    {
        lock (_gate)
        {
            _handshaking.Remove(socket);
        }
    }
}
