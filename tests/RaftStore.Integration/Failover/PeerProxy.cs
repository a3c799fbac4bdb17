using System.Net;
using System.Net.Sockets;

namespace RaftStore.Integration.Failover;

/// <summary>A TCP proxy in front of a node's peer port. Like nginx, it accepts a connection first, and closes it if the node refuses.</summary>
internal sealed class PeerProxy : IDisposable
{
    private readonly Lock _gate = new();
    private readonly List<(Socket Caller, Socket Node)> _connections = [];
    private readonly int _port = Ports.Next();
    private readonly int _nodePort;
    private TcpListener? _listener;

    /// <summary>Starts the proxy, and makes the node advertise it.</summary>
    public PeerProxy(TestNode node)
    {
        _nodePort = node.PeerPort;
        node.PeerAdvertise = $"127.0.0.1:{_port}";
        Start();
    }

    public void Start()
    {
        TcpListener listener = new(IPAddress.Loopback, _port);
        listener.Start();
        lock (_gate)
        {
            _listener = listener;
        }

        _ = AcceptAsync(listener);
    }

    /// <summary>Closes the port. The connections stay open until <see cref="Dispose"/>.</summary>
    public void StopListening()
    {
        lock (_gate)
        {
            _listener?.Dispose();
            _listener = null;
        }
    }

    /// <summary>Resets one connection in both directions.</summary>
    public void ResetAny(Random random)
    {
        lock (_gate)
        {
            if (_connections.Count > 0)
            {
                Reset(_connections[random.Next(_connections.Count)]);
            }
        }
    }

    /// <summary>Ends the proxy as a kill would. <see cref="Start"/> restarts it.</summary>
    public void Dispose()
    {
        StopListening();
        lock (_gate)
        {
            _connections.ToList().ForEach(Reset);
        }
    }

    private void Reset((Socket Caller, Socket Node) connection)
    {
        lock (_gate)
        {
            _connections.Remove(connection);
            connection.Caller.Close(timeout: 0);
            connection.Node.Close(timeout: 0);
        }
    }

    private async Task AcceptAsync(TcpListener listener)
    {
        try
        {
            while (true)
            {
                _ = RelayAsync(await listener.AcceptSocketAsync());
            }
        }
        catch (Exception e) when (e is SocketException or InvalidOperationException)
        {
            // The proxy was stopped.
        }
    }

    private async Task RelayAsync(Socket caller)
    {
        Socket node = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            caller.NoDelay = true;
            lock (_gate)
            {
                ObjectDisposedException.ThrowIf(_listener is null, this);
                _connections.Add((caller, node));
            }

            await node.ConnectAsync(IPAddress.Loopback, _nodePort);
            using NetworkStream front = new(caller), back = new(node);
            await Task.WhenAny(front.CopyToAsync(back), back.CopyToAsync(front));
        }
        catch (Exception e) when (e is SocketException or IOException or ObjectDisposedException)
        {
            // The node is down, or the connection was reset.
        }
        finally
        {
            lock (_gate)
            {
                _connections.Remove((caller, node));
                caller.Dispose();
                node.Dispose();
            }
        }
    }
}
