using RaftStore.Node.Messages;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// Checks that a certificate belongs to a member. This node's member list may be outdated. The list may even lack the
/// leader, if the leader joined while this node was down. To find new members, this class asks the known members for
/// their member lists. Thread-safe; calls block.
/// </summary>
internal sealed class MemberCertificateCheck(PeerTransport transport, PeerSockets sockets, PeerLimits limits)
{
    /// <summary>
    /// The maximum response size. The limit leaves room for <see cref="ConfigurationCodec.MaxMembers"/> members with
    /// the longest names and addresses.
    /// </summary>
    public const int MaxResponseBytes = 4 << 20;

    private readonly Lock _asking = new();
    private volatile Configuration[] _reportedLists = [];
    private long _nextRoundMs;

    /// <summary>
    /// Looks up the sender of a handshake request in this node's member lists; null if no member has that id and name.
    /// </summary>
    public Member? FindKnown(HandshakeRequest request) =>
        Find(request, transport.Members) ?? Find(request, transport.Newest);

    /// <summary>
    /// Whether an unknown sender is accepted as a member. Without TLS every sender is accepted, because names cannot be
    /// verified.
    /// </summary>
    public bool Admits(PeerSocket socket, HandshakeRequest request)
    {
        if (sockets.Credentials is null || sockets.TrustedNames.Any(socket.HasName))
        {
            return true;
        }

        // All waiting connections share one round of probes, so a flood of connections causes no extra probes and
        // cannot starve a real member.
        if (_asking.TryEnter(limits.ConnectTimeoutMs))
        {
            try
            {
                AskAllIfDue();
            }
            finally
            {
                _asking.Exit();
            }
        }

        Configuration[] lists = _reportedLists;
        return !lists.Any(list => list.WasRemoved(new NodeId(request.SenderId)))
            && lists.Any(list => Find(request, list) is { } member && socket.IsOf(member.Name, member.PeerAddress));
    }

    private static Member? Find(HandshakeRequest request, Configuration list) =>
        list.Find(new NodeId(request.SenderId)) is { } member && member.Name == request.SenderName ? member : null;

    private void AskAllIfDue()
    {
        if (Environment.TickCount64 >= _nextRoundMs)
        {
            IEnumerable<Member> others = transport.Newest.Members.Where(member =>
                member.Id != transport.Self.Id && !member.IsReadReplica
            );
            _reportedLists = [.. others.Select(AskAtAnyAddress).OfType<Configuration>()];

            // A connecting member's handshake may time out while this node is probing the other members. Cache the
            // probe responses long enough for the member to retry its handshake.
            _nextRoundMs = Environment.TickCount64 + (2 * limits.RedialMaxMs);
        }
    }

    /// <returns>The member's list, from the first address at which it responds; null if there is none.</returns>
    private Configuration? AskAtAnyAddress(Member member) =>
        transport
            .Peers.AddressesOf(member)
            .Select(address => Ask(member, address))
            .FirstOrDefault(list => list is not null);

    /// <returns>Null if the member does not respond at the address.</returns>
    private Configuration? Ask(Member member, string address) =>
        ProbeClient.TryAskMember(transport.Self, member, address, limits.ConnectTimeoutMs, sockets) is { } response
            ? ConfigurationCodec.TryDecode(response.Members)
            : null;
}
