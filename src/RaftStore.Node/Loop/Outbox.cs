using RaftStore.Node.Codec;

namespace RaftStore.Node.Loop;

/// <summary>Sends messages to the other members. Event loop only.</summary>
/// <param name="sendFailed">Called with the destination node whenever a frame cannot be sent.</param>
internal sealed class Outbox(
    ClusterId cluster,
    IPeerTransport transport,
    NodeCounters counters,
    Action<NodeId> sendFailed
)
{
    private readonly List<Heartbeat> _announcements = [];

    /// <summary>
    /// While true, Raft's responses are dropped, as if the network had lost them. The others then do without this node,
    /// and may let a spare replace it.
    /// </summary>
    public bool WithholdsPromises { get; set; }

    /// <summary>
    /// Holds a heartbeat that only announces a commit until <see cref="EndIteration"/>, because a forward response may
    /// make it redundant.
    /// </summary>
    public void Defer(Heartbeat announcement) => _announcements.Add(announcement);

    /// <summary>Drops the deferred announcements that another frame has made redundant.</summary>
    /// <param name="to">The frame's receiver.</param>
    /// <param name="commitIndex">The commit index in the frame.</param>
    public void CommitSent(NodeId to, long commitIndex) =>
        _announcements.RemoveAll(held => held.To == to && held.CommitAtEcho <= commitIndex);

    /// <summary>Writes the control frames that were sent since the last call, with one write for each peer.</summary>
    public void Flush() => transport.Flush();

    /// <summary>Sends the deferred announcements, and flushes.</summary>
    public void EndIteration()
    {
        foreach (Heartbeat announcement in _announcements)
        {
            Send(announcement);
        }

        _announcements.Clear();
        Flush();
    }

    /// <summary>Sends a message.</summary>
    /// <returns>False if the message was certainly not sent.</returns>
    public bool Send(Message message)
    {
        if (WithholdsPromises && IsResponse(message))
        {
            return false;
        }

        PeerFrame frame = MessageEncoder.Encode(cluster, message, out PeerChannel channel);
        return Send(message.To, channel, frame);
    }

    /// <summary>Sends a frame. A frame on the control channel leaves with the next <see cref="Flush"/>.</summary>
    /// <returns>False if the frame was dropped. A result of true does not guarantee delivery.</returns>
    public bool Send(NodeId to, PeerChannel channel, PeerFrame frame)
    {
        // Entries leave at once, so that the peers' disks start no later than this node's.
        bool isAccepted =
            channel == PeerChannel.Control ? transport.Enqueue(to, channel, frame) : transport.Send(to, channel, frame);
        if (isAccepted)
        {
            counters.FramesSent++;
            return true;
        }

        counters.FrameDropped();
        sendFailed(to);
        return false;
    }

    /// <summary>Tells the transport that the configuration has changed.</summary>
    public void Follow(Configuration configuration) => transport.Follow(configuration);

    /// <summary>Creates the envelope for a non-Raft message, using the current term.</summary>
    public FrameEnvelope EnvelopeFor(RaftNode core, NodeId to) => new(cluster, core.Id, to, core.Term);

    private static bool IsResponse(Message message) =>
        message
            is PreVoteResponse
                or VoteResponse
                or AppendEntriesResponse
                or HeartbeatResponse
                or InstallSnapshotResponse
                or RoundTripResponse;
}
