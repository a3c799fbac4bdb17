using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Tests.Snapshots;

public sealed class NodeSnapshotTests
{
    [Fact]
    public void Log_TooLong_IsReplacedByASnapshot()
    {
        ReplicaCluster cluster = new(1, Small, segmentBytes: 64 << 10);
        TestNode node = cluster.RunUntilLeader();

        Fill(cluster, node, 100);
        cluster.Run(100);

        Assert.True(node.Replica.Counters.SnapshotsTaken >= 1);
        Assert.True(node.Status.SnapshotIndex > 0);
        Assert.True(node.Log.LogBytes < 300 << 10, $"{node.Log.LogBytes} bytes of log are left");
        Assert.Single(node.Disk.Paths, path => path.Contains("snapshots/"));
    }

    [Fact]
    public void Snapshot_DueOnAllVoters_IsTakenInTurns()
    {
        // At this rate, each snapshot takes more than a second.
        ReplicaCluster cluster = new(
            3,
            options => Small(options) with { SnapshotBytesPerSecond = 128 << 10 },
            segmentBytes: 64 << 10
        );
        Fill(cluster, cluster.RunUntilLeader(), 40);

        foreach (uint id in (uint[])[1, 2, 3])
        {
            cluster.RunUntil(() => cluster[id].Status.SnapshotIndex > 0, $"node {id} takes a snapshot");
            cluster.Run(100);
            Assert.All(cluster.Nodes.Where(node => node.Id.Value > id), node =>
                Assert.Equal(0, node.Status.SnapshotIndex)
            );
        }
    }

    [Fact]
    public void Snapshot_IsNotTakenAgainBeforeTheLogHasGrownByItsSize()
    {
        ReplicaCluster cluster = new(1, Small, segmentBytes: 64 << 10);
        TestNode node = cluster.RunUntilLeader();

        // 1 MiB of live state makes each snapshot longer than the log's limit, so only the snapshot's length counts.
        Fill(cluster, node, 500, keys: 250, valueBytes: 4096);
        cluster.Run(100);

        long logged = 500 * 4096;
        Assert.InRange(node.Replica.Counters.SnapshotsTaken, 2, logged / (128 << 10) / 2);
    }

    [Fact]
    public void Log_ShortButSlowToDecode_IsReplacedByAShortSnapshot()
    {
        ReplicaCluster cluster = new(1, Small, segmentBytes: 64 << 10);
        TestNode node = cluster.RunUntilLeader();
        for (int i = 0; i < 100; i++)
        {
            cluster.Commit(node, "k", new string('x', 8192));
            cluster.Await(
                node.Replica.WriteAsync(CompactCommand.Encode(node.Replica.View!.Revision), cluster.NowMs + 1000)
            );
        }

        // The log has about 40 KiB, but a quarter of its values' length is 200 KiB.
        Assert.Equal(1, node.Replica.Counters.SnapshotsTaken);
        Assert.InRange(
            SnapshotStore
                .OpenReadOnly(node.Disk, "data/snapshots", ReplicaCluster.ClusterId)
                .Latest!.Metadata.LengthBytes,
            1,
            64 << 10
        );
    }

    [Fact]
    public void Restart_AfterSnapshotsAndWrites_KeepsEverything()
    {
        ReplicaCluster cluster = new(1, Small, segmentBytes: 64 << 10);
        TestNode node = cluster.RunUntilLeader();
        Fill(cluster, node, 100);
        cluster.Commit(node, "last", "1");
        long revision = node.Replica.View!.Revision;

        node.Kill();
        node.Start();
        cluster.RunUntilLeader();

        Assert.True(node.Status.SnapshotIndex > 0);
        Assert.Equal(
            (revision, 101, "1"),
            (node.Replica.View!.Revision, node.Replica.View!.KeyCount, node.Get("last"))
        );
    }

    [Fact]
    public void Restart_OfEveryNode_LosesNothingAcknowledged()
    {
        ReplicaCluster cluster = new(3, Small, segmentBytes: 64 << 10);
        cluster.RunUntilLeader();
        for (int round = 0; round < 4; round++)
        {
            Fill(cluster, cluster.Nodes[round % 3], 40, prefix: $"r{round}-");
            foreach (TestNode node in cluster.Nodes)
            {
                node.Kill();
            }

            foreach (TestNode node in cluster.Nodes)
            {
                node.Start();
            }

            cluster.RunUntilLeader();
        }

        Assert.Equal(
            RefusalReason.None,
            cluster.Await(cluster.Nodes[0].Replica.ConfirmReadAsync(cluster.NowMs + 5000))
        );
        Assert.Equal(160, cluster.Nodes[0].Replica.View!.KeyCount);
        cluster.RunUntil(
            () => cluster.Nodes.Select(node => node.Replica.View!.Hash).Distinct().Count() == 1,
            "equal states"
        );
    }

    [Fact]
    public void Follower_FarBehind_CatchesUpBySnapshot()
    {
        ReplicaCluster cluster = FarBehind(out TestNode behind);

        cluster.Heal();
        cluster.RunUntilCaughtUp(behind);

        Assert.Equal(1, behind.Replica.Counters.SnapshotsInstalled);
        cluster.AssertHasLeadersState(behind);
        cluster.Commit(behind, "after", "1");
        cluster.RunUntil(() => behind.Get("after") == "1", "the follower follows");
        cluster.RunUntil(() => cluster.Leader.Replica.Counters.SnapshotsSent == 1, "the sender knows");
    }

    [Fact]
    public void Follower_CaughtUpBySnapshot_RestartsFromIt()
    {
        ReplicaCluster cluster = FarBehind(out TestNode behind);
        cluster.Heal();
        cluster.RunUntilCaughtUp(behind);

        behind.Kill();
        behind.Start();
        cluster.RunUntilCaughtUp(behind);

        cluster.AssertHasLeadersState(behind);
    }

    [Fact]
    public void SnapshotTransfer_InProgress_IsVisibleOnEveryNode()
    {
        ReplicaCluster cluster = FarBehind(out TestNode behind);
        TestNode other = cluster.Followers.First(node => node != behind);
        int chunks = 0;
        cluster.Filter = (_, _, _, frame) => frame[12] != 11 || ++chunks <= 2;

        cluster.Heal();
        cluster.RunUntil(() => chunks > 2, "chunks");
        cluster.Run(500);

        foreach (TestNode asked in new[] { cluster.Leader, other })
        {
            ClusterView view = cluster.Await(asked.Replica.DescribeClusterAsync(cluster.NowMs + 5000));
            SnapshotTransfer transfer = Assert.NotNull(
                view.Members.Single(member => member.Member.Id == behind.Id).Snapshot
            );
            Assert.InRange(transfer.HeldBytes, 1, transfer.LengthBytes - 1);
            Assert.Null(view.Members.Single(member => member.Member.Id == other.Id).Snapshot);
        }

        cluster.Filter = null;
        cluster.RunUntilCaughtUp(behind);
        cluster.Run(1000);
        Assert.All(cluster.Await(cluster.Leader.Replica.DescribeClusterAsync(cluster.NowMs + 5000)).Members, member =>
            Assert.Null(member.Snapshot)
        );
    }

    [Fact]
    public void SnapshotTransfer_AThirdOfChunksAndResponsesLost_StillArrives()
    {
        ReplicaCluster cluster = FarBehind(out TestNode behind);
        int count = 0;
        Random random = new(1);
        cluster.Filter = (_, _, _, frame) => frame[12] is not (11 or 12) || (++count > 0 && random.Next(3) != 0);

        cluster.Heal();
        cluster.RunUntilCaughtUp(behind);

        Assert.True(count > 30, $"only {count} chunks and responses");
        cluster.AssertHasLeadersState(behind);
    }

    [Fact]
    public void SnapshotTransfer_ConnectionBroken_Resumes()
    {
        ReplicaCluster cluster = FarBehind(out TestNode behind);
        SortedDictionary<long, int> offsets = [];
        cluster.Filter = (_, _, _, frame) =>
        {
            if (frame[12] == 11)
            {
                long offset = BitConverter.ToInt64(frame, 40);
                offsets[offset] = offsets.GetValueOrDefault(offset) + 1;
            }

            return true;
        };
        cluster.Heal();
        cluster.CreepUntil(() => offsets.Count == 10);
        cluster.Isolate(behind);
        cluster.Run(200);
        cluster.Heal();
        cluster.RunUntilCaughtUp(behind);

        // What had arrived is not sent again.
        Assert.Equal(1, offsets[0]);
        cluster.AssertHasLeadersState(behind);
    }

    [Fact]
    public void SnapshotTransfer_NewLeaderMidway_InstallsACompleteSnapshot()
    {
        ReplicaCluster cluster = FarBehind(out TestNode behind);
        TestNode first = cluster.Leader;
        int chunks = 0;
        cluster.Filter = (from, _, _, frame) => frame[12] != 11 || from != first.Id || ++chunks < 6;
        cluster.Heal();
        cluster.RunUntil(() => chunks >= 6, "some chunks");

        first.Kill();
        cluster.RunUntil(
            () => cluster.LeaderOrNull is TestNode next && behind.Status.AppliedIndex == next.Status.AppliedIndex,
            "the follower catches up"
        );

        cluster.AssertHasLeadersState(behind);
    }

    [Fact]
    public void SnapshotTransfer_FollowerDiesMidway_StartsAgain()
    {
        ReplicaCluster cluster = FarBehind(out TestNode behind);
        int chunks = 0;
        cluster.Filter = (_, _, _, frame) => frame[12] != 11 || ++chunks < 6;
        cluster.Heal();
        cluster.RunUntil(() => chunks >= 6, "some chunks");
        behind.Kill();
        cluster.Filter = null;
        behind.Start();
        cluster.Heal();

        cluster.RunUntilCaughtUp(behind);
        cluster.AssertHasLeadersState(behind);
    }

    [Fact]
    public void SnapshotTransfer_FollowerLoadsForLong_Continues()
    {
        ReplicaCluster cluster = FarBehind(out TestNode behind);
        int chunks = 0;
        cluster.Filter = (_, _, _, frame) =>
        {
            chunks += frame[12] == 11 ? 1 : 0;
            return true;
        };
        cluster.Heal();
        behind.IsWorkerStalled = true;
        cluster.Run(5000);
        Assert.Equal(0, behind.Replica.Counters.SnapshotsInstalled);

        behind.IsWorkerStalled = false;
        cluster.RunUntilCaughtUp(behind);
        Assert.Equal(1, behind.Replica.Counters.SnapshotsInstalled);
    }

    [Fact]
    public void SnapshotTransfer_FollowerSilentForLong_StopsUntilItReturns()
    {
        ReplicaCluster cluster = FarBehind(out TestNode behind);
        cluster.Filter = (from, _, _, frame) => frame[12] != 12 && frame[12] != 11;
        cluster.Heal();
        cluster.Run(40_000);
        cluster.Filter = null;

        cluster.RunUntilCaughtUp(behind);
        cluster.AssertHasLeadersState(behind);
    }

    [Fact]
    public void Snapshot_DueDuringATransfer_WaitsForItsEnd()
    {
        ReplicaCluster cluster = FarBehind(out TestNode behind);
        TestNode leader = cluster.Leader;
        behind.IsWorkerStalled = true;
        cluster.Heal();
        cluster.Run(1000);
        long taken = leader.Replica.Counters.SnapshotsTaken;

        // The log grows longer than the snapshot, but not twice as long.
        Fill(cluster, leader, 160, keys: 100);
        cluster.Run(1000);
        Assert.Equal(taken, leader.Replica.Counters.SnapshotsTaken);

        behind.IsWorkerStalled = false;
        cluster.RunUntilCaughtUp(behind);
        cluster.RunUntil(() => leader.Replica.Counters.SnapshotsTaken > taken, "the next snapshot");
    }

    [Fact]
    public void Write_CoveredByASnapshot_IsUnknown()
    {
        ReplicaCluster cluster = new(3, Small, segmentBytes: 64 << 10);
        TestNode old = cluster.RunUntilLeader();
        cluster.Isolate(old);
        ValueTask<ProposalOutcome> write = cluster.Write(old, "mine", "1", timeoutMs: 120_000);
        cluster.RunUntilReplaced(old);
        Fill(cluster, cluster.Leader, 200);

        cluster.Heal();
        cluster.RunUntil(() => old.Replica.Counters.SnapshotsInstalled == 1, "a snapshot");
        cluster.Run(100);

        Assert.Equal(WriteCertainty.Unknown, ReplicaCluster.Result(write).Certainty);
        Assert.Equal(0, old.Replica.Waiters);
        Assert.True(old.Status.LastDiscard!.IsForSnapshot);
    }

    [Fact]
    public void Snapshot_DiskFull_IsRetriedLater()
    {
        ReplicaCluster cluster = new(1, Small, segmentBytes: 256 << 10);
        TestNode node = cluster.RunUntilLeader();
        node.IsWorkerStalled = true;
        Fill(cluster, node, 40);
        Assert.True(node.Log.LogBytes > 128 << 10);
        node.Disk.CapacityBytes = node.Disk.UsedBytes;
        node.IsWorkerStalled = false;
        cluster.Run(1000);
        Assert.Equal(0, node.Replica.Counters.SnapshotsTaken);
        Assert.DoesNotContain(node.Disk.Paths, path => path.EndsWith(".snap"));

        node.Disk.CapacityBytes = long.MaxValue;
        cluster.RunUntil(() => node.Replica.Counters.SnapshotsTaken == 1, "a snapshot");
    }

    [Fact]
    public void Snapshot_MemoryFlippedABit_StopsTheNodeAndARestartHelps()
    {
        ReplicaCluster cluster = new(1, Small, segmentBytes: 64 << 10);
        TestNode node = cluster.RunUntilLeader();
        Fill(cluster, node, 10);
        Tampering.FlipBit(node);

        Assert.Throws<KvInvariantException>(() => Fill(cluster, node, 100, prefix: "more"));
        Assert.DoesNotContain(node.Disk.Paths, path => path.EndsWith(".snap"));

        node.Kill();
        node.Start();
        cluster.RunUntilLeader();
        Assert.Equal(ValueOf(0, 4096), node.Get("k0"));
        Fill(cluster, node, 100, prefix: "more");
        Assert.True(node.Replica.Counters.SnapshotsTaken > 0);
    }

    [Fact]
    public void SnapshotTransfer_WrongStateHash_IsDroppedAndRepeated()
    {
        ReplicaCluster cluster = FarBehind(out TestNode behind);
        TestNode leader = cluster.Leader;
        long before = behind.Status.AppliedIndex;
        cluster.Filter = (_, _, _, frame) => frame[12] != 11;
        cluster.Heal();
        cluster.Run(100);
        string path = Assert.Single(leader.Disk.Paths, path => path.EndsWith(".snap"));
        byte[] whole = Tampering.FlipBitOfSnapshot(leader.Disk, path);

        cluster.Filter = null;
        cluster.RunUntil(
            () => behind.Replica.Counters.SnapshotsRefused > 1,
            "what is sent is refused, and asked for again"
        );
        Assert.Equal((before, leader.Id), (behind.Status.AppliedIndex, behind.Status.RefusedSnapshot!.Sender));
        Assert.DoesNotContain(behind.Disk.Paths, path => path.EndsWith(".snap"));

        // A start finds nothing that it could not load.
        behind.Kill();
        behind.Start();
        cluster.Run(100);
        Assert.Equal(0, behind.Status.SnapshotIndex);
        Tampering.Overwrite(leader.Disk, path, whole);
        cluster.RunUntil(() => behind.Status.AppliedIndex == leader.Status.AppliedIndex, "the follower catches up");
        Assert.Equal(leader.Replica.View!.Hash, behind.Replica.View!.Hash);
    }

    [Fact]
    public void Snapshot_DamagedOnTheLeadersDisk_IsReplaced()
    {
        ReplicaCluster cluster = FarBehind(out TestNode behind);
        TestNode leader = cluster.Leader;
        cluster.Filter = (_, _, _, frame) => frame[12] != 11;
        cluster.Heal();
        string path = Assert.Single(leader.Disk.Paths, path => path.EndsWith(".snap"));
        Tampering.FlipBitAt(leader.Disk, path, 10_000);

        cluster.Filter = null;
        cluster.RunUntil(() => behind.Status.AppliedIndex == leader.Status.AppliedIndex, "the follower catches up");

        Assert.Equal(leader.Replica.View!.Hash, behind.Replica.View!.Hash);
        Assert.True(behind.Replica.Counters.SnapshotsRefused > 0);
        Assert.Contains(path, leader.Status.DamagedSnapshot!.Reason);
        Assert.Single(leader.Disk.Paths, other => other.EndsWith(".snap"));

        // A damaged one would be refused.
        leader.Kill();
        leader.Start();
    }

    /// <summary>A follower that is cut off, and needs entries that no member has any more.</summary>
    internal static ReplicaCluster FarBehind(out TestNode behind)
    {
        ReplicaCluster cluster = new(3, Small, segmentBytes: 64 << 10);
        cluster.RunUntilLeader();
        behind = cluster.Followers[0];
        cluster.Isolate(behind);
        FillUpToSnapshot(cluster);
        Assert.True(
            cluster.Leader.Status.FirstIndex > behind.Status.AppliedIndex + 1,
            "the window still reaches back to the follower"
        );
        return cluster;
    }

    /// <summary>
    /// Writes until shortly after a snapshot of about 500 KiB. After a longer log, a follower would get a new snapshot.
    /// </summary>
    internal static void FillUpToSnapshot(ReplicaCluster cluster)
    {
        TestNode leader = cluster.RunUntilLeader();
        Fill(cluster, leader, 140);
        cluster.Run(100);
        cluster.RunUntil(() => leader.Status.AppliedIndex - leader.Status.SnapshotIndex < 30, "the log is short");
    }

    internal static void Fill(
        ReplicaCluster cluster,
        TestNode node,
        int count,
        int keys = int.MaxValue,
        int valueBytes = 4096,
        string prefix = "k"
    )
    {
        for (int i = 0; i < count; i++)
        {
            ValueTask<ProposalOutcome> write = cluster.Write(node, $"{prefix}{i % keys}", ValueOf(i, valueBytes));
            Assert.Equal(WriteCertainty.Applied, cluster.Await(write).Certainty);
        }
    }

    /// <summary>A value that does not compress, so that a snapshot is as long as its values.</summary>
    internal static string ValueOf(int seed, int valueBytes) =>
        new(new Random(seed).GetItems<char>("abcdefghijklmnopqrstuvwxyz", valueBytes));

    internal static NodeOptions Small(NodeOptions options) =>
        options with
        {
            Raft = new RaftOptions
            {
                Id = options.Raft.Id,
                Seed = options.Raft.Seed,
                CatchUpBytes = 64 << 10,
            },
            LogReserveBytes = 16 << 10,
            SnapshotLogBytes = 128 << 10,
            SnapshotChunkBytes = 8 << 10,
        };
}
