using RaftStore.Kv.Commands;
using RaftStore.Node.Tests.Harness;
using RaftStore.Node.Tests.Snapshots;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;

namespace RaftStore.Node.Tests.Corruption;

/// <summary>
/// A quarantine never ends. Until it is replaced, the node helps the quorum as far as it can without taking a snapshot.
/// </summary>
public sealed class QuarantineTests
{
    private const int SnapshotLogBytes = 100_000;
    private const int ValueBytes = 5000;

    /// <summary>Enough writes for ten snapshots.</summary>
    private const int ManyWrites = 10 * SnapshotLogBytes / ValueBytes;

    [Fact]
    public void QuarantinedNode_Restarted_StaysQuarantined()
    {
        ReplicaCluster cluster = Started(out TestNode wrong);
        QuarantineInfo report = wrong.Status.Divergence!;

        wrong.Kill();
        wrong.Start();
        Assert.Equal(report, wrong.Status.Divergence);
        cluster.Run(10_000);

        Assert.Equal(report, wrong.Status.Divergence);
        Assert.Equal(RefusalReason.Diverged, cluster.Await(cluster.Read(wrong)));
        Assert.Equal(RefusalReason.Diverged, cluster.Await(cluster.Write(wrong, "b", "1")).Reason);
        cluster.Isolate(cluster.Followers.Single(node => node != wrong));
        cluster.Commit(cluster.Leader, "c", "1");
        Assert.NotEqual(wrong, cluster.Leader);
    }

    [Fact]
    public void Mark_DiskFull_IsWrittenOnceThereIsSpace()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        TestNode wrong = cluster.Followers[0];
        Tampering.Corrupt(cluster, wrong);
        wrong.Disk.CapacityBytes = wrong.Disk.UsedBytes;
        cluster.RunUntil(() => wrong.Status.Divergence is not null, "the wrong node is quarantined");
        cluster.Run(3000);
        Assert.False(Tampering.IsMarked(wrong));

        wrong.Disk.CapacityBytes = long.MaxValue;

        cluster.RunUntil(() => Tampering.IsMarked(wrong), "the quarantine is written down");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void QuarantinedNode_LeaderKeepsItsWholeLog_AcceptsNoEntriesUntilItHasASnapshot(bool restarts)
    {
        ReplicaCluster cluster = Started(out TestNode wrong, keptBytes: 1 << 30);
        for (int i = 0; i < ManyWrites; i++)
        {
            cluster.Commit(cluster.Leader, "k", NodeSnapshotTests.ValueOf(i, ValueBytes));
            if (restarts && i % 20 == 0)
            {
                wrong.Kill();
                wrong.Start();
            }
        }

        Assert.InRange(wrong.Log.LogBytes, 3 * SnapshotLogBytes, 4 * SnapshotLogBytes);
        Assert.Equal(0, wrong.Status.SnapshotIndex);

        cluster.Run(5000);

        Assert.NotEqual(0, wrong.Replica.Counters.SnapshotsInstalled);
        Assert.Equal(0, wrong.Replica.Counters.SnapshotsTaken);
        Assert.Equal(0, wrong.Replica.Core.UnappliedBytes);
    }

    [Fact]
    public void QuarantinedNode_LogGrows_KeepsTheLeadersSnapshotAndStaysQuarantined()
    {
        ReplicaCluster cluster = Started(out TestNode wrong);
        for (int i = 0; i < ManyWrites; i++)
        {
            cluster.Commit(cluster.Leader, "k", NodeSnapshotTests.ValueOf(i, ValueBytes));

            // The limit grows with the snapshot, so keep the state small.
            cluster.Await(
                cluster.Leader.Replica.WriteAsync(
                    CompactCommand.Encode(cluster.Leader.Replica.View!.Revision),
                    cluster.NowMs + 5000
                )
            );
            cluster.Run(100);
            Assert.InRange(wrong.Log.LogBytes, 0, 4 * SnapshotLogBytes);
        }

        Assert.NotEqual(0, wrong.Status.SnapshotIndex);
        Assert.Equal(0, wrong.Replica.Counters.SnapshotsTaken);
        Assert.Equal(RefusalReason.Diverged, cluster.Await(cluster.Read(wrong)));
        AdminOutcome transfer = cluster.Await(
            cluster.Leader.Replica.TransferLeadershipAsync(wrong.Id, cluster.NowMs + 5000)
        );
        Assert.NotEqual(AdminResult.Done, transfer.Result);
        Assert.NotEqual(wrong, cluster.Leader);
    }

    [Fact]
    public void QuarantinedNode_NeededForTheQuorum_PutsGoOnAndADeadVoterCanBeReplaced()
    {
        ReplicaCluster cluster = Started(out TestNode wrong);
        TestNode leader = cluster.Leader;
        TestNode dead = cluster.Followers.Single(node => node != wrong);
        dead.Kill();
        for (int i = 0; i < ManyWrites; i++)
        {
            ProposalOutcome outcome = cluster.Await(
                cluster.Write(leader, "k", NodeSnapshotTests.ValueOf(i, ValueBytes))
            );
            if (outcome.Reason != RefusalReason.None)
            {
                Assert.Equal((WriteCertainty.NotApplied, RefusalReason.DiskFull), (outcome.Certainty, outcome.Reason));
                cluster.Run(5000);
            }

            cluster.Await(
                leader.Replica.WriteAsync(CompactCommand.Encode(leader.Replica.View!.Revision), cluster.NowMs + 5000)
            );
            cluster.Commit(leader, "small", "1");
            Assert.InRange(wrong.Log.LogBytes, 0, 4 * SnapshotLogBytes);
        }

        Assert.Equal(0, wrong.Replica.Counters.SnapshotsTaken);

        NodeId id = leader.Status.Configuration.NextId;
        LearnerAddition addition = new($"n{id}", $"peer{id}:1", "", AutoPromote: true, dead.Id, Instance: id.Value);
        Assert.Equal(
            AdminResult.Done,
            cluster.Await(leader.Replica.ChangeMembershipAsync(addition, cluster.NowMs + 5000)).Result
        );
        TestNode successor = new(cluster, id) { JoinedWith = leader.Status.Configuration };
        cluster.Nodes.Add(successor);
        successor.Start();
        cluster.RunUntil(
            () => leader.Status.Configuration is { IsJoint: false } members && members.IsVoter(id),
            "the successor has a vote"
        );
        cluster.Run(1000);
        cluster.Commit(leader, "k", "again");
    }

    // Defect: the others had committed without it until its log was at the limit. Then nothing could commit any more,
    // not even a change of members.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void QuarantinedNode_NeededOnlyAfterItsLogReachedTheLimit_CatchesUpFromASnapshot(bool losesLeader)
    {
        ReplicaCluster cluster = Started(out TestNode wrong, keptBytes: 1 << 30);
        for (int i = 0; i < ManyWrites; i++)
        {
            cluster.Commit(cluster.Leader, "k", NodeSnapshotTests.ValueOf(i, ValueBytes));
        }

        Assert.True(wrong.Replica.Core.LastEntry.Index < cluster.Leader.Replica.Core.CommitIndex);
        TestNode dead = losesLeader ? cluster.Leader : cluster.Followers.Single(node => node != wrong);

        dead.Kill();
        cluster.Run(10_000);

        cluster.Commit(cluster.Leader, "k", "again");
        Assert.Equal(RefusalReason.None, cluster.Await(cluster.Read(cluster.Leader)));
        Assert.Equal(RefusalReason.Diverged, cluster.Await(cluster.Read(wrong)));
    }

    // Defect: the node had every entry that the leader had committed, so it refused the leader's snapshot, and the next
    // entry as well.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void QuarantinedNode_NeededWhenItsLogIsAtTheLimitWithoutLag_ClusterCommitsAgain(bool losesLeader)
    {
        ReplicaCluster cluster = Started(out TestNode wrong, keptBytes: 1 << 30);
        cluster.Commit(cluster.Leader, "k", NodeSnapshotTests.ValueOf(1, 4 * SnapshotLogBytes));
        cluster.RunUntil(
            () => wrong.Replica.Core.CommitIndex == cluster.Leader.Replica.Core.CommitIndex,
            "the node has no lag"
        );
        TestNode dead = losesLeader ? cluster.Leader : cluster.Followers.Single(node => node != wrong);

        dead.Kill();
        cluster.Run(10_000);

        cluster.Commit(cluster.Leader, "k", "again");
        wrong.Kill();
        wrong.Start();
        cluster.Run(10_000);
        cluster.Commit(cluster.Leader, "k", "after the restart");
        Assert.Equal(RefusalReason.Diverged, cluster.Await(cluster.Read(wrong)));
    }

    /// <summary>A cluster with some data and one quarantined follower.</summary>
    private static ReplicaCluster Started(out TestNode wrong, long keptBytes = 0)
    {
        ReplicaCluster cluster = new(
            3,
            options => NodeSnapshotTests.Small(options) with { SnapshotLogBytes = SnapshotLogBytes },
            segmentBytes: 256 << 10,
            keptBytes: keptBytes
        );
        cluster.RunUntilLeader();
        wrong = cluster.Followers[0];
        cluster.Commit(cluster.Leader, "a", "1");
        Tampering.Quarantine(cluster, wrong);
        return cluster;
    }
}
