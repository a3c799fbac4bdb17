using System.Net.Sockets;
using RaftStore.Node.Messages;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// Probes the node at an address for its identity: one connection, one request, one response. Calls block.
/// </summary>
internal static class ProbeClient
{
    /// <summary>
    /// The longest response, in bytes: space for <see cref="BootstrapCodec.MaxInitialMembers"/> initial members with
    /// the longest names and addresses.
    /// </summary>
    public const int MaxResponseBytes = 16 << 10;

    /// <summary>Sends one probe.</summary>
    /// <param name="address">The address, as host:port.</param>
    /// <param name="timeoutMs">
    /// The timeout in milliseconds, applied separately to connecting and to waiting for the response. The timeout does
    /// not cover DNS resolution.
    /// </param>
    /// <exception cref="SocketException">The address is unreachable, or the host name is unknown.</exception>
    /// <exception cref="HandshakeException">The response is not from a compatible RaftStore node.</exception>
    /// <exception cref="FormatException">The address is malformed.</exception>
    public static PeerInfo Ask(PeerIdentity asker, string address, int timeoutMs, PeerSockets sockets)
    {
        using PeerSocket socket = sockets.Connect(address, timeoutMs);
        PeerInfo node = ProbeResponse.Parse(
            HandshakeFrames.Ask(socket, HandshakeRules.CreateProbe(asker), timeoutMs, MaxResponseBytes)
        );
        // The certificate may name only the host that the node advertises. That counts if the host resolves to the
        // probed address.
        bool needsStatedHost = !socket.IsOf(node.Name, address) && socket.IsOf(node.Name, node.PeerAddress);
        socket.CheckIsOf(node.Name, needsStatedHost && LeadsTo(node.PeerAddress, address) ? node.PeerAddress : address);
        return node;
    }

    /// <summary>Probes a known member.</summary>
    /// <returns>Null if the member does not respond at the address.</returns>
    /// <inheritdoc cref="Ask" path="/param"/>
    public static HandshakeResponse? TryAskMember(
        PeerIdentity asker,
        Member member,
        string address,
        int timeoutMs,
        PeerSockets sockets
    )
    {
        HandshakeRequest request = HandshakeRules.CreateRequest(asker, member, default) with
        {
            Channel = HandshakeChannel.Probe,
        };
        try
        {
            using PeerSocket socket = sockets.Connect(address, timeoutMs);
            socket.CheckIsOf(member.Name, member.PeerAddress);
            HandshakeResponse response = HandshakeFrames.Ask(
                socket,
                request,
                timeoutMs,
                MemberCertificateCheck.MaxResponseBytes
            );
            HandshakeRules.CheckResponse(response, request);
            return response;
        }
        catch (Exception e)
            when (e is SocketException or HandshakeException or FormatException or ObjectDisposedException)
        {
            return null;
        }
    }

    /// <summary>
    /// Tells members what the sender's identity says, such as <see cref="PeerIdentity.HasOlderCopy"/>. It probes them
    /// at the same time, and ignores their responses. Returns after about the timeout, even if a resolver hangs.
    /// </summary>
    public static void TellAll(PeerIdentity sender, IEnumerable<Member> members, int timeoutMs, PeerSockets sockets)
    {
        Task[] probes =
        [
            .. members.Select(member =>
                Offload.RunBlockingAsync(() => TryAskMember(sender, member, member.PeerAddress, timeoutMs, sockets))
            ),
        ];
        Task.WaitAll(probes, timeoutMs);
    }

    /// <summary>
    /// Whether the host that a node advertises resolves to the probed address. Discovery probes IP addresses, but
    /// certificates contain host names, so the two must be matched.
    /// </summary>
    private static bool LeadsTo(string stated, string called) =>
        PeerAddress.Parse(stated).Resolve().Intersect(PeerAddress.Parse(called).Resolve()).Any();
}
