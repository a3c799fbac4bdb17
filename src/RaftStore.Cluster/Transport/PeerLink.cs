using RaftStore.Node;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// All connections with one other node, by channel and direction. Hold the <c>PeerTransport</c> lock to modify an
/// instance.
/// </summary>
internal sealed class PeerLink(Member peer, bool isNonMember, OutgoingConnection[] outgoing)
{
    private int _isProbed;

    /// <summary>
    /// The peer's identity and addresses, taken from the configuration for a member and from the handshake for a
    /// non-member.
    /// </summary>
    public Member Peer { get; } = peer;

    /// <summary>
    /// True if this node does not know the peer as a member. An unknown peer may be a new member whose addition has not
    /// reached this node's log yet.
    /// </summary>
    public bool IsNonMember { get; } = isNonMember;

    /// <summary>The connections that this node opened, by channel.</summary>
    public OutgoingConnection[] Outgoing { get; } = outgoing;

    /// <summary>The connections that the other node opened, by channel.</summary>
    public PeerSocket?[] Incoming { get; init; } = new PeerSocket?[outgoing.Length];

    /// <summary>
    /// When the peer stopped being a member, as <see cref="Environment.TickCount64"/>; -1 while it is a member.
    /// </summary>
    public long LeftMs { get; set; } = -1;

    /// <summary>True if the other node has any connection to this node.</summary>
    public bool HasIncoming => Array.Exists(Incoming, socket => socket is not null);

    public PeerContact Contact
    {
        get
        {
            if (HasIncoming)
            {
                return PeerContact.Incoming;
            }

            return Outgoing[(int)PeerChannel.Control].IsConnected ? PeerContact.Outgoing : PeerContact.None;
        }
    }

    /// <summary>Allows one probe at a time, because a probe occupies a thread. Needs no lock.</summary>
    public bool TryBeginProbe() => Interlocked.Exchange(ref _isProbed, 1) == 0;

    public void EndProbe() => Volatile.Write(ref _isProbed, 0);

    /// <summary>Calls <see cref="OutgoingConnection.Probe"/> on every channel. Needs no lock.</summary>
    public void ProbeOutgoing() => Array.ForEach(Outgoing, connection => connection.Probe());

    /// <summary>Ends all connections. They are reopened as usual. Needs no lock.</summary>
    public void Reset()
    {
        Array.ForEach(Incoming, socket => socket?.Dispose());
        Array.ForEach(Outgoing, connection => connection.Break());
    }

    public void Close()
    {
        foreach (PeerSocket? socket in Incoming)
        {
            socket?.Dispose();
        }

        foreach (OutgoingConnection connection in Outgoing)
        {
            connection.Dispose();
        }
    }
}
