namespace RaftStore.Cluster.Transport;

/// <summary>Collects the counts that <see cref="PeerCounters"/> reports.</summary>
internal sealed class PeerCounterCollector
{
    private long _handshakesRefused;
    private long _framesRefused;
    private long _framesDropped;
    private long _bytesSent;
    private long _bytesReceived;
    private int _connectionsOpen;

    public PeerCounters Snapshot =>
        new(
            Interlocked.Read(ref _handshakesRefused),
            Interlocked.Read(ref _framesRefused),
            Interlocked.Read(ref _framesDropped),
            Interlocked.Read(ref _bytesSent),
            Interlocked.Read(ref _bytesReceived),
            Volatile.Read(ref _connectionsOpen)
        );

    public void CountHandshakeRefused() => Interlocked.Increment(ref _handshakesRefused);

    public void CountFrameRefused() => Interlocked.Increment(ref _framesRefused);

    public void CountFramesDropped(int frames) => Interlocked.Add(ref _framesDropped, frames);

    public void CountSent(int bytes) => Interlocked.Add(ref _bytesSent, bytes);

    public void CountReceived(int bytes) => Interlocked.Add(ref _bytesReceived, bytes);

    public void CountOpened() => Interlocked.Increment(ref _connectionsOpen);

    public void CountClosed() => Interlocked.Decrement(ref _connectionsOpen);
}

/// <summary>Statistics of the peer connections since the node started.</summary>
/// <param name="HandshakesRefused">Connections closed because the other side was not the expected node.</param>
/// <param name="FramesRefused">Connections closed because of malformed frames.</param>
/// <param name="FramesDropped">Frames not sent because a queue was full or a connection was missing.</param>
/// <param name="BytesSent">Bytes written to peers.</param>
/// <param name="BytesReceived">Bytes read from peers.</param>
/// <param name="ConnectionsOpen">Connections open now.</param>
internal readonly record struct PeerCounters(
    long HandshakesRefused,
    long FramesRefused,
    long FramesDropped,
    long BytesSent,
    long BytesReceived,
    int ConnectionsOpen
);
