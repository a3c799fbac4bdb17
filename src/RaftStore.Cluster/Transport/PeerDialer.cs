using System.Net.Sockets;
using RaftStore.Cluster.Tls;
using RaftStore.Node;
using RaftStore.Node.Messages;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// Opens the connections of one channel to one peer, and logs failures. Calls block. Not thread-safe.
/// </summary>
/// <param name="statusOf">Returns a suffix for log messages that marks a peer as a non-member.</param>
internal sealed class PeerDialer(
    PeerIdentity self,
    Member peer,
    PeerChannel channel,
    Func<NodeId, string> statusOf,
    OutgoingConnectionOptions setting
)
{
    /// <summary>
    /// How long to wait before offering this node's new certificates to the peer again, in milliseconds. A peer rejects
    /// new certificates until it trusts their CA.
    /// </summary>
    private const int TrialPauseMs = 5000;

    /// <summary>The certificates with which the current connection was opened.</summary>
    private TlsCredentials? _credentials;

    private long _nextTrialMs;
    private string? _lastError;

    /// <summary>Connects and performs the handshake.</summary>
    /// <returns>Null on failure.</returns>
    public PeerSocket? TryDial(string address)
    {
        _credentials = setting.Sockets.Credentials;
        return TryHandshake(address, HandshakeRules.CreateRequest(self, peer, channel));
    }

    /// <summary>
    /// True if this node has loaded new certificates since connecting, and a test handshake shows that the peer accepts
    /// them.
    /// </summary>
    public bool HasNewCertificates(string address)
    {
        if (ReferenceEquals(_credentials, setting.Sockets.Credentials) || Environment.TickCount64 < _nextTrialMs)
        {
            return false;
        }

        using PeerSocket? trial = TryHandshake(
            address,
            HandshakeRules.CreateRequest(self, peer, channel) with
            {
                Channel = HandshakeChannel.Probe,
            }
        );
        _nextTrialMs = trial is null ? Environment.TickCount64 + TrialPauseMs : 0;
        return trial is not null;
    }

    private PeerSocket? TryHandshake(string address, HandshakeRequest request)
    {
        PeerSocket? socket = null;
        try
        {
            socket = setting.Sockets.Connect(address, setting.Limits.ConnectTimeoutMs);
            socket.CheckIsOf(peer.Name, peer.PeerAddress, address);
            HandshakeResponse response = HandshakeFrames.Ask(
                socket,
                request,
                setting.Limits.HandshakeTimeoutMs,
                // The response to a probe includes the member list.
                request.Channel == HandshakeChannel.Probe
                    ? MemberCertificateCheck.MaxResponseBytes
                    : HandshakeFrames.MaxRequestBytes
            );
            if (response.Refusal == HandshakeRefusal.Duplicate)
            {
                setting.Events.RefusedAsDuplicate(HandshakeRules.ToException(response));
            }

            HandshakeRules.CheckResponse(response, request);

            // This throws if the responding process is a duplicate of the peer.
            setting.Admit(peer.Id, new PeerProcess(response.Incarnation, address), socket.Remote);
            setting.Accepted(peer.Id, response);
            _lastError = null;
            return socket;
        }
        catch (Exception e)
            when (e is SocketException or HandshakeException or FormatException or ObjectDisposedException)
        {
            socket?.Dispose();
            RecordError(
                request.Channel == HandshakeChannel.Probe
                    ? $"{address} with the new certificates (the old connection stays)"
                    : address,
                e
            );
            if (e is HandshakeException { Refusal: HandshakeRefusal.Removed or HandshakeRefusal.Evicted } refusal)
            {
                setting.Events.Removed(new Removal(e.Message, refusal.Refusal == HandshakeRefusal.Evicted));
            }

            return null;
        }
    }

    private void RecordError(string address, Exception e)
    {
        if (_lastError == e.Message)
        {
            return;
        }

        // Only the control channel reports failures above debug level. A peer that is still bootstrapping is expected
        // to refuse connections.
        _lastError = e.Message;
        if (channel != PeerChannel.Control || e is HandshakeException { Refusal: HandshakeRefusal.Forming })
        {
            PeerLog.NotYetConnected(setting.Log, peer.Name, peer.Id, statusOf(peer.Id), channel, address, e.Message);
        }
        else
        {
            PeerLog.DialFailed(setting.Log, peer.Name, peer.Id, statusOf(peer.Id), address, e.Message);
        }
    }
}
