using RaftStore.Kv;
using RaftStore.Node.Codec;
using RaftStore.Node.Messages;
using RaftStore.Node.Tests.Codec;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;
using RaftStore.Storage;

namespace RaftStore.Node.Tests.Corruption;

/// <summary>Members compare their states. One that is wrong serves nobody and does not lead.</summary>
public sealed class CorruptionCheckerTests
{
    [Fact]
    public void States_Equal_QuarantineNobody()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        for (int i = 0; i < 1100; i++)
        {
            _ = cluster.Write(cluster.Leader, $"k{i}", "v").AsTask();
        }

        cluster.Run(5000);
        Assert.All(cluster.Nodes, node => Assert.Null(node.Status.Divergence));
        Assert.All(cluster.Nodes, node => Assert.Equal(1000, node.Replica.View!.RecordedHashes[^1].Index));
    }

    // Defect: another build may have other defaults before the first command. Next to one, healthy nodes quarantined
    // themselves.
    [Fact]
    public void EmptyState_HashedOtherwiseByAnotherBuild_QuarantinesNobody()
    {
        ReplicaCluster cluster = new(3);
        TestNode node = cluster[1];
        (cluster[2].IsPaused, cluster[3].IsPaused) = (true, true);
        EntryBatch noOp = EntryBatch.Seal(
            new EntryId(1, 1),
            clusterTimeMs: 0,
            EntryKind.NoOp,
            [ReadOnlyMemory<byte>.Empty]
        );
        Receive(new AppendEntries(cluster[2].Id, node.Id, Term: 1, EntryId.Zero, [noOp], LeaderCommit: 1));
        cluster.RunUntil(() => node.Status.AppliedIndex == 1, "the no-op is applied");

        StateHash other = new(1, new string('1', 32));
        Receive(new StateHashReport(cluster[2].Id, node.Id, Term: 1, other, WantsResponse: false));
        Receive(new StateHashReport(cluster[3].Id, node.Id, Term: 1, other, WantsResponse: false));
        cluster.Run(5000);

        Assert.Null(node.Status.Divergence);

        void Receive(Message message)
        {
            byte[] frame = FrameSamples.Bytes(
                MessageEncoder.Encode(ReplicaCluster.ClusterId, message, out PeerChannel channel)
            );
            Assert.Null(node.Replica.Receive(message.From, channel, frame));
        }
    }

    [Fact]
    public void Follower_StateDiffers_IsQuarantined()
    {
        ReplicaCluster cluster = new(3);
        TestNode wrong = cluster.RunUntilLeader() == cluster[1] ? cluster[2] : cluster[1];
        cluster.Commit(cluster.Leader, "a", "1");
        Tampering.Corrupt(cluster, wrong);

        cluster.RunUntil(() => wrong.Status.Divergence is not null, "the wrong node is quarantined", limitMs: 10_000);
        cluster.Run(5000);

        Assert.All(cluster.Nodes.Where(node => node != wrong), node => Assert.Null(node.Status.Divergence));
        QuarantineInfo report = wrong.Status.Divergence!;
        Assert.True(report.HasMajority);
        Assert.NotEqual(report.OwnHash, report.OtherHash);
        Assert.Equal(RefusalReason.Diverged, cluster.Await(cluster.Read(wrong)));
        ProposalOutcome refused = cluster.Await(cluster.Write(wrong, "b", "1"));
        Assert.Equal((WriteCertainty.NotApplied, RefusalReason.Diverged), (refused.Certainty, refused.Reason));
        cluster.Commit(cluster.Leader, "b", "1");
    }

    [Fact]
    public void QuarantinedNode_ReadWaitingForARevision_IsRefused()
    {
        ReplicaCluster cluster = new(3);
        TestNode wrong = cluster.RunUntilLeader() == cluster[1] ? cluster[2] : cluster[1];
        cluster.Commit(cluster.Leader, "a", "1");
        ValueTask<RefusalReason> waiting = wrong.Replica.WaitForRevisionAsync(5, cluster.NowMs + 60_000);
        Tampering.Corrupt(cluster, wrong);
        cluster.RunUntil(() => wrong.Status.Divergence is not null, "the wrong node is quarantined", limitMs: 10_000);

        cluster.Commit(cluster.Leader, "b", "1");
        Assert.Equal(RefusalReason.Diverged, cluster.Await(waiting));
        Assert.Equal(
            RefusalReason.Diverged,
            cluster.Await(wrong.Replica.WaitForRevisionAsync(1, cluster.NowMs + 5000))
        );
        Assert.Null(cluster.Await(wrong.Replica.CaptureAsync()));
    }

    [Fact]
    public void Leader_StateDiffers_StepsDown()
    {
        ReplicaCluster cluster = new(3);
        TestNode wrong = cluster.RunUntilLeader();
        cluster.Commit(wrong, "a", "1");
        Tampering.Corrupt(cluster, wrong);

        cluster.RunUntil(() => wrong.Status.Divergence is not null, "the wrong node is quarantined", limitMs: 10_000);
        Assert.NotEqual(RaftRole.Leader, wrong.Status.Role);
        cluster.RunUntilReplaced(wrong);
        cluster.Run(20_000);

        Assert.NotEqual(wrong, cluster.Leader);
        cluster.Commit(cluster.Leader, "b", "1");

        // It still votes and replicates: the new leader needs it for a majority.
        cluster.Isolate(cluster.Followers.Single(node => node != wrong));
        cluster.Commit(cluster.Leader, "c", "1");
    }

    [Fact]
    public void TwoMembers_StatesDiffer_BothStop()
    {
        ReplicaCluster cluster = new(2);
        TestNode wrong = cluster.RunUntilLeader();
        cluster.Commit(wrong, "a", "1");
        Tampering.Corrupt(cluster, wrong);

        cluster.RunUntil(
            () => cluster.Nodes.TrueForAll(node => node.Status.Divergence is { HasMajority: false }),
            "both stop",
            limitMs: 10_000
        );
    }
}
