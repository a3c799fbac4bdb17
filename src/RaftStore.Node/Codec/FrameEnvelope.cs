namespace RaftStore.Node.Codec;

/// <summary>The start of every frame's body.</summary>
/// <param name="Cluster">The sender's cluster.</param>
/// <param name="Term">The sender's term, unless the message type says otherwise.</param>
internal readonly record struct FrameEnvelope(ClusterId Cluster, NodeId From, NodeId To, long Term)
{
    public const int Bytes = 24;

    /// <summary>Where the message's own fields start.</summary>
    public const int MessageOffset = PeerFrames.HeaderBytes + Bytes;
}
