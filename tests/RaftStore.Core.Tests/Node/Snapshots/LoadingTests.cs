using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Storage.Files;

namespace RaftStore.Node.Tests.Snapshots;

/// <summary>A node has no state while it loads a snapshot, because memory holds only one.</summary>
public sealed class LoadingTests
{
    // Defect: the snapshot's state was loaded next to the old one, and a follower that filled two thirds of its memory
    // died.
    [Fact]
    public void Loading_ASnapshot_StartsOnceTheOldStateIsFreed()
    {
        ReplicaCluster cluster = Loading(out TestNode behind);
        CapturedState? captured = null;

        Assert.Null(behind.Replica.View);
        Assert.Equal(cluster.Leader.Status.SnapshotIndex, behind.Status.Loading!.LastIncluded.Index);
        Assert.Equal(RefusalReason.Loading, cluster.Await(cluster.Read(behind)));
        Assert.Equal(
            RefusalReason.Loading,
            cluster.Await(behind.Replica.WaitForRevisionAsync(1, cluster.NowMs + 5000))
        );
        Assert.Equal(
            (WriteCertainty.NotApplied, RefusalReason.Loading),
            cluster.Await(cluster.Write(behind, "a", "1")) is var write ? (write.Certainty, write.Reason) : default
        );
        ValueTask<CapturedState?> capture = behind.Replica.CaptureAsync();
        cluster.RunUntil(() => capture.IsCompleted, "it responds");
        captured = ReplicaCluster.Result(capture);
        Assert.Null(captured);

        behind.IsWorkerStalled = false;
        cluster.RunUntil(
            () => behind.Status.AppliedIndex == cluster.Leader.Status.AppliedIndex && behind.Replica.View is not null,
            "the follower catches up"
        );
        Assert.Null(behind.Status.Loading);
        cluster.AssertHasLeadersState(behind);
        cluster.Commit(behind, "a", "1");
    }

    [Fact]
    public void WaitingReads_StateDropped_AreRefused()
    {
        ReplicaCluster cluster = NodeSnapshotTests.FarBehind(out TestNode behind);
        ValueTask<RefusalReason> confirmed = behind.Replica.ConfirmReadAsync(cluster.NowMs + 100_000);
        ValueTask<RefusalReason> later = behind.Replica.WaitForRevisionAsync(1_000_000, cluster.NowMs + 100_000);
        ValueTask<CapturedState?> capture = behind.Replica.CaptureAsync();
        cluster.RunUntil(() => capture.IsCompleted, "it responds");
        CapturedState captured = ReplicaCluster.Result(capture)!;

        RunUntilLoading(cluster, behind);

        cluster.RunUntil(() => confirmed.IsCompleted && later.IsCompleted, "both complete");
        Assert.Equal(RefusalReason.Loading, ReplicaCluster.Result(later));

        // A snapshot of the old state being sent to a slow client would keep all of it in memory.
        Assert.True(captured.Dropped.IsCancellationRequested);
    }

    [Fact]
    public void Process_EndsWhileLoading_RestartsFromTheSnapshot()
    {
        ReplicaCluster cluster = Loading(out TestNode behind);
        long index = behind.Status.Loading!.LastIncluded.Index;

        behind.Kill();
        behind.Start();

        Assert.InRange(behind.Replica.View!.AppliedIndex, index, long.MaxValue);
        cluster.RunUntilCaughtUp(behind);
        Assert.Equal(cluster.Leader.Replica.View!.Hash, behind.Replica.View.Hash);
    }

    [Fact]
    public void Follower_Loading_AcknowledgesButDoesNotLead()
    {
        ReplicaCluster cluster = Loading(out TestNode behind);
        TestNode leader = cluster.Leader;
        TestNode other = cluster.Followers.Single(node => node != behind);

        other.Kill();
        cluster.Commit(leader, "a", "durable on two");
        leader.Kill();
        cluster.Run(20_000);
        Assert.Equal(RaftRole.Follower, behind.Status.Role);

        behind.IsWorkerStalled = false;
        other.Start();
        cluster.RunUntil(() => cluster.LeaderOrNull == behind, "it leads once it has a state");
        Assert.Equal("durable on two", behind.Get("a"));
    }

    [Fact]
    public void SnapshotFile_DamagedAfterItsCheck_StopsTheNode()
    {
        Loading(out TestNode behind);
        string path = behind.Disk.Paths.Single(path => path.EndsWith(".snap"));
        using (IFile file = behind.Disk.Open(path, FileOpenMode.ReadWrite))
        {
            file.Write(file.LengthBytes / 2, new byte[4096]);
        }

        DataDirectoryException damage = Assert.Throws<DataDirectoryException>(() =>
        {
            while (behind.Replica.SnapshotWorker.RunOnce(nowMs: 0)) { }
        });

        Assert.Equal(path, damage.Path);
    }

    private static ReplicaCluster Loading(out TestNode behind)
    {
        ReplicaCluster cluster = NodeSnapshotTests.FarBehind(out behind);
        RunUntilLoading(cluster, behind);
        return cluster;
    }

    /// <summary>Stops a follower after it has dropped its state and before its worker starts loading.</summary>
    private static void RunUntilLoading(ReplicaCluster cluster, TestNode behind)
    {
        cluster.Heal();
        cluster.CreepUntil(() => behind.Status.Loading is not null);
        behind.IsWorkerStalled = true;
    }
}
