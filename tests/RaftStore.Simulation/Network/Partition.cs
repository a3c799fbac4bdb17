namespace RaftStore.Simulation.Network;

/// <summary>
/// Directions that are blocked while this partition exists. Several partitions may block the same direction.
/// </summary>
public sealed class Partition(IReadOnlyList<(NodeId From, NodeId To)> directions)
{
    /// <summary>The blocked directions; the list may contain duplicates.</summary>
    public IReadOnlyList<(NodeId From, NodeId To)> Directions => directions;

    /// <summary>True while the partition exists.</summary>
    public bool IsRaised { get; internal set; }

    /// <summary>Blocks both directions between each machine of one group and each of the other.</summary>
    public static Partition Between(IReadOnlyCollection<NodeId> ones, IReadOnlyCollection<NodeId> others)
    {
        List<(NodeId, NodeId)> directions = [];
        foreach (NodeId one in ones)
        {
            foreach (NodeId other in others)
            {
                directions.Add((one, other));
                directions.Add((other, one));
            }
        }

        return new Partition(directions);
    }
}
