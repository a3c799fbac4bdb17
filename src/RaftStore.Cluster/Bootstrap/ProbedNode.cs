using RaftStore.Storage;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>The node that responded at an address.</summary>
/// <param name="Address">A peer address as host:port, or a client URL.</param>
internal sealed record ProbedNode(string Address, string Name, ClusterId Cluster)
{
    public Standing Standing { get; init; }

    /// <summary>False also if that is unknown, as at a client URL.</summary>
    public bool HasQuorum { get; init; }

    /// <summary>True if its cluster is an ancestor or a successor of this node's.</summary>
    public bool IsRelative { get; init; }

    /// <summary>True if it belongs to an unrelated cluster, and may serve.</summary>
    public bool IsStranger => !IsRelative && Standing == Standing.Serving;

    /// <summary>True if it serves another branch of this cluster's history.</summary>
    public bool IsRival => IsRelative && HasQuorum;

    /// <summary>What to add to a sentence about this node; empty if there is nothing to say.</summary>
    public string Note =>
        Standing switch
        {
            Standing.Superseded => " (superseded)",
            Standing.New or Standing.Held => " (recovered or restored, and waiting)",
            _ when IsRival => " (serving too, although one of the two clusters descends from the other)",
            _ => "",
        };

    /// <summary>Null if no node responded.</summary>
    public static ProbedNode? Of(ProbeResult probe)
    {
        if (probe.Node is not { } node)
        {
            return null;
        }

        return new(probe.Address, node.Name, node.Cluster)
        {
            Standing = node.Lineage.Standing,
            HasQuorum = node.HasQuorum,
        };
    }
}
