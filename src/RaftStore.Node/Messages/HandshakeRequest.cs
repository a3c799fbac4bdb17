using System.ComponentModel;
using ProtoBuf;

namespace RaftStore.Node.Messages;

/// <summary>The first message on a connection, from the node that opened it.</summary>
/// <remarks>
/// Every release must be able to read this request and its response, because they negotiate the protocol version. Never
/// remove a field or reuse its number.
/// </remarks>
[ProtoContract]
public sealed record HandshakeRequest
{
    /// <summary>
    /// The oldest version of the peer protocol that the sender supports. The connection uses the highest protocol
    /// version that both nodes support.
    /// </summary>
    [ProtoMember(1)]
    public uint MinVersion { get; init; }

    /// <summary>The newest version of the peer protocol that the sender supports.</summary>
    [ProtoMember(2)]
    public uint MaxVersion { get; init; }

    /// <summary>The sender's cluster id; 0 on the bootstrap channel.</summary>
    [ProtoMember(3, DataFormat = DataFormat.FixedSize)]
    public ulong ClusterId { get; init; }

    /// <summary>The sender's node id; 0 on the bootstrap channel.</summary>
    [ProtoMember(4)]
    public uint SenderId { get; init; }

    /// <summary>The name of the sender.</summary>
    [ProtoMember(5), DefaultValue("")]
    public string SenderName { get; init; } = "";

    /// <summary>The id of the node that the sender wants to reach; 0 on the bootstrap channel.</summary>
    [ProtoMember(6)]
    public uint TargetId { get; init; }

    /// <summary>The name of the node that the sender wants to reach; a probe may leave it empty.</summary>
    [ProtoMember(7), DefaultValue("")]
    public string TargetName { get; init; } = "";

    /// <summary>What the connection is for.</summary>
    [ProtoMember(8)]
    public HandshakeChannel Channel { get; init; }

    /// <summary>The sender's client URL.</summary>
    [ProtoMember(9), DefaultValue("")]
    public string ClientAddress { get; init; } = "";

    /// <summary>
    /// The sender's peer address, host:port. The address is included because the acceptor may not know the sender yet.
    /// </summary>
    [ProtoMember(10), DefaultValue("")]
    public string PeerAddress { get; init; } = "";

    /// <summary>True if the sender is a read replica.</summary>
    [ProtoMember(20)]
    public bool IsReadReplica { get; init; }

    /// <summary>
    /// The sender's <see cref="HandshakeResponse.Incarnation"/>; 0 if the sender is not a member yet.
    /// </summary>
    [ProtoMember(21, DataFormat = DataFormat.FixedSize)]
    public ulong Incarnation { get; init; }

    /// <summary>
    /// True in a probe from a member that is exiting, because its directory is refused as an older copy. The acceptor
    /// only reports this.
    /// </summary>
    [ProtoMember(22)]
    public bool HasOlderCopy { get; init; }
}

/// <summary>What a connection is for.</summary>
public enum HandshakeChannel
{
    /// <summary>The request names no channel.</summary>
    Unspecified = 0,

    /// <summary>The connection carries <see cref="PeerChannel.Control"/>.</summary>
    Control = 1,

    /// <summary>The connection carries <see cref="PeerChannel.Bulk"/>.</summary>
    Bulk = 2,

    /// <summary>The connection carries <see cref="PeerChannel.Snapshot"/>.</summary>
    Snapshot = 3,

    /// <summary>
    /// The bootstrap protocol. A bootstrap connection carries <see cref="BootstrapMessage"/>s instead of frames.
    /// </summary>
    Bootstrap = 4,

    /// <summary>A probe. The acceptor describes itself in the response and closes the connection.</summary>
    Probe = 5,
}
