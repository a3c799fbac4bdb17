using System.Net;
using System.Net.Sockets;

namespace RaftStore.Testing.Network;

/// <summary>Forwards TCP connections. While the gate is closed, the relay still accepts connections, but holds back all data and any close of a connection.
/// When the gate opens, the delayed traffic arrives in order.</summary>
internal sealed class TcpRelay : IDisposable
{
    private const int BufferBytes = 16 << 10;

    private readonly Socket _listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly CancellationTokenSource _disposed = new();
    private readonly TrafficGate _trafficGate;

    /// <summary>Listens on <paramref name="address"/>, and forwards each connection to <paramref name="target"/>.</summary>
    public TcpRelay(IPEndPoint address, IPEndPoint target, TrafficGate gate)
    {
        _trafficGate = gate;
        _listener.Bind(address);
        _listener.Listen();
        _ = AcceptAsync(target);
    }

    /// <summary>Closes all connections at once. New ones are refused.</summary>
    public void Dispose()
    {
        _disposed.Cancel();
        _listener.Dispose();
    }

    /// <summary>Connects to <paramref name="target"/> through a gate. This method throws if the target refuses the connection. A relay that listens on a port
    /// could not pass on the refusal, because it accepts the client first.</summary>
    /// <param name="closed">Closes the connection.</param>
    public static async Task<Stream> ConnectAsync(EndPoint target, TrafficGate gate, CancellationToken closed, CancellationToken cancellationToken)
    {
        Socket near = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        Socket far = new(SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await gate.WaitUntilOpenAsync(cancellationToken).ConfigureAwait(false);
            await far.ConnectAsync(target, cancellationToken).ConfigureAwait(false);
            using Socket pair = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            pair.Bind(new IPEndPoint(IPAddress.Loopback, 0));
            pair.Listen();
            await near.ConnectAsync(pair.LocalEndPoint!, cancellationToken).ConfigureAwait(false);
            _ = ForwardAsync(await pair.AcceptAsync(cancellationToken).ConfigureAwait(false), far, null, gate, closed);
            return new NetworkStream(near, ownsSocket: true);
        }
        catch
        {
            near.Dispose();
            far.Dispose();
            throw;
        }
    }

    /// <summary>Copies both ways until either side closes, and then closes both sockets.</summary>
    /// <param name="target">The address that the <paramref name="server"/> socket connects to; null if the socket is already connected.</param>
    private static async Task ForwardAsync(Socket client, Socket server, EndPoint? target, TrafficGate gate, CancellationToken closed)
    {
        using (client)
        using (server)
        using (CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(closed))
        using (closed.Register(client.Dispose))
        {
            try
            {
                client.NoDelay = server.NoDelay = true;
                if (target is not null)
                {
                    await gate.WaitUntilOpenAsync(closed).ConfigureAwait(false);
                    await server.ConnectAsync(target, closed).ConfigureAwait(false);
                }

                await Task.WhenAny(CopyAsync(client, server, gate, ended.Token), CopyAsync(server, client, gate, ended.Token)).ConfigureAwait(false);
                await gate.WaitUntilOpenAsync(closed).ConfigureAwait(false);
            }
            catch (Exception exception) when (IsEnd(exception))
            {
                // Both sockets are about to be closed, so each peer will notice that the connection has ended.
            }

            await ended.CancelAsync().ConfigureAwait(false);
        }
    }

    private static async Task CopyAsync(Socket from, Socket to, TrafficGate gate, CancellationToken cancellationToken)
    {
        byte[] buffer = new byte[BufferBytes];
        try
        {
            while (await from.ReceiveAsync(buffer, cancellationToken).ConfigureAwait(false) is > 0 and var count)
            {
                await gate.WaitUntilOpenAsync(cancellationToken).ConfigureAwait(false);
                await to.SendAsync(buffer.AsMemory(0, count), cancellationToken).ConfigureAwait(false);
            }
        }
        catch (Exception exception) when (IsEnd(exception))
        {
            // The caller closes both sockets.
        }
    }

    private static bool IsEnd(Exception exception) => exception is SocketException or OperationCanceledException or ObjectDisposedException;

    private async Task AcceptAsync(IPEndPoint target)
    {
        while (!_disposed.IsCancellationRequested)
        {
            try
            {
                Socket client = await _listener.AcceptAsync(_disposed.Token).ConfigureAwait(false);
                _ = ForwardAsync(client, new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp), target, _trafficGate, _disposed.Token);
            }
            catch (Exception exception) when (IsEnd(exception))
            {
                // The relay was disposed, or a client gave up before it was accepted.
                await Task.Delay(1, _disposed.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }
}
