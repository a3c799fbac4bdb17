using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace RaftStore.Server.Connections;

/// <summary>
/// Makes the kernel close a connection whose client is gone or stops reading. Kestrel's minimum data rate is not
/// enough, because it is averaged from the start of the connection. If only the average rate were enforced, a client
/// could read two megabytes quickly and then stall for half an hour.
/// </summary>
internal static class ClientSocketOptions
{
    /// <summary>
    /// How many connections may wait to be accepted; Linux lowers this to <c>net.core.somaxconn</c>. Beyond Kestrel's
    /// default of 512, the clients that return after a restart would lose their first packet, and wait a second or more
    /// to resend it.
    /// </summary>
    public const int Backlog = ushort.MaxValue;

    /// <summary>
    /// How long a client may stop reading while data is pending. The server can tell that a client is reading only when
    /// the client's TCP receive window reopens. In a test with a client that read 10 kB/s over loopback, the receive
    /// window reopened every 13.2 s. Over a real network, the receive window reopens more often, because packets are
    /// smaller.
    /// </summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(20);

    /// <summary>
    /// How much unsent data the kernel may buffer. The kernel's default is 4 MiB per connection. The send buffer is
    /// kept small, so that a slow client is not mistaken for a stalled client. With a 128 KiB send buffer, a slow
    /// client appeared to be stalled for 22.8 s at a time.
    /// </summary>
    private const int MaxUnsentBytes = 32 << 10;

    /// <summary>
    /// TCP keep-alive probes a silent client after this many seconds. Linux closes the connection once
    /// <see cref="StallTimeout"/> has passed without a reply, whatever the number of probes. So the probes must start
    /// well before that, or one lost packet would close a healthy connection.
    /// </summary>
    private const int KeepAliveIdleSeconds = 10;

    private const int KeepAliveIntervalSeconds = 2;

    // Linux constants, from netinet/tcp.h. Accepted connections inherit these options from the listening socket.
    private const int ProtocolTcp = 6;
    private const int TcpInfo = 11;
    private const int TcpUserTimeout = 18;
    private const int TcpNotSentLowWater = 25;
    private const byte TcpEstablished = 1;

    /// <summary>Creates the listening socket for clients.</summary>
    public static Socket Listen(EndPoint endpoint)
    {
        Socket socket = SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
        SetStallTimeout(socket, StallTimeout);
        Set(socket, TcpNotSentLowWater, MaxUnsentBytes);
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, KeepAliveIdleSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, KeepAliveIntervalSeconds);
        return socket;
    }

    /// <summary>Sets how long this request's client may stop reading.</summary>
    public static void SetStallTimeout(HttpContext context, TimeSpan timeout)
    {
        if (context.Features.Get<IConnectionSocketFeature>() is not { } connection)
        {
            return;
        }

        try
        {
            SetStallTimeout(connection.Socket, timeout);
        }
        catch (ObjectDisposedException)
        {
            // The client has gone already, which the request notices when it writes.
        }
    }

    /// <summary>Sets how long a client may stop reading.</summary>
    public static void SetStallTimeout(Socket socket, TimeSpan timeout) =>
        Set(socket, TcpUserTimeout, (int)timeout.TotalMilliseconds);

    /// <summary>
    /// True if the kernel knows that the client has closed the connection or is gone, even if its bytes are still
    /// unread. Only on Linux.
    /// </summary>
    public static bool HasClientLeft(Socket socket)
    {
        // The state is the first byte of the structure.
        Span<byte> state = stackalloc byte[1];
        try
        {
            return OperatingSystem.IsLinux()
                && socket.GetRawSocketOption(ProtocolTcp, TcpInfo, state) == 1
                && state[0] != TcpEstablished;
        }
        catch (ObjectDisposedException)
        {
            return true;
        }
    }

    private static void Set(Socket socket, int option, int value)
    {
        if (OperatingSystem.IsLinux())
        {
            socket.SetRawSocketOption(ProtocolTcp, option, BitConverter.GetBytes(value));
        }
    }
}
