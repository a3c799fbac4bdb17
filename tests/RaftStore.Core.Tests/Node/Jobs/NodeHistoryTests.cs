using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Node.Tests.Harness;

namespace RaftStore.Node.Tests.Jobs;

/// <summary>Compaction through the cluster, and history that expires while nobody writes.</summary>
public sealed class NodeHistoryTests
{
    private const int ValueBytes = 10;

    [Fact]
    public void Compact_ThroughAFollower_DropsTheSameOnEveryNode()
    {
        const int Versions = 5_000;
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        WriteMany(cluster, leader, Versions);
        TestNode follower = cluster.Followers[0];
        cluster.Run(200);

        KvResult result = cluster
            .Await(
                follower.Replica.WriteAsync(
                    CompactCommand.Encode(Versions - 9),
                    cluster.NowMs + ReplicaCluster.WriteTimeoutMs
                )
            )
            .Result;
        Assert.Equal((KvStatus.Done, Versions + 1L), (result.Status, result.Revision));
        Assert.Equal(Versions - 9, leader.Replica.View!.CompactedRevision);
        Assert.True(leader.Replica.View!.StoredBytes > 11 * ValueBytes);

        cluster.Run(2_000);
        Assert.All(cluster.Nodes, node => Assert.Equal(11 * ValueBytes, node.Replica.View!.StoredBytes));
        Assert.Single(cluster.Nodes.Select(node => node.Replica.View!.Hash).Distinct());

        // Nothing is left to drop, so the cluster is idle again.
        long index = leader.Status.AppliedIndex;
        cluster.Run(60_000);
        Assert.All(cluster.Nodes, node => Assert.Equal(index, node.Status.AppliedIndex));
    }

    [Fact]
    public void Compact_FollowerRestartedMidway_HasTheSameState()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        WriteMany(cluster, leader, 5_000);
        TestNode follower = cluster.Followers[0];
        ValueTask<ProposalOutcome> compact = leader.Replica.WriteAsync(
            CompactCommand.Encode(5_001),
            cluster.NowMs + ReplicaCluster.WriteTimeoutMs
        );
        Assert.Equal(KvStatus.Done, cluster.Await(compact).Result.Status);
        cluster.Run(50);
        follower.Kill();
        Assert.True(leader.Replica.View!.StoredBytes > ValueBytes);
        follower.Start();
        cluster.RunUntil(
            () => cluster.Nodes.TrueForAll(node => node.Replica.View!.StoredBytes == ValueBytes),
            "everything dropped everywhere"
        );
        cluster.Run(500);
        Assert.Single(cluster.Nodes.Select(node => node.Replica.View!.Hash).Distinct());
    }

    [Fact]
    public void Compact_CompactedOrFutureRevision_IsRefused()
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();
        cluster.Commit(node, "a", "1");
        Assert.Equal(KvStatus.FutureRevision, Compact(3));
        Assert.Equal(KvStatus.Done, Compact(2));
        Assert.Equal(KvStatus.AlreadyCompacted, Compact(2));

        KvStatus Compact(long revision) =>
            cluster
                .Await(
                    node.Replica.WriteAsync(
                        CompactCommand.Encode(revision),
                        cluster.NowMs + ReplicaCluster.WriteTimeoutMs
                    )
                )
                .Result.Status;
    }

    [Fact]
    public void History_ExpiredInAnIdleCluster_IsDropped()
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();
        WriteMany(cluster, node, 1_500);
        cluster.Await(node.Replica.WriteAsync(StoreWriting.Setting("historyAge", 600_000), cluster.NowMs + 1000));
        cluster.Run(60_000);
        Assert.Equal(0, node.Replica.View!.CompactedRevision);
        Assert.InRange(node.Status.AppliedIndex, 1_500, 1_500 + 3);

        cluster.Run(600_000);
        Assert.Equal(501, node.Replica.View!.CompactedRevision);
        long index = node.Status.AppliedIndex;
        cluster.Run(60_000);
        Assert.Equal(index, node.Status.AppliedIndex);
    }

    [Fact]
    public void History_LeaderWithoutAQuorum_AppendsOneEntryAndNoMore()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        WriteMany(cluster, leader, 1_500);
        long durable = leader.Status.DurableIndex;
        cluster.Isolate(leader);
        cluster.Run(30_000);
        Assert.InRange(leader.Status.DurableIndex, durable, durable + 2);
        cluster.Heal();
        cluster.RunUntilLeader();
        cluster.Run(3_000);
        Assert.Single(cluster.Nodes.Select(node => node.Replica.View!.Hash).Distinct());
    }

    private static void WriteMany(ReplicaCluster cluster, TestNode node, int count)
    {
        for (int written = 0; written < count; written += 100)
        {
            List<ValueTask<ProposalOutcome>> writes =
            [
                .. Enumerable.Range(written, 100).Select(_ => cluster.Write(node, "k", "123456789")),
            ];
            writes.ForEach(write => Assert.Equal(WriteCertainty.Applied, cluster.Await(write).Certainty));
        }
    }
}
