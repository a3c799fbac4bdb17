using RaftStore.Node.Tests.Harness;
using RaftStore.Node.Tests.Runtime;
using RaftStore.Raft.Log;

namespace RaftStore.Node.Tests.Writes;

/// <summary>Peers and the log get a value compressed, but the limits count its full length.</summary>
public sealed class CompressedWriteTests
{
    [Fact]
    public void Put_ThroughAFollower_IsSentAndLoggedCompressed()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        string value = new('x', 60_000);
        int longestFrame = 0;
        cluster.Filter = (_, _, _, frame) =>
        {
            longestFrame = Math.Max(longestFrame, frame.Length);
            return true;
        };

        cluster.Commit(cluster.Followers[0], "k", value);
        cluster.Run(200);

        Assert.InRange(longestFrame, 1, 1000);
        Assert.All(cluster.Nodes, node => Assert.InRange(node.Log.LogBytes, 1, 5000));
        Assert.All(cluster.Nodes, node => Assert.Equal(value, node.Get("k")));
    }

    [Fact]
    public void Batch_OfValuesThatAlmostVanish_EndsAtTheirFullLength()
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();
        cluster.Run(100);
        long batchesBefore = node.Replica.Counters.AppliedBatches;

        // Four of these fit into a batch.
        string value = new('x', (EntryBatch.SealBytes / 4) - 100);
        Task<ProposalOutcome>[] writes =
        [
            .. Enumerable.Range(0, 40).Select(i => cluster.Write(node, $"k{i}", value).AsTask()),
        ];
        cluster.Settle();

        Assert.All(writes, write => Assert.True(write.IsCompleted));
        Assert.Equal(10, node.Replica.Counters.AppliedBatches - batchesBefore);
    }

    [Fact]
    public void Unapplied_ValuesThatAlmostVanish_AreLimitedByTheirFullLength()
    {
        ReplicaCluster cluster = new(3, NodeLimitsTests.WithFewUnappliedBytes);
        TestNode leader = cluster.RunUntilLeader();
        cluster.Run(100);
        string value = new('x', 2500);
        cluster.Filter = (_, _, channel, _) => channel != PeerChannel.Bulk;
        ValueTask<ProposalOutcome> first = cluster.Write(leader, "first", value);
        cluster.Settle();

        ProposalOutcome second = cluster.Await(cluster.Write(leader, "second", value));

        Assert.Equal(RefusalReason.Overloaded, second.Reason);
        cluster.Filter = null;
        Assert.Equal(WriteCertainty.Applied, cluster.Await(first).Certainty);
        Task<ProposalOutcome>[] later =
        [
            .. "ab".Select(key => cluster.Write(leader, $"{key}", value[..1500]).AsTask()),
        ];
        cluster.Settle();
        Assert.All(later, write =>
            Assert.Equal(WriteCertainty.Applied, ReplicaCluster.Result(new ValueTask<ProposalOutcome>(write)).Certainty)
        );
    }
}
