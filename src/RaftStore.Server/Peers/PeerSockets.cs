using System.Net;
using System.Net.Sockets;
using RaftStore.Node.Handshakes;
using RaftStore.Server.Security;

namespace RaftStore.Server.Peers;

/// <summary>Opens and accepts a node's connections to others: counts them, and encrypts them if the node has certificates.</summary>
internal sealed class PeerSockets(PeerMeter meter, TlsFiles? certificates = null)
{
    /// <summary>Counts connections and bytes.</summary>
    public PeerMeter Meter { get; } = meter;

    /// <summary>This node's certificates now; null for none.</summary>
    public TlsCredentials? Credentials => certificates?.Current;

    /// <summary>Certificates with one of these names are accepted as those of members that this node does not know yet.</summary>
    public IReadOnlyList<string> TrustedNames { get; init; } = [];

    /// <summary>Connects, and proves who this node is if certificates are used.</summary>
    /// <exception cref="SocketException">Nobody answered in time.</exception>
    /// <exception cref="HandshakeException">The other side has no certificate that this node trusts, or the other way round.</exception>
    public PeerSocket Connect(IPEndPoint target, int timeoutMs)
    {
        PeerSocket socket = PeerSocket.Connect(target, timeoutMs, Meter);
        try
        {
            Encrypt(socket, isServer: false, timeoutMs);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Encrypts a connection; it blocks. Without certificates it does nothing.</summary>
    /// <inheritdoc cref="Connect"/>
    public void Encrypt(PeerSocket socket, bool isServer, int timeoutMs)
    {
        if (certificates is not null)
        {
            socket.Encrypt(certificates, isServer, timeoutMs);
        }
    }
}
