using System.Net.Security;
using System.Net.Sockets;

namespace RaftStore.Kvctl.Bench;

/// <summary>Opens a connection for each client: to its own endpoint if possible, else to the next.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class Dialer(IReadOnlyList<Uri> endpoints, SslClientAuthenticationOptions? tls = null)
{
    /// <summary>Longer than a busy node takes to accept, and shorter than the system's two minutes for an address that drops packets.</summary>
    private static readonly TimeSpan MaxConnectTime = TimeSpan.FromSeconds(2);

    /// <summary>The endpoint of a client. Its requests name that host.</summary>
    public Uri EndpointOf(int client) => endpoints[client % endpoints.Count];

    /// <summary>Opens a connection for a client; null if no endpoint accepts one.</summary>
    public Socket? Dial(int client)
    {
        for (int i = 0; i < endpoints.Count; i++)
        {
            if (TryConnect(EndpointOf(client + i)) is { } socket)
            {
                return socket;
            }
        }

        return null;
    }

    /// <summary>The options for TLS with a client's endpoint.</summary>
    public SslClientAuthenticationOptions TlsOf(int client) => new()
    {
        TargetHost = EndpointOf(client).IdnHost,
        CertificateChainPolicy = tls?.CertificateChainPolicy,
        ClientCertificateContext = tls?.ClientCertificateContext,
    };

    /// <summary>The endpoints that accept a connection now.</summary>
    public static List<Uri> Reachable(IEnumerable<Uri> endpoints)
    {
        var reachable = new List<Uri>();
        foreach (Uri endpoint in endpoints)
        {
            using Socket? socket = TryConnect(endpoint);
            if (socket is not null)
            {
                reachable.Add(endpoint);
            }
        }

        return reachable;
    }

    private static Socket? TryConnect(Uri endpoint)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            // An asynchronous connect could be cancelled, but the socket would stay non-blocking.
            using var limit = new Timer(_ => socket.Dispose(), null, MaxConnectTime, Timeout.InfiniteTimeSpan);
            socket.Connect(endpoint.IdnHost, endpoint.Port);
            return socket;
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            socket.Dispose();
            return null;
        }
    }
}
