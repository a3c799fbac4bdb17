using RaftStore.Node.Snapshots;
using RaftStore.Node.Tests.Harness;
using RaftStore.Node.Tests.Snapshots;
using RaftStore.Raft.Protocol;

namespace RaftStore.Node.Tests.Corruption;

/// <summary>A repair on a node whose disk holds a newer snapshot than its state.</summary>
public sealed class RepairBesideSnapshotTests
{
    // Defect: the node accepted the older snapshot, which was not the newest on the disk, and stopped when it was told to load it.
    [Fact]
    public void Repair_NodeHasANewerSnapshot_TakesNoOlderOne()
    {
        TestCluster cluster = new(3);
        cluster.RunUntilLeader();
        TestNode wrong = cluster.Followers[0];
        Tampering.Quarantine(cluster, wrong);
        cluster.Isolate(wrong);
        InstallSnapshot older = Next(cluster);
        InstallSnapshot newer = Next(cluster);

        // It gets all missing entries at once but applies them one at a time. So it knows more than it has applied, and does not need the snapshot
        // sent to it before.
        wrong.UsPerStep = 10_000;
        cluster.Heal();
        cluster.CreepUntil(() => wrong.Status.CommitIndex >= newer.Snapshot.LastIncluded.Index);
        WholeSnapshot.Receive(cluster, wrong, new StoreChunkJob(newer));
        wrong.Step();
        Assert.Equal(newer.Snapshot.LastIncluded.Index, wrong.Status.SnapshotIndex);
        Assert.InRange(wrong.Status.AppliedIndex, 1, older.Snapshot.LastIncluded.Index - 1);

        // Another leader has an older snapshot.
        ValueTask<AdminOutcome> repair = wrong.Replica.RepairAsync(wrong.Id, trusts: false, cluster.NowMs + 60_000);
        wrong.Step();
        Assert.Equal(RepairStage.Waiting, wrong.Status.Repair.Stage);
        WholeSnapshot.Deliver(older, wrong);

        Assert.Equal(AdminResult.Done, cluster.Await(repair).Result);
        cluster.RunUntilCaughtUp(wrong);
        cluster.AssertHasLeadersState(wrong);
    }

    private static InstallSnapshot Next(TestCluster cluster)
    {
        NodeSnapshotTests.Fill(cluster, cluster.Leader, 50, valueBytes: 10);
        return WholeSnapshot.Of(cluster, cluster.Leader);
    }
}
