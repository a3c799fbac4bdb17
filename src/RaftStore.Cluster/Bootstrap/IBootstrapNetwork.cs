using System.Net;
using System.Net.Sockets;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>The network, as a node uses it to find, form or join a cluster. No method blocks.</summary>
internal interface IBootstrapNetwork
{
    /// <summary>Returns the peer addresses that DNS lists, as host:port.</summary>
    /// <exception cref="SocketException">The name has no address, or no server responded.</exception>
    Task<string[]> ResolveAsync(DiscoveryTarget target);

    /// <summary>
    /// Asks the node at an address for its identity. The timeout applies separately to connecting and to waiting for
    /// the response.
    /// </summary>
    Task<PeerProbeResult> ProbeAsync(PeerIdentity asker, string address, int timeoutMs);

    /// <summary>Asks the node at a client URL for its name and its cluster. This needs no permission.</summary>
    /// <returns>Null if no member of any cluster responds in time.</returns>
    Task<ProbedNode?> IdentifyAsync(string url, int timeoutMs);

    /// <summary>Connects to the peer port of an initial member.</summary>
    /// <exception cref="SocketException">The address is unreachable.</exception>
    /// <exception cref="HandshakeException">The certificate is not trusted, or belongs to another node.</exception>
    /// <exception cref="FormatException">The address is malformed.</exception>
    Task<IBootstrapConnection> ConnectAsync(Member other, string address, int timeoutMs);

    /// <summary>Posts JSON to a member's HTTP API.</summary>
    /// <exception cref="HttpRequestException">The member did not respond.</exception>
    /// <exception cref="OperationCanceledException">The request was cancelled, or timed out.</exception>
    Task<(HttpStatusCode Status, string Body)> PostAsync(
        string url,
        byte[] json,
        int timeoutMs,
        CancellationToken cancellationToken
    );
}

/// <summary>
/// A connection to a peer port, with one response for each request. Disposing of it ends a pending request.
/// </summary>
internal interface IBootstrapConnection : IDisposable
{
    /// <summary>
    /// Sends a message and returns the response; null if the other side closed the connection instead.
    /// </summary>
    /// <exception cref="SocketException">The connection broke.</exception>
    /// <exception cref="HandshakeException">The response is malformed, too long or late.</exception>
    Task<byte[]?> AskAsync(byte[] message, int maxResponseBytes, int timeoutMs);
}
