namespace RaftStore.Cluster.Transport;

/// <summary>Counters of the peer connections since the start.</summary>
/// <param name="HandshakesRefused">Connections closed because the other side was not the expected node.</param>
/// <param name="FramesRefused">Connections closed because of malformed frames.</param>
/// <param name="FramesDropped">Frames not sent because a queue was full or a connection was missing.</param>
/// <param name="BytesSent">Bytes written to peers.</param>
/// <param name="BytesReceived">Bytes read from peers.</param>
/// <param name="ConnectionsOpen">Connections open now.</param>
public readonly record struct PeerCounters(long HandshakesRefused, long FramesRefused, long FramesDropped, long BytesSent, long BytesReceived,
    int ConnectionsOpen);
