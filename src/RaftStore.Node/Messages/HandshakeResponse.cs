using System.ComponentModel;
using ProtoBuf;

namespace RaftStore.Node.Messages;

/// <summary>The response to a <see cref="HandshakeRequest"/>. After a refusal the connection is closed.</summary>
[ProtoContract]
public sealed record HandshakeResponse
{
    /// <summary>Why the acceptor refuses.</summary>
    [ProtoMember(1)]
    public HandshakeRefusal Refusal { get; init; }

    /// <summary>A human-readable reason, which the refused node logs.</summary>
    [ProtoMember(2), DefaultValue("")]
    public string Reason { get; init; } = "";

    /// <summary>The version that was chosen; 0 in a refusal.</summary>
    [ProtoMember(3)]
    public uint Version { get; init; }

    /// <summary>The acceptor's cluster; 0 until the cluster is formed.</summary>
    [ProtoMember(4, DataFormat = DataFormat.FixedSize)]
    public ulong ClusterId { get; init; }

    /// <summary>The acceptor's id; 0 until its cluster is formed.</summary>
    [ProtoMember(5)]
    public uint NodeId { get; init; }

    /// <summary>The acceptor's name.</summary>
    [ProtoMember(6), DefaultValue("")]
    public string Name { get; init; } = "";

    /// <summary>The acceptor's client URL.</summary>
    [ProtoMember(7), DefaultValue("")]
    public string ClientAddress { get; init; } = "";

    /// <summary>The acceptor's stage. Fields 8 to 17 are set only in responses to a probe.</summary>
    [ProtoMember(8)]
    public NodeStage Stage { get; init; }

    /// <summary>
    /// A random number that changes each time the acceptor starts. Two processes with the same node name can be told
    /// apart by this number.
    /// </summary>
    [ProtoMember(9, DataFormat = DataFormat.FixedSize)]
    public ulong Incarnation { get; init; }

    /// <summary>The instance id of the acceptor's data directory if it is waiting to join; otherwise 0.</summary>
    [ProtoMember(10, DataFormat = DataFormat.FixedSize)]
    public ulong Instance { get; init; }

    /// <summary>The acceptor's peer address, host:port.</summary>
    [ProtoMember(11), DefaultValue("")]
    public string PeerAddress { get; init; } = "";

    /// <summary>How many initial members the acceptor is looking for; 0 if none.</summary>
    [ProtoMember(12)]
    public uint Expect { get; init; }

    /// <summary>
    /// The initial members that the acceptor has chosen, sorted by name; empty if the acceptor knows too few nodes.
    /// </summary>
    [ProtoMember(13)]
    public ImmutableArray<InitialClusterMember> InitialMembers { get; init; } = [];

    /// <summary>
    /// True if the responding node has finished choosing its <see cref="InitialMembers"/>. The node changes a finished
    /// member list only if other nodes disagree with it.
    /// </summary>
    [ProtoMember(14)]
    public bool Firm { get; init; }

    /// <summary>
    /// The acceptor's member list in the format of <see cref="ConfigurationCodec"/>, if the sender is on that list.
    /// </summary>
    [ProtoMember(15, OverwriteList = true)]
    public byte[]? Members { get; init; }

    /// <inheritdoc cref="Bootstrap.PeerInfo.UnboundAddresses"/>
    [ProtoMember(16)]
    public ImmutableArray<string> UnboundAddresses { get; init; } = [];

    /// <inheritdoc cref="Bootstrap.PeerInfo.ExpectsSender"/>
    [ProtoMember(17)]
    public bool ExpectsSender { get; init; }

    /// <summary>
    /// The version of the acceptor's program, such as <c>1.2.0</c>. The program version and the rules version are set
    /// in every response except a refusal.
    /// </summary>
    [ProtoMember(18), DefaultValue("")]
    public string ProgramVersion { get; init; } = "";

    /// <summary>The newest <see cref="Kv.RulesVersion"/> that the acceptor supports.</summary>
    [ProtoMember(19)]
    public int MaxRulesVersion { get; init; }

    /// <summary>Whether the acceptor may serve. Fields 20 to 25 are set only in responses to a probe.</summary>
    [ProtoMember(20)]
    public Standing Standing { get; init; }

    /// <inheritdoc cref="Lineage.Ancestors"/>
    [ProtoMember(21, DataFormat = DataFormat.FixedSize)]
    public ImmutableArray<ulong> Ancestors { get; init; } = [];

    /// <inheritdoc cref="Lineage.Successors"/>
    [ProtoMember(22, DataFormat = DataFormat.FixedSize)]
    public ImmutableArray<ulong> Successors { get; init; } = [];

    /// <inheritdoc cref="Bootstrap.PeerInfo.HasQuorum"/>
    [ProtoMember(23)]
    public bool HasQuorum { get; init; }

    /// <inheritdoc cref="Bootstrap.PeerInfo.Voters"/>
    [ProtoMember(24)]
    public int Voters { get; init; }

    /// <inheritdoc cref="Configuration.Evicted"/>
    [ProtoMember(25)]
    public ImmutableArray<uint> Evicted { get; init; } = [];
}

/// <summary>One entry in a list of initial members.</summary>
[ProtoContract]
public sealed record InitialClusterMember
{
    /// <summary>The member's unique name in the cluster.</summary>
    [ProtoMember(1), DefaultValue("")]
    public string Name { get; init; } = "";

    /// <summary>The advertised peer address, host:port.</summary>
    [ProtoMember(2), DefaultValue("")]
    public string PeerAddress { get; init; } = "";

    /// <summary>
    /// Converts a list of initial members to its wire format. Returns an empty list if the argument is null.
    /// </summary>
    internal static ImmutableArray<InitialClusterMember> Of(Configuration? initialMembers) =>
        [
            .. (initialMembers?.Voters ?? []).Select(member => new InitialClusterMember
            {
                Name = member.Name,
                PeerAddress = member.PeerAddress,
            }),
        ];
}

/// <summary>Why a connection is refused.</summary>
public enum HandshakeRefusal
{
    /// <summary>The connection is accepted.</summary>
    None = 0,

    /// <summary>The handshake request is malformed.</summary>
    Malformed = 1,

    /// <summary>The two nodes have no protocol version in common.</summary>
    Version = 2,

    /// <summary>The acceptor belongs to another cluster.</summary>
    Cluster = 3,

    /// <summary>The acceptor is not the node that the sender wants to reach.</summary>
    Target = 4,

    /// <summary>The sender is not a member, or its name does not match its member id.</summary>
    Sender = 5,

    /// <summary>The acceptor has not formed its cluster yet. Try again.</summary>
    Forming = 6,

    /// <summary>The acceptor cannot accept the connection yet. Try again.</summary>
    Busy = 7,

    /// <summary>The sender was removed from the cluster, by a committed entry.</summary>
    Removed = 8,

    /// <summary>
    /// Another process runs as the sender's member, so the sender's directory is a copy. The sender must stop for good.
    /// </summary>
    Duplicate = 9,

    /// <summary>The sender was removed for its silence, and the cluster has a quorum. It may join again.</summary>
    Evicted = 10,
}

/// <summary>
/// How far a node has progressed in forming or joining a cluster, as reported in response to a probe.
/// </summary>
public enum NodeStage
{
    /// <summary>The node did not report its stage, or reported a stage that this version does not know.</summary>
    Unknown = 0,

    /// <summary>The data directory is empty, and the node is waiting to join a cluster.</summary>
    Joining = 1,

    /// <summary>
    /// The data directory is empty, and the node is using DNS to find other initial members or a cluster to join.
    /// </summary>
    Discovering = 2,

    /// <summary>
    /// The node is bootstrapping a cluster with a fixed list of initial members, and may already have written that list
    /// to disk.
    /// </summary>
    Forming = 3,

    /// <summary>The node belongs to a formed cluster.</summary>
    Formed = 4,
}
