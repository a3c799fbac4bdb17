using RaftStore.Node;

namespace RaftStore.Cluster.Transport;

/// <summary>Limits and times of the peer connections. Only tests change them, to shorten the times.</summary>
internal sealed record PeerLimits
{
    /// <summary>The most connections that may be in their handshake at once; beyond this, the oldest is closed. This lets every member of a large cluster
    /// reconnect all channels at once, and limits the memory that other callers can take. A member's handshake takes milliseconds, so the oldest connection is
    /// an idle non-member's.</summary>
    public const int MaxHandshakes = 32;

    /// <summary>The longest frame that the calling thread may send itself if nothing is queued: copying it into the kernel costs less than waking another
    /// thread (10–25 µs).</summary>
    public int MaxDirectBytes { get; init; } = 64 << 10;

    /// <summary>Time from accepting a connection until its handshake request has arrived, TLS included, in milliseconds. A member needs three round
    /// trips.</summary>
    public int AcceptTimeoutMs { get; init; } = 2500;

    /// <summary>Timeout for each later step of the handshake, in milliseconds.</summary>
    public int HandshakeTimeoutMs { get; init; } = 5000;

    /// <summary>Timeout for connecting, in milliseconds.</summary>
    public int ConnectTimeoutMs { get; init; } = 2000;

    /// <summary>A peer that reads nothing for this long while there is something to send counts as stalled.</summary>
    public int StallTimeoutMs { get; init; } = 5000;

    /// <summary>How often an idle connection carries a keep-alive. Heartbeats flow only between the leader and its followers, so without keep-alives,
    /// silence between two followers would mean nothing.</summary>
    public int KeepAliveMs { get; init; } = 500;

    /// <summary>A connection without any arriving bytes for this long is considered dead: three times the maximum election timeout.</summary>
    public required int SilenceTimeoutMs { get; init; }

    /// <summary>The first wait before reconnecting, in milliseconds; it doubles up to <see cref="RedialMaxMs"/>.</summary>
    public int RedialMinMs { get; init; } = 50;

    /// <summary>The longest wait before reconnecting, in milliseconds. A node that comes back is found after about this time.</summary>
    public int RedialMaxMs { get; init; } = 1000;

    /// <summary>How long a removed member stays connected, in milliseconds. This is longer than a leader keeps notifying the member of its removal.</summary>
    public int LingerMs { get; init; } = 30_000;

    /// <summary>How often to look for removed members, in milliseconds. A member that missed the notice of its removal learns of it in the handshake.</summary>
    public int LingerCheckMs { get; init; } = 5000;

    /// <summary>Memory for long frames from non-members, not counting the first <see cref="FrameSplitter.MaxFirstBytes"/> of each frame. It fits two frames of
    /// maximum length, because an apparent non-member may be the leader.</summary>
    public const long MaxNonMemberFrameBytes = 2L * PeerFrames.MaxLengthBytes;

    /// <summary>The longest frame accepted on a channel. Only entries and forwarded writes need the full length. The other channels have space for the
    /// descriptions of as many members as a cluster can have.</summary>
    public static int MaxFrameBytes(PeerChannel channel) => channel == PeerChannel.Bulk ? PeerFrames.MaxLengthBytes : 4 << 20;

    /// <summary>The most bytes that may wait to be sent on a channel; further frames are dropped, and the core sends them again. A single longer frame may
    /// wait alone.</summary>
    /// <remarks>Control: more than ten thousand heartbeats, far beyond what is useful. Bulk: twice the bytes of unanswered entries that the core allows per
    /// follower, so that the core's window takes effect first and the other half is left for forwarded requests. Snapshot: sixteen chunks, enough for any rate
    /// at which the snapshot worker sends.</remarks>
    public static int MaxQueueBytes(PeerChannel channel) => channel switch
    {
        PeerChannel.Control => 1 << 20,
        PeerChannel.Bulk => 16 << 20,
        PeerChannel.Snapshot => 4 << 20,
        _ => throw new ArgumentOutOfRangeException(nameof(channel), channel, "Not a channel."),
    };
}
