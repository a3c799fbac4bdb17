using RaftStore.Node;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// Limits and timeouts of the peer connections. Only tests override the defaults, to shorten the timeouts.
/// </summary>
internal sealed record PeerLimits
{
    /// <summary>
    /// The stack of each connection's thread, in bytes. These threads are many, and make no deep calls.
    /// </summary>
    public const int StackBytes = 256 << 10;

    /// <summary>
    /// The maximum number of concurrent handshakes. If there are too many handshakes, the connection with the oldest
    /// one is closed. The limit bounds the memory for unidentified connections, but still lets all members of a large
    /// cluster reconnect at once. The oldest connection is rarely a member's, because members finish their handshakes
    /// in milliseconds.
    /// </summary>
    public const int MaxHandshakes = 32;

    /// <summary>
    /// The size limit for a send queue that the caller's thread sends itself. Copying this many bytes into the kernel
    /// costs less than waking another thread (10–25 µs).
    /// </summary>
    public int MaxDirectBytes { get; init; } = 64 << 10;

    /// <summary>
    /// Timeout for the TLS handshake and the handshake request on an accepted connection, in milliseconds. Together,
    /// the TLS handshake and the request take three round trips.
    /// </summary>
    public int AcceptTimeoutMs { get; init; } = 2500;

    /// <summary>Timeout for sending a handshake message or waiting for a response, in milliseconds.</summary>
    public int HandshakeTimeoutMs { get; init; } = 5000;

    /// <summary>Timeout for connecting, in milliseconds.</summary>
    public int ConnectTimeoutMs { get; init; } = 2000;

    /// <summary>A peer counts as stalled if it reads nothing for this long while data is waiting to be sent.</summary>
    public int StallTimeoutMs { get; init; } = 5000;

    /// <summary>
    /// How often an idle connection carries a keep-alive. Followers do not send heartbeats to each other, so they need
    /// keep-alives to detect a dead connection.
    /// </summary>
    public int KeepAliveMs { get; init; } = 500;

    /// <summary>
    /// A connection is considered dead if it receives nothing for this long. The silence timeout is three times the
    /// maximum election timeout.
    /// </summary>
    public required int SilenceTimeoutMs { get; init; }

    /// <summary>
    /// The first wait before reconnecting, in milliseconds; it doubles up to <see cref="RedialMaxMs"/>.
    /// </summary>
    public int RedialMinMs { get; init; } = 50;

    /// <summary>
    /// The longest wait before reconnecting, in milliseconds. After a peer restarts, this node reconnects to it within
    /// roughly this time.
    /// </summary>
    public int RedialMaxMs { get; init; } = 1000;

    /// <summary>
    /// How long a removed member stays connected, in milliseconds. The delay gives the leader enough time to notify the
    /// member of its removal.
    /// </summary>
    public int LingerMs { get; init; } = 30_000;

    /// <summary>
    /// How often to look for removed members, in milliseconds. If a member is unaware that it was removed, it finds out
    /// in its next handshake.
    /// </summary>
    public int LingerCheckMs { get; init; } = 5000;

    /// <summary>
    /// The memory limit for incomplete frames from non-members. The first <see cref="FrameSplitter.MaxFirstBytes"/> of
    /// each frame are exempt from the limit. The limit allows two frames of maximum length, because an unknown peer may
    /// be a newly added leader.
    /// </summary>
    public const long MaxNonMemberFrameBytes = 2L * PeerFrames.MaxLengthBytes;

    /// <summary>
    /// The longest frame accepted on a channel. The bulk channel carries entries and forwarded writes, so it has the
    /// highest limit. The control and snapshot channels need only enough room for the largest possible member list.
    /// </summary>
    public static int MaxFrameBytes(PeerChannel channel) =>
        channel == PeerChannel.Bulk ? PeerFrames.MaxLengthBytes : 4 << 20;

    /// <summary>
    /// The capacity of a channel's send queue, in bytes. Frames that do not fit are dropped, and the Raft core resends
    /// them. An empty queue accepts a frame of any size.
    /// </summary>
    /// <remarks>
    /// The control queue holds over 10,000 heartbeats. The bulk queue is twice as large as Raft's limit on in-flight
    /// bytes per follower, to leave room for forwarded requests. The snapshot queue holds 16 snapshot chunks, so the
    /// queue never limits the transfer rate.
    /// </remarks>
    public static int MaxQueueBytes(PeerChannel channel) =>
        channel switch
        {
            PeerChannel.Control => 1 << 20,
            PeerChannel.Bulk => 16 << 20,
            PeerChannel.Snapshot => 4 << 20,
            _ => throw new ArgumentOutOfRangeException(nameof(channel), channel, "Not a channel."),
        };
}
