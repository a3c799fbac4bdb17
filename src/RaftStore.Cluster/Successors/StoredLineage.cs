using RaftStore.Storage;

namespace RaftStore.Cluster.Successors;

/// <summary>A node's lineage, as it is on the disk. One task changes it, and any thread may read it.</summary>
/// <param name="save">Makes a new identity durable.</param>
internal sealed class StoredLineage(NodeIdentity identity, Action<NodeIdentity> save)
{
    private volatile Lineage _value = identity.Lineage;

    public Lineage Value => _value;

    public Standing Standing => _value.Standing;

    /// <summary>Why the node does not run, and what to do; null unless it is held or superseded.</summary>
    public string? Obstacle =>
        _value switch
        {
            { Standing: Standing.Superseded, Successors: [var successor, ..] } =>
                $"its cluster {identity.Cluster} is superseded by cluster {successor}, which was recovered or restored from it and has served. "
                    + "This node's data is untouched. To join the new cluster, stop this node, move its data directory away, and start it again. "
                    + "To undo this, stop the new cluster's nodes and this one, and run raftstore recover --data DIR --serve-anyway",
            { Standing: Standing.Held, Ancestors: [var ancestor, ..] } =>
                $"it was recovered or restored from cluster {ancestor}, which still had a quorum. It begins once all old machines refuse connections. "
                    + "To return to the old cluster instead, stop this node, run kvctl member replace for it, and start it with an empty directory. "
                    + "If they are switched off, or to serve beside the old cluster, stop this node, and run raftstore recover --data DIR --serve-anyway",
            _ => null,
        };

    /// <exception cref="Storage.Files.StorageIoException">The new lineage could not be saved.</exception>
    public void Change(Lineage next)
    {
        if (next != _value)
        {
            save(identity with { Lineage = next });
            _value = next;
        }
    }
}
