using System.Net;
using System.Net.Sockets;
using RaftStore.Cluster.Tls;

namespace RaftStore.Cluster.Transport;

/// <summary>Opens and accepts a node's connections to others: counts them, and encrypts them if the node has certificates.</summary>
internal sealed class PeerSockets(PeerMeter meter, TlsFiles? certificates = null)
{
    /// <summary>The connect timeout is divided among a name's addresses, but into at most this many parts.</summary>
    private const int MaxShares = 4;

    /// <summary>Counts connections and bytes.</summary>
    public PeerMeter Meter { get; } = meter;

    /// <summary>This node's certificates now; null for none.</summary>
    public TlsCredentials? Credentials => certificates?.Current;

    /// <summary>A node whose certificate has one of these names is accepted as a member, even if this node does not know it yet.</summary>
    public IReadOnlyList<string> TrustedNames { get; init; } = [];

    /// <summary>Connects, and proves who this node is if certificates are used.</summary>
    /// <param name="address">host:port.</param>
    /// <exception cref="SocketException">The name is unknown, or nobody responded in time at any of its addresses.</exception>
    /// <exception cref="HandshakeException">The other side has no certificate that this node trusts, or the other way round.</exception>
    /// <exception cref="FormatException">The address is malformed.</exception>
    public PeerSocket Connect(string address, int timeoutMs)
    {
        PeerSocket socket = ConnectToAny(PeerAddress.Parse(address).Resolve(), timeoutMs);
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

    /// <summary>Tries a name's addresses in random order. So a dead or wrong address cannot hide the right one forever.</summary>
    private PeerSocket ConnectToAny(IPEndPoint[] targets, int timeoutMs)
    {
        Random.Shared.Shuffle(targets);
        List<string> failures = [];
        foreach (IPEndPoint target in targets)
        {
            try
            {
                return PeerSocket.Connect(target, timeoutMs / Math.Min(targets.Length, MaxShares), Meter);
            }
            catch (SocketException e)
            {
                failures.Add($"{target}: {new SocketException((int)e.SocketErrorCode).Message}");
            }
        }

        throw new SocketException((int)SocketError.HostUnreachable, string.Join("; ", failures.Order(StringComparer.Ordinal)));
    }
}

/// <summary>What all peer connections of a node share.</summary>
internal sealed record PeerNetwork(PeerLimits Limits, PeerSockets Sockets, ILogger Log);
