using RaftStore.Node.Codec;
using RaftStore.Node.Tests.Harness;
using RaftStore.Node.Tests.Snapshots;

namespace RaftStore.Node.Tests.Corruption;

/// <summary>A quarantine survives restarts, and ends when an operator asks for a repair: the node then has the leader's state, whatever happens on
/// the way.</summary>
public sealed class StateRepairTests
{
    [Fact]
    public void QuarantinedNode_Restarted_StaysQuarantined()
    {
        TestCluster cluster = Started(out TestNode wrong);
        DivergenceReport report = wrong.Status.Divergence!;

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
    public void Repair_Requested_EndsTheQuarantine()
    {
        TestCluster cluster = Started(out TestNode wrong);

        AdminOutcome outcome = Repair(cluster, wrong, wrong);

        Assert.Equal((AdminResult.Done, wrong.Id), (outcome.Result, outcome.Member));
        Assert.True(outcome.Repair.Index > 0);
        AssertRight(cluster, wrong);
        wrong.Kill();
        wrong.Start();
        cluster.Run(5000);
        AssertRight(cluster, wrong);

        // It serves, leads if necessary, and is caught again if it is wrong again.
        Assert.Equal(AdminResult.Done, cluster.Await(cluster.Leader.Replica.TransferLeadershipAsync(wrong.Id, cluster.NowMs + 5000)).Result);
        cluster.RunUntil(() => cluster.LeaderOrNull == wrong, "the repaired node leads");
        cluster.Commit(wrong, "b", "1");
        Tampering.Quarantine(cluster, wrong);
    }

    [Fact]
    public void Repair_RequestedElsewhere_ReachesTheQuarantinedNode()
    {
        TestCluster cluster = Started(out TestNode wrong);
        TestNode other = cluster.Followers.Single(node => node != wrong);

        AdminOutcome outcome = Repair(cluster, other, wrong);

        Assert.Equal((AdminResult.Done, wrong.Id), (outcome.Result, outcome.Member));
        Assert.True(outcome.Repair.Index > 0);
        AssertRight(cluster, wrong);
    }

    [Fact]
    public void Repair_NotQuarantined_IsRefused()
    {
        TestCluster cluster = Started(out TestNode wrong);
        TestNode right = cluster.Followers.Single(node => node != wrong);

        Assert.Equal(AdminResult.NotQuarantined, Repair(cluster, right, right).Result);
        Assert.Equal(AdminResult.NotQuarantined, Repair(cluster, wrong, cluster.Leader).Result);
        Assert.NotNull(wrong.Status.Divergence);
    }

    [Fact]
    public void Repair_NoLeader_IsRefusedUntilThereIsOne()
    {
        TestCluster cluster = Started(out TestNode wrong);
        foreach (TestNode right in cluster.Nodes.Where(node => node != wrong))
        {
            right.IsPaused = true;
        }

        cluster.Run(3000);
        Assert.Equal(AdminResult.TimedOut, Repair(cluster, wrong, wrong).Result);
        Assert.Equal(RepairStage.None, wrong.Status.Repair.Stage);

        foreach (TestNode right in cluster.Nodes)
        {
            right.IsPaused = false;
        }

        cluster.RunUntilLeader();
        Assert.Equal(AdminResult.Done, Repair(cluster, wrong, wrong).Result);
        AssertRight(cluster, wrong);
    }

    [Fact]
    public void Repair_LeaderLostForLong_ContinuesByItself()
    {
        TestCluster cluster = Started(out TestNode wrong);
        List<TestNode> others = [.. cluster.Nodes.Where(node => node != wrong)];
        others.ForEach(node => node.IsPaused = true);

        Assert.Equal(AdminResult.TimedOut, Repair(cluster, wrong, wrong).Result);
        Assert.Equal(RepairStage.Waiting, wrong.Status.Repair.Stage);

        others.ForEach(node => node.IsPaused = false);
        cluster.RunUntil(() => wrong.Status.Divergence is null, "it is repaired");
        AssertRight(cluster, wrong);
    }

    [Fact]
    public void Repair_TakesLong_ReportsItsProgress()
    {
        TestCluster cluster = Started(out TestNode wrong, largeValues: 20);
        TestNode leader = cluster.Leader;
        int chunks = 0;
        cluster.Filter = (_, to, channel, _) => channel != PeerChannel.Snapshot || to != wrong.Id || ++chunks <= 3;

        AdminOutcome first = Repair(cluster, leader, wrong);
        AdminOutcome second = Repair(cluster, wrong, wrong);

        Assert.Equal((AdminResult.Repairing, AdminResult.Repairing), (first.Result, second.Result));
        Assert.Equal(RepairStage.Receiving, second.Repair.Stage);
        Assert.InRange(second.Repair.ReceivedBytes, 1, second.Repair.LengthBytes - 1);
        Assert.NotNull(wrong.Status.Divergence);
        cluster.Filter = null;
        cluster.RunUntil(() => wrong.Status.Divergence is null, "it is repaired");
        AssertRight(cluster, wrong);
    }

    [Fact]
    public void Repair_DuringWrites_LosesNone()
    {
        TestCluster cluster = Started(out TestNode wrong, largeValues: 20);
        TestNode leader = cluster.Leader;
        TestNode other = cluster.Followers.Single(node => node != wrong);
        int chunks = 0;
        cluster.Filter = (_, to, channel, _) => channel != PeerChannel.Snapshot || to != wrong.Id || ++chunks <= 3;
        ValueTask<AdminOutcome> repair = wrong.Replica.RepairAsync(wrong.Id, trusts: false, cluster.NowMs + 60_000);
        cluster.RunUntil(() => chunks > 3, "some chunks came");

        // Without the other follower, the node under repair has to acknowledge each of these.
        cluster.Isolate(other);
        for (int i = 0; i < 300; i++)
        {
            cluster.Commit(leader, $"during{i}", "y");
        }

        Assert.True(wrong.Status.AppliedIndex < wrong.Status.CommitIndex);
        cluster.Filter = null;
        Assert.Equal(AdminResult.Done, cluster.Await(repair).Result);
        Assert.True(wrong.Status.Repair.Index < wrong.Status.CommitIndex);
        cluster.Run(1000);
        Assert.Equal("y", wrong.Get("during299"));
        cluster.Heal();
        AssertRight(cluster, wrong);
    }

    [Fact]
    public void Repair_TooManyEntriesHeldBack_Recovers()
    {
        TestCluster cluster = Started(out TestNode wrong);
        cluster.Filter = (_, to, channel, _) => channel != PeerChannel.Snapshot || to != wrong.Id;
        ValueTask<AdminOutcome> repair = wrong.Replica.RepairAsync(wrong.Id, trusts: false, cluster.NowMs + 600_000);
        cluster.Run(100);
        string value = new('v', 200_000);
        for (int i = 0; i < 400; i++)
        {
            cluster.Commit(cluster.Leader, $"large{i % 3}", value);
        }

        Assert.InRange(wrong.Replica.Core.UnappliedBytes, 60L << 20, 68L << 20);
        cluster.Filter = null;
        Assert.Equal(AdminResult.Done, cluster.Await(repair).Result);
        AssertRight(cluster, wrong);
    }

    [Fact]
    public void Repair_LeaderDiesMidway_UsesTheNextLeader()
    {
        TestCluster cluster = Started(out TestNode wrong, nodes: 5, largeValues: 20);
        TestNode leader = cluster.Leader;
        int chunks = 0;
        cluster.Filter = (from, to, channel, _) => channel != PeerChannel.Snapshot || to != wrong.Id || from != leader.Id || ++chunks <= 3;
        ValueTask<AdminOutcome> repair = wrong.Replica.RepairAsync(wrong.Id, trusts: false, cluster.NowMs + 120_000);
        cluster.RunUntil(() => chunks > 3, "some chunks came");

        leader.Kill();
        cluster.RunUntilReplaced(leader);
        cluster.Commit(cluster.Leader, "next", "1");

        Assert.Equal(AdminResult.Done, cluster.Await(repair).Result);
        leader.Start();
        AssertRight(cluster, wrong);
        Assert.Equal("1", wrong.Get("next"));
    }

    [Fact]
    public void Repair_LeaderSendsNothing_AsksAgain()
    {
        TestCluster cluster = Started(out TestNode wrong);
        TestNode leader = cluster.Leader;
        leader.IsWorkerStalled = true;
        ValueTask<AdminOutcome> repair = wrong.Replica.RepairAsync(wrong.Id, trusts: false, cluster.NowMs + 120_000);
        cluster.Run(1000);
        cluster.Commit(leader, "meanwhile", "1");
        long keptBackAt = wrong.Status.AppliedIndex;
        cluster.RunUntil(() => wrong.Status.AppliedIndex > keptBackAt, "it begins again", limitMs: 40_000);

        leader.IsWorkerStalled = false;
        Assert.Equal(AdminResult.Done, cluster.Await(repair).Result);
        AssertRight(cluster, wrong);
    }

    [Fact]
    public void Repair_WrongStateInASnapshot_SurvivesARestart()
    {
        // A snapshot is taken before the wrong state is noticed, so without a repair every start would load it again.
        TestCluster cluster = new(3, options => Small(options, snapshotLogBytes: 100_000), segmentBytes: 256 << 10);
        TestNode wrong = Follower(cluster);
        cluster.Filter = (_, _, _, frame) => frame[12] != (byte)FrameKind.StateHash;
        Tampering.Corrupt(cluster, wrong);
        long before = wrong.Status.SnapshotIndex;
        for (int i = 0; wrong.Status.SnapshotIndex == before; i++)
        {
            cluster.Commit(cluster.Leader, $"k{i}", new string('v', 5000));
        }

        cluster.Filter = null;
        cluster.RunUntil(() => wrong.Status.Divergence is not null && Tampering.IsMarked(wrong), "it is found out", limitMs: 10_000);
        AdminOutcome outcome = Repair(cluster, wrong, wrong);

        Assert.Equal((AdminResult.Done, wrong.Status.SnapshotIndex), (outcome.Result, outcome.Repair.Index));
        AssertRight(cluster, wrong);
        wrong.Kill();
        wrong.Start();
        AssertRight(cluster, wrong);
    }

    [Fact]
    public void QuarantinedNode_LogGrows_InstallsTheLeadersSnapshot()
    {
        TestCluster cluster = Started(out TestNode wrong, snapshotLogBytes: 100_000);
        long before = wrong.Replica.Counters.SnapshotsTaken;
        for (int i = 0; i < 100; i++)
        {
            cluster.Commit(cluster.Leader, $"k{i}", new string('v', 5000));
        }

        cluster.RunUntil(() => wrong.Replica.Counters.SnapshotsInstalled > 0, "it takes the leader's snapshot");
        Assert.Equal(before, wrong.Replica.Counters.SnapshotsTaken);
        Assert.NotNull(wrong.Status.Divergence);
        Assert.True(Tampering.IsMarked(wrong));
        Assert.Equal(AdminResult.Done, Repair(cluster, wrong, wrong).Result);
        AssertRight(cluster, wrong);
    }

    [Fact]
    public void TwoMembers_OneTrusted_RepairsTheOther()
    {
        TestCluster cluster = new(2);
        TestNode wrong = cluster.RunUntilLeader();
        TestNode right = cluster.Followers.Single();
        cluster.Commit(wrong, "a", "1");
        Tampering.Corrupt(cluster, wrong);
        cluster.RunUntil(() => cluster.Nodes.TrueForAll(node => node.Status.Divergence is not null && Tampering.IsMarked(node)), "both stop", limitMs: 10_000);
        Assert.Equal(AdminResult.TimedOut, Repair(cluster, wrong, wrong).Result);
        foreach (TestNode node in cluster.Nodes)
        {
            node.Kill();
            node.Start();
        }

        cluster.Run(10_000);
        Assert.Null(cluster.LeaderOrNull);

        Assert.Equal(AdminResult.Done, Repair(cluster, right, right, trusts: true).Result);
        Assert.False(Tampering.IsMarked(right));
        cluster.RunUntil(() => cluster.LeaderOrNull == right, "the trusted node leads");
        Assert.Equal(AdminResult.Done, Repair(cluster, right, wrong).Result);
        cluster.Commit(right, "b", "1");
        AssertRight(cluster, wrong);
    }

    [Fact]
    public void Trust_AgainstAMajority_IsRefused()
    {
        TestCluster cluster = Started(out TestNode wrong);

        Assert.Equal(AdminResult.MajorityDiffers, Repair(cluster, wrong, wrong, trusts: true).Result);
        Assert.NotNull(wrong.Status.Divergence);
        Assert.True(Tampering.IsMarked(wrong));
    }

    [Fact]
    public void Repair_CrashAtAnyStep_LeavesTheMarkOrTheRightState()
    {
        int marked = 0;
        int repaired = 0;
        for (int steps = 0; repaired < 3; steps++)
        {
            Assert.True(steps < 500, "the repair never ends");
            TestCluster cluster = Started(out TestNode wrong, largeValues: 2);
            _ = wrong.Replica.RepairAsync(wrong.Id, trusts: false, cluster.NowMs + 60_000).AsTask();
            for (int i = 0; i < steps; i++)
            {
                // Only ticks need time to pass.
                _ = cluster.Nodes[i % 3].Step() | cluster.DeliverOne();
                cluster.Elapse(i % 3 == 0 ? 10 : 0);
            }

            wrong.Kill();
            wrong.Start();
            cluster.Run(3000);
            if (wrong.Status.Divergence is null)
            {
                repaired++;
            }
            else
            {
                marked++;
                Assert.True(Tampering.IsMarked(wrong));
                Assert.Equal(AdminResult.Done, Repair(cluster, wrong, wrong).Result);
            }

            AssertRight(cluster, wrong);
        }

        Assert.True(marked > 10, $"{marked} crashes before the end are too few to have met every step");
    }

    private static NodeOptions Small(NodeOptions options, long snapshotLogBytes) => options with
    {
        SnapshotLogBytes = snapshotLogBytes,
        SnapshotChunkBytes = 16 << 10,
    };

    private static TestNode Follower(TestCluster cluster)
    {
        TestNode leader = cluster.RunUntilLeader();
        return cluster.Nodes.First(node => node != leader);
    }

    /// <summary>A cluster with some data and one quarantined follower.</summary>
    private static TestCluster Started(out TestNode wrong, int nodes = 3, int largeValues = 0, long snapshotLogBytes = 256 << 20)
    {
        TestCluster cluster = new(nodes, options => Small(options, snapshotLogBytes));
        wrong = Follower(cluster);
        cluster.Commit(cluster.Leader, "a", "1");
        for (int i = 0; i < largeValues; i++)
        {
            cluster.Commit(cluster.Leader, $"large{i}", NodeSnapshotTests.ValueOf(i, 20_000));
        }

        Tampering.Quarantine(cluster, wrong);
        return cluster;
    }

    private static AdminOutcome Repair(TestCluster cluster, TestNode asked, TestNode wrong, bool trusts = false)
        => cluster.Await(asked.Replica.RepairAsync(wrong.Id, trusts, cluster.NowMs + 5000));

    /// <summary>Whether its data and hash match the others', it is not quarantined, and it serves.</summary>
    private static void AssertRight(TestCluster cluster, TestNode wrong)
    {
        cluster.RunUntilLeader();
        cluster.Commit(cluster.Leader, "after", "2");
        cluster.Run(3000);
        Assert.All(cluster.Nodes, node => Assert.Null(node.Status.Divergence));
        Assert.All(cluster.Nodes, node => Assert.Equal(
            (cluster.Leader.Replica.View!.AppliedIndex, cluster.Leader.Replica.View!.Hash), (node.Replica.View!.AppliedIndex, node.Replica.View!.Hash)));
        Assert.Equal(("1", "x", "2"), (wrong.Get("a") ?? "1", wrong.Get("corrupted"), wrong.Get("after")));
        Assert.False(Tampering.IsMarked(wrong));
        Assert.Equal(RefusalReason.None, cluster.Await(cluster.Read(wrong)));
    }
}
