using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using RaftStore.Cluster.Tls;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// Opens, accepts and counts a node's peer connections. The connections use TLS if the node has certificates.
/// </summary>
internal sealed class PeerSockets(PeerCounterCollector meter, TlsFiles? certificates = null)
{
    /// <summary>
    /// The IP addresses of a host share the connect timeout equally, but it is split into at most this many parts.
    /// </summary>
    private const int MaxShares = 4;

    /// <summary>Counts connections and bytes.</summary>
    public PeerCounterCollector Meter { get; } = meter;

    /// <summary>This node's current certificates; null for none.</summary>
    public TlsCredentials? Credentials => certificates?.Current;

    /// <inheritdoc cref="TlsFiles.Revocations"/>
    public RevocationFile? Revocations => certificates?.Revocations;

    /// <summary>
    /// The trusted certificate names. A peer whose certificate has a trusted name is accepted even if the peer is
    /// missing from this node's member list.
    /// </summary>
    public IReadOnlyList<string> TrustedNames { get; init; } = [];

    /// <summary>Connects, and performs the mutual TLS handshake if the node has certificates.</summary>
    /// <param name="address">The address, as host:port.</param>
    /// <exception cref="SocketException">
    /// The host name is unknown, or none of its addresses accepted the connection in time.
    /// </exception>
    /// <exception cref="HandshakeException">One side does not trust the other side's certificate.</exception>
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

    /// <summary>Performs the TLS handshake, and blocks. Does nothing without certificates.</summary>
    /// <inheritdoc cref="Connect"/>
    public void Encrypt(PeerSocket socket, bool isServer, int timeoutMs)
    {
        if (certificates is not null)
        {
            socket.Encrypt(certificates, isServer, timeoutMs);
        }
    }

    /// <summary>
    /// Tries a name's addresses in random order, so that a dead or wrong address is not always tried first.
    /// </summary>
    private PeerSocket ConnectToAny(IPEndPoint[] targets, int timeoutMs)
    {
        Random.Shared.Shuffle(targets);
        List<string> failures = [];
        bool isRefused = true;
        foreach (IPEndPoint target in targets)
        {
            try
            {
                return PeerSocket.Connect(target, timeoutMs / Math.Min(targets.Length, MaxShares), Meter);
            }
            catch (SocketException e)
            {
                failures.Add($"{target}: {new SocketException((int)e.SocketErrorCode).Message}");
                isRefused &= e.SocketErrorCode == SocketError.ConnectionRefused;
            }
        }

        throw new SocketException(
            (int)(isRefused ? SocketError.ConnectionRefused : SocketError.HostUnreachable),
            string.Join("; ", failures.Order(StringComparer.Ordinal))
        );
    }
}

/// <summary>The state shared by all peer connections of a node.</summary>
internal sealed record PeerNetwork(PeerLimits Limits, PeerSockets Sockets, ILogger Log)
{
    /// <inheritdoc cref="PeerIdentity.Incarnation"/>
    public ulong Incarnation { get; init; } = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));
}
