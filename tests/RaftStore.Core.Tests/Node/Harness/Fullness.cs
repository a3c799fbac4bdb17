namespace RaftStore.Node.Tests.Harness;

/// <summary>Disks that are all full at the same time, because the members of a cluster hold the same data.</summary>
internal static class Fullness
{
    /// <summary>Leaves this many bytes on every disk, and writes until a write is refused.</summary>
    public static void Fill(ReplicaCluster cluster, long freeBytes)
    {
        foreach (TestNode node in cluster.Nodes)
        {
            node.Disk.CapacityBytes = node.Disk.UsedBytes + freeBytes;
        }

        ProposalOutcome outcome = default;
        for (
            int i = 0;
            i < 400 && outcome.Reason is RefusalReason.None or RefusalReason.NoLeader or RefusalReason.Overloaded;
            i++
        )
        {
            // Until the others have reported full disks too, the leader tries to transfer leadership.
            cluster.Run(outcome.Reason == RefusalReason.None ? 0 : 50);
            outcome = cluster.Await(cluster.Write(cluster.Nodes[0], $"full{i}", Incompressible.Text(4000)));
        }

        Assert.Equal((WriteCertainty.NotApplied, RefusalReason.DiskFull), (outcome.Certainty, outcome.Reason));
    }

    /// <summary>Replaces the disks with larger ones.</summary>
    public static void End(ReplicaCluster cluster)
    {
        foreach (TestNode node in cluster.Nodes)
        {
            node.Disk.CapacityBytes = long.MaxValue;
        }
    }
}
