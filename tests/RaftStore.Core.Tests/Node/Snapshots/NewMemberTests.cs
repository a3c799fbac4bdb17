using RaftStore.Node.Snapshots;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft.Protocol;

namespace RaftStore.Node.Tests.Snapshots;

/// <summary>A node that has never applied an entry gets a snapshot.</summary>
public sealed class NewMemberTests
{
    private const string Received = "data/snapshots/received.tmp";

    [Fact]
    public void Snapshot_DamagedWhileItArrives_IsRefused()
    {
        ReplicaCluster cluster = HalfTransferred(out TestNode empty);
        Tampering.FlipBitAt(empty.Disk, Received, 10_000);

        AssertCatchesUp(cluster, empty);

        Assert.Equal(1, empty.Replica.Counters.SnapshotsRefused);
    }

    [Fact]
    public void Member_BehindALongLog_GetsTheWholeStoreAsOneSnapshot()
    {
        ReplicaCluster cluster = new(3, NodeSnapshotTests.Small, segmentBytes: 64 << 10);
        cluster[3].Kill();
        TestNode leader = cluster.RunUntilLeader();
        NodeSnapshotTests.Fill(cluster, leader, 220);
        long lastIndex = leader.Status.AppliedIndex;
        Assert.InRange(leader.Status.SnapshotIndex, 1, lastIndex - 64);

        cluster[3].Start();
        AssertCatchesUp(cluster, cluster[3]);

        Assert.Equal(1, cluster[3].Replica.Counters.SnapshotsInstalled);
        Assert.InRange(cluster[3].Status.SnapshotIndex, lastIndex, long.MaxValue);
        Assert.InRange(cluster[3].Log.LogBytes, 0, 4096);
    }

    [Fact]
    public void Snapshot_AnotherArrivesMidway_OnlyThatIsLoaded()
    {
        ReplicaCluster cluster = HalfTransferred(out TestNode empty);
        NodeSnapshotTests.Fill(cluster, cluster.Leader, 10, prefix: "later");
        InstallSnapshot other = WholeSnapshot.Of(cluster, cluster.Leader);

        foreach (int offset in Enumerable.Range(0, other.Data.Length).Where(offset => offset % 8192 == 0))
        {
            InstallSnapshot chunk = other with
            {
                OffsetBytes = offset,
                Data = other.Data[offset..Math.Min(offset + 8192, other.Data.Length)],
            };
            WholeSnapshot.Receive(cluster, empty, new StoreChunkJob(chunk));
        }

        AssertCatchesUp(cluster, empty);
        Assert.Equal(
            (other.Snapshot.LastIncluded.Index, 0),
            (empty.Status.SnapshotIndex, empty.Replica.Counters.SnapshotsRefused)
        );
    }

    [Fact]
    public void Process_EndsMidway_ResumesAndRestartsFromTheFile()
    {
        ReplicaCluster cluster = HalfTransferred(out TestNode empty);
        for (int i = 0; i < 2; i++)
        {
            empty.Kill();
            empty.Start();
            AssertCatchesUp(cluster, empty);
            Assert.Equal(0, empty.Replica.Counters.SnapshotsRefused);
        }
    }

    // The leader checks its own file only after a complete transfer, so the member must not start again at the first
    // bad byte.
    [Theory]
    [InlineData(30)]
    [InlineData(10_000)]
    public void Snapshot_DamagedOnTheLeadersDisk_IsReplaced(long offsetBytes)
    {
        ReplicaCluster cluster = Filled(out TestNode empty);
        Tampering.FlipBitAt(cluster.Leader.Disk, SnapshotOf(cluster.Leader), offsetBytes);
        empty.Start();

        AssertCatchesUp(cluster, empty);

        Assert.NotNull(cluster.Leader.Status.DamagedSnapshot);
    }

    [Fact]
    public void Snapshot_WrongStateHash_IsNeverServed()
    {
        ReplicaCluster cluster = Filled(out TestNode empty);
        string path = SnapshotOf(cluster.Leader);
        byte[] intact = Tampering.FlipBitOfSnapshot(cluster.Leader.Disk, path);
        empty.Start();
        cluster.Heal();

        cluster.RunUntil(() => empty.Replica.Counters.SnapshotsRefused > 1, "it is refused twice");

        Assert.Equal(0, empty.Replica.View!.AppliedIndex);
        Assert.DoesNotContain(empty.Disk.Paths, other => other.EndsWith(".snap"));
        Tampering.Overwrite(cluster.Leader.Disk, path, intact);
        AssertCatchesUp(cluster, empty);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Transfer_IsThrottled_OnlyWhileAWriteWaits(bool isWriteWaiting)
    {
        // At this rate, the transfer takes about two seconds.
        ReplicaCluster cluster = Filled(out TestNode empty, bytesPerSecond: 256 << 10);
        cluster.Run(20_000);
        cluster.Leader.IsDiskStalled = isWriteWaiting;
        ValueTask<ProposalOutcome> write = cluster.Write(cluster.Leader, "a", "1");
        empty.Start();
        cluster.Heal();

        cluster.Run(700);

        Assert.Equal(isWriteWaiting, !write.IsCompleted);
        Assert.Equal(isWriteWaiting, empty.Disk.FileExists(Received));
        Assert.Equal(isWriteWaiting ? 0 : 1, empty.Replica.Counters.SnapshotsInstalled);
    }

    private static string SnapshotOf(TestNode node) => Assert.Single(node.Disk.Paths, path => path.EndsWith(".snap"));

    private static void AssertCatchesUp(ReplicaCluster cluster, TestNode node)
    {
        cluster.Filter = null;
        cluster.Heal();
        cluster.RunUntil(
            () => node.Replica.View?.AppliedIndex == cluster.Leader.Status.AppliedIndex,
            "the member catches up"
        );
        cluster.AssertHasLeadersState(node);
    }

    /// <summary>
    /// Two nodes whose snapshot has several blocks, and a third that was stopped before the first entry.
    /// </summary>
    private static ReplicaCluster Filled(out TestNode empty, long bytesPerSecond = 64 << 20)
    {
        ReplicaCluster cluster = new(
            3,
            options => NodeSnapshotTests.Small(options) with { SnapshotBytesPerSecond = bytesPerSecond },
            segmentBytes: 64 << 10
        );
        empty = cluster[3];
        empty.Kill();
        NodeSnapshotTests.FillUpToSnapshot(cluster);
        return cluster;
    }

    /// <summary>Stops the transfer after the snapshot's first block.</summary>
    private static ReplicaCluster HalfTransferred(out TestNode empty)
    {
        ReplicaCluster cluster = Filled(out empty);
        int chunks = 0;
        cluster.Filter = (_, _, channel, _) => channel != PeerChannel.Snapshot || ++chunks <= 40;
        empty.Start();
        cluster.Heal();
        cluster.RunUntil(() => chunks > 40, "forty chunks");
        return cluster;
    }
}
