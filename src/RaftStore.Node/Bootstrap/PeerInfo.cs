using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Bootstrap;

/// <summary>How a node introduces itself to one that asks on its peer port.</summary>
public sealed record PeerInfo
{
    /// <summary>Its name.</summary>
    public required string Name { get; init; }

    /// <summary>Its stage.</summary>
    public required NodeStage Stage { get; init; }

    /// <summary>A random number for each start of its process.</summary>
    public required ulong Incarnation { get; init; }

    /// <summary>Its cluster; none until it is formed.</summary>
    public ClusterId Cluster { get; init; }

    /// <summary>Its id in that cluster.</summary>
    public NodeId Id { get; init; }

    /// <summary>Its peer address as it gives it, host:port.</summary>
    public string PeerAddress { get; init; } = "";

    /// <summary>Its client URL as it gives it.</summary>
    public string ClientAddress { get; init; } = "";

    /// <summary>The number of its data directory if it is waiting to join; otherwise 0.</summary>
    public ulong Instance { get; init; }

    /// <summary>How many initial members it is looking for; 0 if none.</summary>
    public int Expect { get; init; }

    /// <summary>Its choice: the list of initial members that it supports; null if it knows too few nodes.</summary>
    public Configuration? InitialMembers { get; init; }

    /// <summary>True if it keeps <see cref="InitialMembers"/> until the others disagree.</summary>
    public bool IsFirm { get; init; }

    /// <summary>IP addresses of its machine in the family on which it does not listen. DNS may list them, but nobody answers there.</summary>
    public IReadOnlyList<string> UnservedAddresses { get; init; } = [];

    /// <summary>True if its cluster has a learner for the node that asks: an operator has added that node, or a replacement for it.</summary>
    public bool ExpectsSender { get; init; }
}
