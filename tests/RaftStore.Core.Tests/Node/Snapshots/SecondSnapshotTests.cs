using RaftStore.Node.Codec;
using RaftStore.Node.Snapshots;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Tests.Snapshots;

/// <summary>
/// A new leader may send its snapshot after the previous leader's was received but before it is loaded.
/// </summary>
public sealed class SecondSnapshotTests
{
    // Defect: the second snapshot became the newest on the disk, and the node stopped when it was told to load the
    // first.
    [Fact]
    public void SecondSnapshot_ReceivedBeforeTheFirstIsLoaded_IsLoadedAfterIt()
    {
        ReplicaCluster cluster = NodeSnapshotTests.FarBehind(out TestNode behind);
        cluster.Heal();
        cluster.CreepUntil(() =>
            SnapshotStore.OpenReadOnly(behind.Disk, "data/snapshots", ReplicaCluster.ClusterId).Latest is not null
        );
        Assert.Null(behind.Status.Loading);

        // The event loop passed it on while the worker was checking the first. It has not heard about the first, and is
        // now delayed.
        behind.IsPaused = true;
        WholeSnapshot.Receive(cluster, behind, new StoreChunkJob(Next(cluster)));
        behind.IsPaused = false;

        AssertCatchesUp(cluster, behind);
        Assert.Equal(2, behind.Replica.Counters.SnapshotsInstalled);
    }

    [Fact]
    public void SecondSnapshot_WhileTheFirstIsLoaded_IsReceived()
    {
        ReplicaCluster cluster = NodeSnapshotTests.FarBehind(out TestNode behind);
        cluster.Heal();
        cluster.CreepUntil(() => behind.Status.Loading is not null);
        behind.IsPaused = true;
        InstallSnapshot second = Next(cluster);
        long length = second.Snapshot.LengthBytes;
        List<InstallSnapshotResponse> responses = [];
        cluster.Filter = (from, to, channel, frame) =>
        {
            new FrameDecoder(ReplicaCluster.ClusterId, to).TryDecode(from, channel, frame, out Message? message);
            if (message is InstallSnapshotResponse response && response.LastIncluded == second.Snapshot.LastIncluded)
            {
                responses.Add(response);
            }

            return true;
        };

        // All of it, and the request that its sender asks after a silence.
        behind.Replica.SnapshotWorker.Enqueue(new StoreChunkJob(second));
        behind.Replica.SnapshotWorker.Enqueue(
            new StoreChunkJob(second with { OffsetBytes = length - 1, Data = second.Data[^1..] })
        );
        behind.IsPaused = false;
        cluster.CreepUntil(() => responses.Count > 0);

        Assert.Equal((length, true), (responses[0].NextOffsetBytes, responses[0].IsChecking));
        Assert.NotNull(behind.Status.Loading);
        AssertCatchesUp(cluster, behind);
    }

    // Defect: in one iteration the event loop heard that the first was loaded and the second had arrived, dropped the
    // first one's state, and then announced it to others.
    [Fact]
    public void SecondSnapshot_ReceivedBeforeTheFirstIsInstalled_IsLoadedAfterIt()
    {
        ReplicaCluster cluster = NodeSnapshotTests.FarBehind(out TestNode behind);
        cluster.Heal();
        cluster.CreepUntil(() => behind.Status.Loading is not null);
        behind.IsPaused = true;
        WholeSnapshot.Receive(cluster, behind, new StoreChunkJob(Next(cluster)));
        behind.IsPaused = false;

        AssertCatchesUp(cluster, behind);
    }

    [Fact]
    public void SecondSnapshot_AfterAUselessOne_IsLoaded()
    {
        ReplicaCluster cluster = NodeSnapshotTests.FarBehind(out TestNode behind);
        cluster.Heal();
        AssertCatchesUp(cluster, behind);

        // The node has all of its entries already.
        WholeSnapshot.Receive(cluster, behind, new StoreChunkJob(WholeSnapshot.Of(cluster, cluster.Leader)));
        cluster.Run(100);
        cluster.Isolate(behind);
        NodeSnapshotTests.Fill(cluster, cluster.Leader, 200);
        cluster.Heal();

        AssertCatchesUp(cluster, behind);
        Assert.Equal(2, behind.Replica.Counters.SnapshotsInstalled);
    }

    private static void AssertCatchesUp(ReplicaCluster cluster, TestNode behind)
    {
        cluster.RunUntil(
            () => behind.Status.AppliedIndex == cluster.Leader.Status.AppliedIndex && behind.Replica.View is not null,
            "the follower catches up"
        );
        cluster.AssertHasLeadersState(behind);
    }

    private static InstallSnapshot Next(ReplicaCluster cluster)
    {
        NodeSnapshotTests.Fill(cluster, cluster.Leader, 10);
        return WholeSnapshot.Of(cluster, cluster.Leader);
    }
}
