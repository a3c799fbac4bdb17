using RaftStore.Node.Messages;

namespace RaftStore.Node.Bootstrap;

/// <summary>What a node reports about itself in response to a probe on its peer port.</summary>
public sealed record PeerInfo
{
    /// <summary>The node's unique name in the cluster.</summary>
    public required string Name { get; init; }

    /// <summary>The node's progress in bootstrapping or joining.</summary>
    public required NodeStage Stage { get; init; }

    /// <summary>A random number that changes each time the node starts.</summary>
    public required ulong Incarnation { get; init; }

    /// <summary>The node's cluster; none until it is formed.</summary>
    public ClusterId Cluster { get; init; }

    /// <summary>The node's id in its cluster.</summary>
    public NodeId Id { get; init; }

    /// <summary>The advertised peer address, host:port.</summary>
    public string PeerAddress { get; init; } = "";

    /// <summary>The advertised client URL.</summary>
    public string ClientAddress { get; init; } = "";

    /// <summary>The instance id of the node's data directory if it is waiting to join; otherwise 0.</summary>
    public ulong Instance { get; init; }

    /// <summary>The value of <c>--bootstrap-expect</c>; 0 if it is not set.</summary>
    public int Expect { get; init; }

    /// <summary>
    /// The initial members that the node has chosen; null if the node has discovered too few nodes to choose.
    /// </summary>
    public Configuration? InitialMembers { get; init; }

    /// <summary>
    /// True if the node has committed to its choice of <see cref="InitialMembers"/>. After committing, a node changes
    /// its member list only if other nodes disagree with the list.
    /// </summary>
    public bool IsFirm { get; init; }

    /// <summary>
    /// The machine's addresses on which the node does not listen, because they belong to the other IP family (IPv4 or
    /// IPv6). DNS may list an address even though the node does not listen on it.
    /// </summary>
    public IReadOnlyList<string> UnboundAddresses { get; init; } = [];

    /// <summary>
    /// True if the probe's sender should join this node's cluster: an operator has added it as a learner, or the
    /// cluster was restored without it.
    /// </summary>
    public bool ExpectsSender { get; init; }

    /// <summary>The newest rules version that the node supports.</summary>
    public RulesVersion MaxRulesVersion { get; init; }

    /// <summary>The node's lineage. Its former addresses are not sent.</summary>
    public Lineage Lineage { get; init; } = Lineage.None;

    /// <summary>True if the node serves: it has a leader, and is connected to a majority of the voters.</summary>
    public bool HasQuorum { get; init; }

    /// <summary>The number of voters in the node's cluster; 0 if the node is not one of them.</summary>
    public int Voters { get; init; }

    /// <inheritdoc cref="Configuration.Evicted"/>
    public ImmutableArray<NodeId> Evicted { get; init; } = [];
}
