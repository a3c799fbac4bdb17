namespace RaftStore.Node;

/// <summary>The three connections to a peer. Traffic on one connection never waits for traffic on another.</summary>
public enum PeerChannel
{
    /// <summary>Small, urgent messages: heartbeats, votes, read confirmations and acknowledgements.</summary>
    Control = 0,

    /// <summary>Carries AppendEntries messages, forwarded writes, and the results of those writes.</summary>
    Bulk = 1,

    /// <summary>Chunks of snapshots.</summary>
    Snapshot = 2,
}

/// <summary>
/// The network between members; simulations replace it. The transport treats frames as opaque. Frames may be lost, or
/// reordered after a reconnect, but are never modified.
/// </summary>
public interface IPeerTransport
{
    /// <summary>Queues a frame. Never blocks. Event loop only.</summary>
    /// <returns>False if the frame was dropped, because there is no connection or its queue is full.</returns>
    bool Send(NodeId to, PeerChannel channel, PeerFrame frame);

    /// <summary>
    /// Like <see cref="Send"/>, but the transport may keep the frame until <see cref="Flush"/>, so that the frames of a
    /// connection share one write. Event loop only.
    /// </summary>
    /// <inheritdoc cref="Send" path="/returns"/>
    bool Enqueue(NodeId to, PeerChannel channel, PeerFrame frame) => Send(to, channel, frame);

    /// <summary>Sends the frames that <see cref="Enqueue"/> has kept. Never blocks. Event loop only.</summary>
    void Flush() { }

    /// <summary>
    /// Tells the transport that the configuration has changed, so that it connects to the new members. Removed members
    /// stay connected for a while, so that they can learn of their removal. Never blocks. Event loop only.
    /// </summary>
    void Follow(Configuration configuration);
}

/// <summary>
/// One frame: an encoded head, followed by batches of log entries that are sent without being copied.
/// </summary>
/// <param name="Head">
/// The start of the frame, with its length and checksum. The checksum covers only the head; each batch has its own
/// checksum.
/// </param>
/// <param name="Batches">The batches of log entries that follow the frame's head; most frames have none.</param>
public readonly record struct PeerFrame(ReadOnlyMemory<byte> Head, ImmutableArray<EntryBatch> Batches)
{
    /// <summary>The length of the whole frame in bytes.</summary>
    public int LengthBytes
    {
        get
        {
            int length = Head.Length;
            foreach (EntryBatch batch in Batches)
            {
                length += batch.LengthBytes;
            }

            return length;
        }
    }
}
