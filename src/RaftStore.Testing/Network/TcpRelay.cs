using System.Net;
using System.Net.Sockets;

namespace RaftStore.Testing.Network;

/// <summary>
/// Forwards TCP connections on loopback over an <see cref="IRelayLink"/>. Like nginx, it accepts a connection first,
/// and closes it if the target refuses. It also accepts while the link is cut.
/// </summary>
internal sealed class TcpRelay : IDisposable
{
    private readonly CancellationTokenSource _disposed = new();
    private readonly Socket _listener = NewSocket();

    /// <param name="port">The port to listen on; 0 picks a free one.</param>
    /// <param name="targetPort">Where each connection goes.</param>
    /// <param name="link">What happens to the data on the way.</param>
    /// <param name="receiveBufferBytes">
    /// The size of the kernel's buffer; null for the default. A large one hides from the sender how slow a link is.
    /// </param>
    public TcpRelay(int port, int targetPort, IRelayLink link, int? receiveBufferBytes = null)
    {
        if (receiveBufferBytes is { } bytes)
        {
            _listener.ReceiveBufferSize = bytes;
        }

        _listener.Bind(new IPEndPoint(IPAddress.Loopback, port));
        _listener.Listen();
        Address = (IPEndPoint)_listener.LocalEndPoint!;
        _ = AcceptAsync(new IPEndPoint(IPAddress.Loopback, targetPort), link);
    }

    public IPEndPoint Address { get; }

    /// <summary>
    /// Connects to <paramref name="target"/> over a link. This method throws if the target refuses the connection. A
    /// relay that listens on a port could not pass on the refusal, because it accepts the client first.
    /// </summary>
    /// <param name="closed">Closes the connection.</param>
    public static async Task<Stream> ConnectAsync(
        EndPoint target,
        IRelayLink link,
        CancellationToken closed,
        CancellationToken cancellationToken
    )
    {
        Socket near = NewSocket();
        Socket far = new(SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await link.ConnectAsync(far, target, cancellationToken).ConfigureAwait(false);

            // The caller gets "near". A temporary listener gives it a peer, whose data is relayed to "far".
            using Socket pair = NewSocket();
            pair.Bind(new IPEndPoint(IPAddress.Loopback, 0));
            pair.Listen();
            await near.ConnectAsync(pair.LocalEndPoint!, cancellationToken).ConfigureAwait(false);
            _ = ForwardAsync(
                await pair.AcceptAsync(cancellationToken).ConfigureAwait(false),
                far,
                target: null,
                link,
                closed
            );
            return new NetworkStream(near, ownsSocket: true);
        }
        catch
        {
            near.Dispose();
            far.Dispose();
            throw;
        }
    }

    /// <summary>Refuses new connections from now on. The others stay open.</summary>
    public void StopListening() => _listener.Dispose();

    /// <summary>Closes all connections at once. New ones are refused.</summary>
    public void Dispose()
    {
        StopListening();
        _disposed.Cancel();
    }

    private static Socket NewSocket() =>
        new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };

    /// <summary>Copies both ways until either side closes, and then closes both sockets.</summary>
    /// <param name="target">The address that the <paramref name="server"/> socket connects to; null if the socket is
    /// already connected.</param>
    private static async Task ForwardAsync(
        Socket client,
        Socket server,
        EndPoint? target,
        IRelayLink link,
        CancellationToken closed
    )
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
                    await link.ConnectAsync(server, target, closed).ConfigureAwait(false);
                }

                await link.CarryAsync(client, server, ended.Token).ConfigureAwait(false);
            }
            catch (Exception exception) when (RelayLink.IsEnd(exception))
            {
                // Both sockets are about to be closed, so each peer will notice that the connection has ended.
            }

            await ended.CancelAsync().ConfigureAwait(false);
        }
    }

    private async Task AcceptAsync(IPEndPoint target, IRelayLink link)
    {
        while (!_listener.SafeHandle.IsClosed)
        {
            try
            {
                Socket client = await _listener.AcceptAsync().ConfigureAwait(false);
                _ = ForwardAsync(client, NewSocket(), target, link, _disposed.Token);
            }
            catch (Exception exception) when (RelayLink.IsEnd(exception))
            {
                // The relay stopped listening, or a client gave up before it was accepted.
                await Task.Delay(1).ConfigureAwait(false);
            }
        }
    }
}
