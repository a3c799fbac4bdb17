using RaftStore.Node.Messages;

namespace RaftStore.Node.Bootstrap;

/// <summary>What a node reports about itself in response to a probe on its peer port.</summary>
public sealed record PeerInfo
{
    /// <summary>The node's unique name in the cluster.</summary>
    public required string Name { get; init; }

    /// <summary>How far the node is with bootstrapping or joining.</summary>
    public required NodeStage Stage { get; init; }

    /// <summary>A random number that changes each time the node starts.</summary>
    public required ulong Incarnation { get; init; }

    /// <summary>The node's cluster; none until it is formed.</summary>
    public ClusterId Cluster { get; init; }

    /// <summary>The node's id in that cluster.</summary>
    public NodeId Id { get; init; }

    /// <summary>The advertised peer address, host:port.</summary>
    public string PeerAddress { get; init; } = "";

    /// <summary>The advertised client URL.</summary>
    public string ClientAddress { get; init; } = "";

    /// <summary>The instance id of the node's data directory if it is waiting to join; otherwise 0.</summary>
    public ulong Instance { get; init; }

    /// <summary>The value of <c>--bootstrap-expect</c>; 0 if it is not set.</summary>
    public int Expect { get; init; }

    /// <summary>The list of initial members that the node supports; null if it knows too few nodes.</summary>
    public Configuration? InitialMembers { get; init; }

    /// <summary>True if the node keeps <see cref="InitialMembers"/> until the others disagree.</summary>
    public bool IsFirm { get; init; }

    /// <summary>The machine's IP addresses in the family that the node does not listen on. DNS may list them, but probes there fail.</summary>
    public IReadOnlyList<string> UnservedAddresses { get; init; } = [];

    /// <summary>True if the node's cluster has a learner for the sender of the probe: an operator has added or replaced that member.</summary>
    public bool ExpectsSender { get; init; }
}
