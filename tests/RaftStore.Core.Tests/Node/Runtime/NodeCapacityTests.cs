using System.Text;
using RaftStore.Kv;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Simulation.Clients;

namespace RaftStore.Node.Tests.Runtime;

/// <summary>Full disks and little memory: who leads then, and how to recover.</summary>
public sealed class NodeCapacityTests
{
    [Fact]
    public void DeletionAndCompaction_EveryDiskFull_FreeSpace()
    {
        ReplicaCluster cluster = new(3, segmentBytes: 256 << 10);
        cluster.RunUntilLeader();
        Fullness.Fill(cluster, freeBytes: 200 << 10);
        Assert.All(Enumerable.Range(0, 50), i =>
            Assert.Equal(
                RefusalReason.None,
                Do(cluster, DeleteCommand.Encode(Encoding.ASCII.GetBytes($"full{i}"))).Reason
            )
        );

        DeleteAllAndCompact(cluster);

        cluster.RunUntil(
            () => cluster.Nodes.All(node => node.Status.HasLogSpace),
            "a snapshot of what is left gives the log back"
        );
        cluster.Run(500);
        cluster.Commit(cluster.Leader, "after", Incompressible.Text(4000));
        cluster.RunUntil(
            () => cluster.Nodes.All(node => node.Status.AppliedIndex == cluster.Leader.Status.AppliedIndex),
            "everybody has it"
        );
    }

    [Fact]
    public void Leader_DiskFull_TransfersLeadershipToAVoterWithCapacity()
    {
        ReplicaCluster cluster = new(3, segmentBytes: 256 << 10);
        TestNode full = cluster.RunUntilLeader();
        full.Disk.CapacityBytes = full.Disk.UsedBytes;
        long term = full.Status.Term;

        for (int i = 0; i < 150; i++)
        {
            ProposalOutcome outcome = cluster.Await(
                cluster.Write(cluster.Followers[0], $"k{i}", Incompressible.Text(4000))
            );
            Assert.True(
                outcome.Certainty == WriteCertainty.Applied
                    || outcome.Reason is RefusalReason.NoLeader or RefusalReason.Overloaded,
                $"{outcome}"
            );
        }

        cluster.RunUntilReplaced(full);
        Assert.Equal(term + 1, cluster.Leader.Status.Term);
        cluster.Commit(full, "last", "1");
    }

    [Fact]
    public void Leader_ShortOfMemory_TransfersLeadership()
    {
        ReplicaCluster cluster = new(3);
        TestNode low = cluster.RunUntilLeader();
        low.Replica.ReportMemory(isLow: true);
        cluster.RunUntilReplaced(low);

        for (int i = 0; i < 5; i++)
        {
            TestNode leader = cluster.Leader;
            cluster.Commit(leader, "a", "1");
            cluster.RunUntil(
                () =>
                    cluster.Nodes.All(node =>
                        node.Status.Leader == leader.Id && node.Status.AppliedIndex == leader.Status.AppliedIndex
                    ),
                "everybody follows"
            );
            cluster.Isolate(leader);
            cluster.RunUntil(
                () => cluster.Nodes.Any(node => node != leader && node.Status.Role == RaftRole.Leader),
                "another leader"
            );
            Assert.NotEqual(RaftRole.Leader, low.Status.Role);
            cluster.Heal();
            cluster.RunUntil(() => leader.Status.Role != RaftRole.Leader, "the old leader follows");
        }
    }

    [Fact]
    public void EveryVoter_ShortOfMemory_OneStillLeads()
    {
        ReplicaCluster cluster = new(3);
        TestNode old = cluster.RunUntilLeader();
        Assert.All(cluster.Nodes, node => node.Replica.ReportMemory(isLow: true));
        cluster.Run(10_000);
        Assert.Same(old, cluster.Leader);

        old.Kill();

        cluster.RunUntilReplaced(old);
        Assert.Equal(WriteCertainty.Applied, Do(cluster, DeleteCommand.Encode("a"u8)).Certainty);
    }

    [Fact]
    public void DeletionAndCompaction_OneDiskFullAndAMemberAway_FreeSpace()
    {
        ReplicaCluster cluster = new(3, WithShortWindow, segmentBytes: 256 << 10);
        TestNode leader = cluster.RunUntilLeader();
        TestNode away = cluster.Followers[0];
        foreach (TestNode node in cluster.Followers)
        {
            node.Disk.CapacityBytes = node.Disk.UsedBytes + (600 << 10);
        }

        cluster.Isolate(away);
        RefusalReason reason = RefusalReason.None;
        for (int i = 0; i < 2000 && reason == RefusalReason.None; i++)
        {
            reason = cluster.Await(cluster.Write(leader, $"k{i}", Incompressible.Text(4000))).Reason;
            cluster.Run(20);
        }

        Assert.Equal(RefusalReason.DiskFull, reason);
        cluster.Heal();
        cluster.Run(2000);

        DeleteAllAndCompact(cluster);
        cluster.RunUntil(
            () => cluster.Nodes.All(node => node.Status.HasLogSpace),
            "a snapshot of what is left gives the log back"
        );
    }

    // Defect: the log grew until no snapshot fitted next to it. After that, only deleting nearly everything helped.
    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    [InlineData(9)]
    public void FullDisk_AFifthDeleted_AcceptsPutsAgain(int freeMiB)
    {
        ReplicaCluster cluster = new(1, segmentBytes: 256 << 10);
        TestNode node = cluster.RunUntilLeader();
        node.Disk.CapacityBytes = node.Disk.UsedBytes + (freeMiB << 20);
        int count = 0;
        while (
            cluster.Await(cluster.Write(node, $"k{count:D4}", Incompressible.Text(4000))).Reason == RefusalReason.None
        )
        {
            count++;
            cluster.Run(20);
        }

        Assert.InRange(count * 4000L, (freeMiB << 20) / 5, freeMiB << 20);
        KvRange oldest = new("k"u8.ToArray(), Encoding.ASCII.GetBytes($"k{count / 5:D4}"));
        Assert.Equal(KvStatus.Done, Do(cluster, DeleteRangeCommand.Encode(oldest)).Result.Status);
        Assert.Equal(KvStatus.Done, Do(cluster, CompactCommand.Encode(node.Replica.View!.Revision)).Result.Status);

        cluster.RunUntil(() => node.Status.HasLogSpace, "a snapshot of what is left gives the log back");
        cluster.Run(100);
        cluster.Commit(node, "after", Incompressible.Text(4000));
    }

    // Defect: the state grew while a slow snapshot was written, until the next one no longer fitted.
    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    [InlineData(9)]
    public void FullDisks_SnapshotsSlowerThanWrites_AQuarterDeletedIsEnough(int freeMiB)
    {
        ReplicaCluster cluster = new(
            3,
            options => new NodeOptions
            {
                Cluster = options.Cluster,
                Raft = options.Raft,
                LogReserveBytes = options.LogReserveBytes,
                SnapshotLogBytes = 256 << 10,
            },
            segmentBytes: 256 << 10,
            keptBytes: 1 << 30
        );
        cluster.RunUntilLeader();
        Assert.All(cluster.Nodes, node => node.Disk.CapacityBytes = node.Disk.UsedBytes + (freeMiB << 20));
        int count = 0;
        for (int refused = 0; refused < 20; )
        {
            Assert.All(cluster.Nodes, node => node.IsWorkerStalled = refused == 0 && count % 200 != 0);
            bool isDone =
                cluster.Await(cluster.Write(cluster.Nodes[0], $"k{count:D4}", Incompressible.Text(4000))).Reason
                == RefusalReason.None;
            count += isDone ? 1 : 0;
            refused = isDone ? 0 : refused + 1;
            cluster.Run(isDone ? 20 : 1000);
        }

        KvRange oldest = new("k"u8.ToArray(), Encoding.ASCII.GetBytes($"k{count / 4:D4}"));
        Assert.Equal(KvStatus.Done, Do(cluster, DeleteRangeCommand.Encode(oldest)).Result.Status);
        Assert.Equal(
            KvStatus.Done,
            Do(cluster, CompactCommand.Encode(cluster.Leader.Replica.View!.Revision)).Result.Status
        );

        cluster.RunUntil(
            () => cluster.Nodes.All(node => node.Status.HasLogSpace),
            $"space after {count} writes and a quarter deleted"
        );
        cluster.Run(100);
        cluster.Commit(cluster.Nodes[0], "after", Incompressible.Text(4000));
    }

    [Theory]
    [InlineData(5_000_000)]
    [InlineData(6_000_000)]
    [InlineData(8_000_000)]
    public void DeadMember_LogKeptForIt_FillsNoDisk(long capacityBytes)
    {
        ReplicaCluster cluster = new(
            3,
            options => new NodeOptions
            {
                Cluster = options.Cluster,
                Raft = options.Raft,
                LogReserveBytes = options.LogReserveBytes,
                SnapshotLogBytes = 256 << 10,
            },
            segmentBytes: 256 << 10,
            keptBytes: 1 << 30
        );
        cluster.RunUntilLeader();
        KvSettingChange[] shortHistory =
        [
            new(SettingNamed("historyRevisionsMin"), 10),
            new(SettingNamed("historyAge"), 1000),
        ];
        Assert.Equal(KvStatus.Done, Do(cluster, SettingsCommand.Encode(shortHistory)).Result.Status);
        cluster.Followers[0].Kill();
        foreach (TestNode node in cluster.Nodes)
        {
            node.Disk.CapacityBytes = capacityBytes;
        }

        for (int i = 0; i < 4000; i++)
        {
            ProposalOutcome outcome = cluster.Await(
                cluster.Write(cluster.Leader, $"k{i % 200}", Incompressible.Text(4000))
            );
            Assert.True(outcome.Certainty == WriteCertainty.Applied, $"write {i}: {outcome}");
            cluster.Run(5);
        }
    }

    // Defect: it was sent the old, large snapshot for as long as there was no newer one.
    [Fact]
    public void Member_WithoutSpaceForTheSnapshot_GetsASmallerOneAfterDeletions()
    {
        ReplicaCluster cluster = new(
            3,
            options => WithShortWindow(options, snapshotLogBytes: 256 << 10),
            segmentBytes: 256 << 10
        );
        TestNode leader = cluster.RunUntilLeader();
        TestNode away = cluster.Followers[0];
        cluster.Isolate(away);
        for (int i = 0; i < 1000; i++)
        {
            cluster.Commit(leader, $"k{i}", Incompressible.Text(4000));
            cluster.Run(5);
        }

        away.Disk.CapacityBytes = away.Disk.UsedBytes + (1 << 20);
        cluster.Heal();
        cluster.RunUntil(
            () => away.Status.DiskShortage is { NeededBytes: > 3_000_000 },
            "it says how much the leader's snapshot needs"
        );

        DeleteAllAndCompact(cluster);

        cluster.RunUntil(
            () => away.Status.AppliedIndex == cluster.Leader.Status.AppliedIndex && away.Status.HasLogSpace,
            "it has caught up"
        );
    }

    // Defect: the history of one key filled the disk, and puts failed until somebody compacted.
    [Theory]
    [InlineData(1, false)]
    [InlineData(1, true)]
    [InlineData(3, false)]
    public void History_OutgrowsASmallDisk_GivesWayBeforeAPutIsRefused(int nodes, bool hasUsers)
    {
        ReplicaCluster cluster = new(nodes, segmentBytes: 256 << 10);
        TestNode leader = cluster.RunUntilLeader();
        Assert.All(nodes == 1 ? cluster.Nodes : cluster.Followers, node => node.Disk.CapacityBytes = 6 << 20);
        Assert.Equal(KvStatus.Done, Do(cluster, new AuthChange(0, hasUsers).ToBytes()).Result.Status);
        byte[] put = Guards.As(AuthAccount.ClusterNumber, ReplicaCluster.Put("k", Incompressible.Text(4000))).ToArray();

        for (int i = 0; i < 1200; i++)
        {
            ProposalOutcome outcome = Do(cluster, put);
            Assert.True(
                outcome is { Certainty: WriteCertainty.Applied, Result.Status: KvStatus.Done },
                $"write {i}: {outcome}"
            );
            cluster.Run(40);
        }

        Assert.Equal(leader.Replica.View!.CompactedRevision, leader.Status.DiskCompactedRevision);
        Assert.InRange(leader.Replica.View.HistoryBytes, 500 << 10, 3 << 20);
    }

    // Defect: the segments that a log always keeps counted as room for the state. So history filled the rest, and was
    // never compacted.
    [Theory]
    [InlineData(1200)]
    [InlineData(900)]
    [InlineData(700)]
    public void History_OnADiskOfAFewSegments_NeverStopsPutsForGood(int diskKibibytes)
    {
        ReplicaCluster cluster = new(1, segmentBytes: 256 << 10);
        TestNode node = cluster.RunUntilLeader();
        node.Disk.CapacityBytes = diskKibibytes << 10;

        // A snapshot would compress a regular value to almost nothing.
        string value = new Random(1).GetString("abcdefghijklmnopqrstuvwxyz0123456789", 2000);

        for ((int stored, long storedMs) = (0, cluster.NowMs); stored < 600; cluster.Run(100))
        {
            bool isStored = cluster.Await(cluster.Write(node, "k", value)).Certainty == WriteCertainty.Applied;
            (stored, storedMs) = isStored ? (stored + 1, cluster.NowMs) : (stored, storedMs);
            Assert.True(cluster.NowMs - storedMs < 30_000, $"puts fail after {stored} of them");
        }
    }

    // With one full disk of three, puts still work. With no free space at all, they would not work after a compaction
    // either.
    [Theory]
    [InlineData(3, 256 << 10)]
    [InlineData(1, 0)]
    public void History_AnotherProgramFillsOneDisk_IsKept(int nodes, int freeBytes)
    {
        ReplicaCluster cluster = new(nodes, segmentBytes: 256 << 10);
        TestNode leader = cluster.RunUntilLeader();
        Assert.All(Enumerable.Range(0, 300), _ => cluster.Await(cluster.Write(leader, "k", Incompressible.Text(4000))));
        cluster.Run(100);
        TestNode full = nodes == 1 ? leader : cluster.Followers[0];

        full.Disk.CapacityBytes = full.Disk.UsedBytes + freeBytes;
        cluster.Run(5000);

        Assert.Equal(0, leader.Replica.View!.CompactedRevision);
    }

    // Defect: a voter that missed one poll counted as a disk without space.
    [Theory]
    [InlineData(false, 1_500)]
    [InlineData(false, 40_000)]
    [InlineData(true, 5_000)]
    public void History_OneDiskIsSmallAndAnotherVoterRestarts_IsKept(bool isLeader, int downMs)
    {
        ReplicaCluster cluster = StartWithHistoryTooLargeForOneFollower();
        TestNode away = isLeader ? cluster.Leader : cluster.Followers[1];

        away.Kill();
        cluster.Run(downMs);
        away.Start();
        cluster.Run(3000);

        Assert.Equal(0, cluster.Leader.Replica.View!.CompactedRevision);
    }

    [Fact]
    public void History_FillsASmallDiskWhileAnotherVoterStaysDown_GivesWay()
    {
        ReplicaCluster cluster = StartWithHistoryTooLargeForOneFollower();
        TestNode small = cluster.Followers[0];

        cluster.Followers[1].Kill();
        small.Disk.CapacityBytes = small.Disk.UsedBytes + (256 << 10);

        cluster.RunUntil(
            () => cluster.Leader.Replica.View!.CompactedRevision > 0 && small.Status.HasLogSpace,
            "the small disk has space again"
        );
    }

    [Fact]
    public void History_SmallBesideKeysThatFillTheDisk_IsKept()
    {
        ReplicaCluster cluster = new(1, segmentBytes: 256 << 10);
        TestNode node = cluster.RunUntilLeader();
        cluster.Commit(node, "large", new string('x', 200_000));
        Assert.All(Enumerable.Range(0, 3), _ => cluster.Await(cluster.Write(node, "k", Incompressible.Text(4000))));

        Fullness.Fill(cluster, freeBytes: 0);
        cluster.Run(2000);

        Assert.Equal(0, node.Replica.View!.CompactedRevision);
    }

    [Fact]
    public void Alarm_MostDisksFull_IsOnEveryNodeThatRefusesPuts()
    {
        ReplicaCluster cluster = new(5, WithShortWindow, segmentBytes: 256 << 10);
        TestNode leader = cluster.RunUntilLeader();
        TestNode healthy = cluster.Followers[0];
        Assert.DoesNotContain(cluster.Nodes, node => node.Status.HasDiskAlarm);
        Assert.All(cluster.Followers.Skip(1), node => node.Disk.CapacityBytes = node.Disk.UsedBytes);
        cluster.Run(500);

        Assert.Equal(RefusalReason.DiskFull, cluster.Await(cluster.Write(healthy, "k", "v")).Reason);
        Assert.All(cluster.Nodes, node => Assert.True(node.Status.HasDiskAlarm));
        cluster.Run(10_000);
        Assert.True(leader.Status.HasDiskAlarm);

        Fullness.End(cluster);
        cluster.RunUntil(() => !cluster.Nodes.Exists(node => node.Status.HasDiskAlarm), "the alarm is off");
    }

    // As in production, the entries in flight to a follower fit into the reserve.
    private static NodeOptions WithShortWindow(NodeOptions options) =>
        WithShortWindow(options, options.SnapshotLogBytes);

    private static NodeOptions WithShortWindow(NodeOptions options, long snapshotLogBytes) =>
        options with
        {
            SnapshotLogBytes = snapshotLogBytes,
            Raft = new RaftOptions
            {
                Id = options.Raft.Id,
                Seed = options.Raft.Seed,
                MaxInflightBytes = 32 << 10,
                CatchUpBytes = 64 << 10,
            },
        };

    private static KvSetting SettingNamed(string name) => KvSetting.All.Single(setting => setting.Name == name);

    private static ReplicaCluster StartWithHistoryTooLargeForOneFollower()
    {
        ReplicaCluster cluster = new(3, segmentBytes: 256 << 10);
        TestNode leader = cluster.RunUntilLeader();
        cluster.Followers[0].Disk.CapacityBytes = 6 << 20;
        for (int i = 0; i < 100; i++)
        {
            cluster.Commit(leader, "k", Incompressible.Text(21_000));
            cluster.Run(50);
        }

        return cluster;
    }

    private static void DeleteAllAndCompact(ReplicaCluster cluster)
    {
        Assert.Equal(KvStatus.Done, Do(cluster, DeleteRangeCommand.Encode(default)).Result.Status);
        Assert.Equal(
            KvStatus.Done,
            Do(cluster, CompactCommand.Encode(cluster.Leader.Replica.View!.Revision)).Result.Status
        );
    }

    private static ProposalOutcome Do(ReplicaCluster cluster, byte[] command) =>
        cluster.Await(cluster.Leader.Replica.WriteAsync(command, cluster.NowMs + 5000));
}
