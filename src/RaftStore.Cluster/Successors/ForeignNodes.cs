using System.Collections.Immutable;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Storage;

namespace RaftStore.Cluster.Successors;

/// <summary>The nodes of other clusters at the addresses of this node's peers, and the rules for stray nodes.</summary>
/// <param name="IsOutnumbering">
/// True if the strangers among them are at least as many as this cluster's remaining voters. One stray node must not
/// take a majority out of service.
/// </param>
internal sealed record ForeignNodes(ImmutableArray<ProbedNode> Nodes, bool IsOutnumbering)
{
    /// <summary>What a stray node tells its operator.</summary>
    public const string StrayAdvice =
        "its data directory formed a cluster alone, but its flags name other nodes, and none of them has joined it. "
        + "To join their cluster, stop it, and move the directory away. To serve its own data, start it without --cluster, --join or --discover";

    /// <summary>No other cluster was found.</summary>
    public static ForeignNodes None { get; } = new([], IsOutnumbering: false);

    /// <summary>Judges the nodes that a round has found.</summary>
    /// <param name="disconnected">The addresses of the voters that have no connection to this node.</param>
    public static ForeignNodes Of(List<ProbedNode> foreign, int voters, string[] disconnected)
    {
        ImmutableArray<ProbedNode> nodes = [.. foreign.DistinctBy(other => (other.Cluster, other.Name))];

        // A voter is displaced if a stranger responds at its address.
        int displaced = disconnected.Count(address =>
            foreign.Exists(other => other.IsStranger && other.Address == address)
        );
        return new(nodes, IsOutnumbering: nodes.Count(node => node.IsStranger) >= voters - displaced);
    }

    /// <summary>
    /// True if a directory formed a cluster alone, although the flags name other nodes. A recovered or restored
    /// directory begins alone on purpose.
    /// </summary>
    public static bool IsStray(ServerSettings settings, NodeIdentity identity) =>
        identity is { InitialMembers.Members.Length: 1, Lineage.FormerAddresses: [] }
        && settings
            is { InitialMembers.Length: > 1 }
                or { Join.IsEmpty: false }
                or { Discover: not null, BootstrapExpect: not 1 };
}
