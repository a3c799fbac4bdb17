using RaftStore.Node;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// Log lines of the peer connections: event ids 2000 to 2099. In the message templates, {Standing} is a suffix that
/// marks a non-member; it is empty for a member.
/// </summary>
internal static partial class PeerLog
{
    [LoggerMessage(2000, LogLevel.Information, "Listening for peers on {Address}")]
    public static partial void Listening(ILogger log, string address);

    [LoggerMessage(2001, LogLevel.Information, "Connected to {Peer} (id {PeerId}{Standing}) for {Channel} at {Remote}")]
    public static partial void Connected(
        ILogger log,
        string peer,
        NodeId peerId,
        string standing,
        PeerChannel channel,
        string remote
    );

    [LoggerMessage(
        2002,
        LogLevel.Warning,
        "Lost the {Channel} connection to {Peer} (id {PeerId}{Standing}): {Why}; dropped {Dropped} queued frames"
    )]
    public static partial void Lost(
        ILogger log,
        string peer,
        NodeId peerId,
        string standing,
        PeerChannel channel,
        string why,
        int dropped
    );

    [LoggerMessage(2003, LogLevel.Warning, "Cannot reach {Peer} (id {PeerId}{Standing}) at {Address}: {Why}; retrying")]
    public static partial void DialFailed(
        ILogger log,
        string peer,
        NodeId peerId,
        string standing,
        string address,
        string why
    );

    [LoggerMessage(2004, LogLevel.Information, "{Peer} (id {PeerId}{Standing}) connected for {Channel} from {Remote}")]
    public static partial void Accepted(
        ILogger log,
        string peer,
        NodeId peerId,
        string standing,
        PeerChannel channel,
        string remote
    );

    [LoggerMessage(
        2005,
        LogLevel.Information,
        "The {Channel} connection from {Peer} (id {PeerId}{Standing}) ended: {Why}"
    )]
    public static partial void Ended(
        ILogger log,
        string peer,
        NodeId peerId,
        string standing,
        PeerChannel channel,
        string why
    );

    [LoggerMessage(
        2006,
        LogLevel.Warning,
        "Closed a connection from {Remote} on the peer port: {Why} ({Unlogged} more since the last such line). If it comes from a node of this cluster, "
            + "check that node's addresses and certificate"
    )]
    public static partial void Refused(ILogger log, string remote, string why, int unlogged);

    [LoggerMessage(
        2007,
        LogLevel.Warning,
        "Closed the {Channel} connection from {Peer} (id {PeerId}{Standing}) because of a bad frame: {Why}"
    )]
    public static partial void BadFrame(
        ILogger log,
        string peer,
        NodeId peerId,
        string standing,
        PeerChannel channel,
        string why
    );

    [LoggerMessage(2008, LogLevel.Error, "Cannot accept connections from peers: {Why}; retrying")]
    public static partial void AcceptFailed(ILogger log, string why);

    [LoggerMessage(
        2010,
        LogLevel.Debug,
        "Not yet connected to {Peer} (id {PeerId}{Standing}) for {Channel} at {Address}: {Why}"
    )]
    public static partial void NotYetConnected(
        ILogger log,
        string peer,
        NodeId peerId,
        string standing,
        PeerChannel channel,
        string address,
        string why
    );

    [LoggerMessage(
        2011,
        LogLevel.Warning,
        "{Peer} (id {PeerId}) seems to be down: its connections ended, and it accepts no new one at {Address}. If it was the leader, a failover begins now"
    )]
    public static partial void Down(ILogger log, string peer, NodeId peerId, string address);

    [LoggerMessage(
        2012,
        LogLevel.Error,
        "Two processes run as {Peer} (id {PeerId}): at {Address} and at {RefusedAddress}. The second is refused, because its data directory "
            + "is a copy. To copy a cluster, restore a backup"
    )]
    public static partial void Duplicate(
        ILogger log,
        string peer,
        NodeId peerId,
        string address,
        string refusedAddress
    );
}
