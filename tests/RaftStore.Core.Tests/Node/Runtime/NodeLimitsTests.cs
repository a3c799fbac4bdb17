using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Node.Codec;
using RaftStore.Node.Messages;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;

namespace RaftStore.Node.Tests.Runtime;

public sealed class NodeLimitsTests
{
    [Fact]
    public void Write_TooManyWaiters_IsRefusedAtOnce()
    {
        ReplicaCluster cluster = new(1, options => With(options, maxWaiters: 10));
        TestNode node = cluster.RunUntilLeader();

        List<ValueTask<ProposalOutcome>> writes =
        [
            .. Enumerable.Range(0, 12).Select(i => cluster.Write(node, $"k{i}", "v")),
        ];

        Assert.All(writes[10..], write =>
            Assert.Equal((WriteCertainty.NotApplied, RefusalReason.Overloaded), Ends(ReplicaCluster.Result(write)))
        );
        Assert.All(writes[..10], write => Assert.Equal(WriteCertainty.Applied, cluster.Await(write).Certainty));
        Assert.Equal(0, node.Replica.Waiters);
        cluster.Commit(node, "again", "v");
    }

    [Fact]
    public void Write_TooManyInputBytes_IsRefusedAtOnce()
    {
        ReplicaCluster cluster = new(1, options => With(options, maxInputBytes: 1000));
        TestNode node = cluster.RunUntilLeader();

        ValueTask<ProposalOutcome> first = cluster.Write(node, "a", Incompressible.Text(800));
        ValueTask<ProposalOutcome> second = cluster.Write(node, "b", Incompressible.Text(800));

        Assert.Equal((WriteCertainty.NotApplied, RefusalReason.Overloaded), Ends(ReplicaCluster.Result(second)));
        Assert.Equal(WriteCertainty.Applied, cluster.Await(first).Certainty);
        cluster.Commit(node, "b", Incompressible.Text(800));
    }

    [Fact]
    public void ConfirmRead_TooManyWaiters_IsRefusedAtOnce()
    {
        ReplicaCluster cluster = new(3, options => With(options, maxWaiters: 1));
        TestNode node = cluster.RunUntilLeader();

        ValueTask<RefusalReason> first = node.Replica.ConfirmReadAsync(cluster.NowMs + 1000);
        ValueTask<RefusalReason> second = node.Replica.ConfirmReadAsync(cluster.NowMs + 1000);

        Assert.Equal(RefusalReason.Overloaded, ReplicaCluster.Result(second));
        Assert.Equal(RefusalReason.None, cluster.Await(first));
    }

    [Fact]
    public void Write_TooManyBytesUnapplied_IsRefused()
    {
        ReplicaCluster cluster = new(3, WithFewUnappliedBytes);
        TestNode leader = cluster.RunUntilLeader();
        IReadOnlyList<TestNode> followers = cluster.Followers;
        Assert.All(followers, follower => follower.IsDiskStalled = true);
        List<ValueTask<ProposalOutcome>> writes =
        [
            .. Enumerable.Range(0, 8).Select(i => cluster.Write(leader, $"k{i}", Incompressible.Text(900))),
        ];
        cluster.Settle();

        List<ValueTask<ProposalOutcome>> refused = [.. writes.Where(write => write.IsCompleted)];
        Assert.Equal(4, refused.Count);
        Assert.All(refused, write =>
            Assert.Equal((WriteCertainty.NotApplied, RefusalReason.Overloaded), Ends(ReplicaCluster.Result(write)))
        );

        Assert.All(followers, follower => follower.IsDiskStalled = false);
        Assert.All(writes.Except(refused), write =>
            Assert.Equal(WriteCertainty.Applied, cluster.Await(write).Certainty)
        );
        cluster.Commit(leader, "again", Incompressible.Text(900));
    }

    // The others commit without the leader's disk, but memory must hold what waits for it.
    [Fact]
    public void Write_TooManyBytesWaitForTheLeadersDisk_IsRefused()
    {
        ReplicaCluster cluster = new(3, WithFewUnappliedBytes);
        TestNode leader = cluster.RunUntilLeader();
        leader.IsDiskStalled = true;
        int applied = 0;
        ProposalOutcome outcome;
        while (
            (outcome = cluster.Await(cluster.Write(leader, "k", Incompressible.Text(900)))).Certainty
                == WriteCertainty.Applied
            && applied < 100
        )
        {
            applied++;
        }

        Assert.Equal((WriteCertainty.NotApplied, RefusalReason.Overloaded), Ends(outcome));
        Assert.InRange(applied, 3, 8);
        leader.IsDiskStalled = false;
        cluster.Run(50);
        cluster.Commit(leader, "again", Incompressible.Text(900));
    }

    [Fact]
    public void Write_QuorumLost_UnappliedBytesStayLimited()
    {
        ReplicaCluster cluster = new(3, WithFewUnappliedBytes);
        TestNode alone = cluster.RunUntilLeader();
        cluster.Commit(alone, "before", "v");
        cluster.Run(500);
        cluster.Isolate(alone);

        Task<ProposalOutcome>[] writes =
        [
            .. Enumerable.Range(0, 12).Select(i => cluster.Write(alone, $"k{i}", Incompressible.Text(900)).AsTask()),
        ];
        cluster.Run(300);

        Assert.Equal(RaftRole.Leader, alone.Status.Role);
        Assert.InRange(alone.Status.UnappliedBytes, 3 * 900, 4000);
        Assert.True(
            SpinWait.SpinUntil(() => writes.Count(write => write.IsCompleted) == 8, TimeSpan.FromMinutes(1)),
            "eight writes are refused"
        );
        Assert.All(writes.Where(write => write.IsCompleted), write =>
            Assert.Equal((WriteCertainty.NotApplied, RefusalReason.Overloaded), Ends(write.Result))
        );

        // The others elect a leader. What only this node appended is removed, along with its share of the counter.
        cluster.RunUntil(
            () => cluster.Nodes.Any(node => node != alone && node.Status.Role == RaftRole.Leader),
            "another leader"
        );
        TestNode next = cluster.Nodes.Single(node => node != alone && node.Status.Role == RaftRole.Leader);
        cluster.Commit(next, "meanwhile", "v");
        cluster.Heal();
        cluster.RunUntil(() => alone.Replica.Waiters == 0, "every caller is told");
        Assert.True(
            SpinWait.SpinUntil(() => Array.TrueForAll(writes, write => write.IsCompleted), TimeSpan.FromMinutes(1)),
            "every caller has heard it"
        );
        cluster.RunUntil(
            () => cluster.Nodes.TrueForAll(node => node.Status.AppliedIndex == next.Status.CommitIndex),
            "every node has applied everything"
        );
        cluster.Run(500);
        Assert.All(cluster.Nodes, node => Assert.Equal(0, node.Status.UnappliedBytes));
        cluster.Commit(alone, "again", Incompressible.Text(900));
    }

    [Fact]
    public void Write_ForwardedToAFullLeader_IsNotApplied()
    {
        ReplicaCluster cluster = new(3, options => With(options, maxInputBytes: 1000));
        TestNode leader = cluster.RunUntilLeader();
        leader.IsPaused = true;
        List<ValueTask<ProposalOutcome>> writes =
        [
            .. cluster.Followers.Select(follower => cluster.Write(follower, "a", Incompressible.Text(800))),
        ];

        // Both reach the leader's queue before its event loop runs, and there is room for one.
        cluster.Settle();
        leader.IsPaused = false;
        cluster.Settle();

        ProposalOutcome[] outcomes = [.. writes.Select(ReplicaCluster.Result)];
        Assert.Single(outcomes, outcome => outcome.Certainty == WriteCertainty.Applied);
        Assert.Single(outcomes, outcome => Ends(outcome) == (WriteCertainty.NotApplied, RefusalReason.Overloaded));
        Assert.Equal(0, leader.Replica.Waiters);
    }

    [Fact]
    public void Write_DiskFull_IsRefusedWhileReadsAndVotesWork()
    {
        ReplicaCluster cluster = new(3, segmentBytes: 256 << 10);
        cluster.RunUntilLeader();
        Fullness.Fill(cluster, freeBytes: 0);
        TestNode leader = cluster.Leader;
        Assert.False(leader.Status.HasLogSpace);
        Assert.Equal(RefusalReason.None, cluster.Await(leader.Replica.ConfirmReadAsync(cluster.NowMs + 1000)));
        Assert.Equal(RefusalReason.DiskFull, cluster.Await(cluster.Write(cluster.Followers[0], "f", "v")).Reason);

        // It can still vote: the others elect a leader, and it follows.
        long term = leader.Status.Term;
        cluster.Isolate(leader);
        cluster.RunUntilReplaced(leader);
        cluster.Heal();
        cluster.RunUntil(
            () => leader.Status.Term > term && leader.Status.Leader == cluster.Leader.Id,
            "the full node follows"
        );

        Fullness.End(cluster);
        cluster.RunUntil(() => cluster.Nodes.All(node => node.Status.HasLogSpace), "space again");
        cluster.Run(500);
        cluster.Commit(leader, "after", "1");
        cluster.RunUntil(() => leader.Get("after") == "1", "the full node catches up");
    }

    [Fact]
    public void Write_LeaderLowOnMemory_RefusesOnlyPuts()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        cluster.Commit(leader, "a", "1");
        Assert.True(leader.Status.HasMemory);
        long term = leader.Status.Term;

        Assert.All(cluster.Nodes, node => node.Replica.ReportMemory(isLow: true));

        Assert.Equal(
            (WriteCertainty.NotApplied, RefusalReason.LowOnMemory),
            Ends(cluster.Await(cluster.Write(leader, "b", "2")))
        );
        Assert.Equal(
            (WriteCertainty.NotApplied, RefusalReason.LowOnMemory),
            Ends(cluster.Await(cluster.Write(follower, "b", "2")))
        );
        Assert.False(leader.Status.HasMemory);
        Assert.Equal(2, leader.Replica.Counters.RefusedWrites);
        Assert.Equal(RefusalReason.None, cluster.Await(leader.Replica.ConfirmReadAsync(cluster.NowMs + 1000)));
        byte[][] freeSpace =
        [
            DeleteCommand.Encode("a"u8),
            DeleteRangeCommand.Encode(default),
            CompactCommand.Encode(1),
            SettingsCommand.Encode([new KvSettingChange(KvSetting.All[0], 1 << 20)]),
        ];
        Assert.All(freeSpace, command =>
            Assert.Equal(
                KvStatus.Done,
                cluster.Await(leader.Replica.WriteAsync(command, cluster.NowMs + 1000)).Result.Status
            )
        );
        Assert.Equal(
            WriteCertainty.Applied,
            cluster.Await(follower.Replica.WriteAsync(DeleteCommand.Encode("a"u8), cluster.NowMs + 1000)).Certainty
        );
        cluster.Run(10_000);
        Assert.Equal((leader, term), (cluster.Leader, leader.Status.Term));
        Assert.Null(leader.Get("b"));

        Assert.All(cluster.Nodes, node => node.Replica.ReportMemory(isLow: false));

        cluster.Commit(follower, "b", "3");
        Assert.True(leader.Status.HasMemory);
    }

    [Fact]
    public void Write_FollowerLowOnMemory_IsReplicated()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];

        follower.Replica.ReportMemory(isLow: true);

        cluster.Commit(follower, "a", "1");
        cluster.RunUntil(() => follower.Get("a") == "1", "the follower applies it");
        Assert.Equal((true, false), (leader.Status.HasMemory, follower.Status.HasMemory));
    }

    [Fact]
    public void Write_ManyWithLittleSpace_KeepsTheReserve()
    {
        // As in production, the reserve covers the rest of a segment that a batch does not fit into.
        ReplicaCluster cluster = new(1, options => new NodeOptions
        {
            Cluster = options.Cluster,
            Raft = options.Raft,
            LogReserveBytes = 384 << 10,
        });
        TestNode node = cluster.RunUntilLeader();
        node.Disk.CapacityBytes = node.Disk.UsedBytes;

        // Far more than fits, all in one iteration. What fits is written, and the log's thread never runs out of space.
        List<ValueTask<ProposalOutcome>> writes =
        [
            .. Enumerable.Range(0, 900).Select(i => cluster.Write(node, $"k{i}", Incompressible.Text(4000))),
        ];
        cluster.Run(6000);

        List<ProposalOutcome> outcomes = [.. writes.Select(ReplicaCluster.Result)];
        Assert.InRange(outcomes.Count(outcome => outcome.Certainty == WriteCertainty.Applied), 300, 450);
        Assert.All(outcomes.Where(outcome => outcome.Certainty != WriteCertainty.Applied), outcome =>
            Assert.Equal((WriteCertainty.NotApplied, RefusalReason.DiskFull), Ends(outcome))
        );
        Assert.True(node.Log.ReservedBytes >= 64 << 10, $"{node.Log.ReservedBytes} bytes are left");
    }

    [Fact]
    public void Write_FasterThanSpaceIsMade_WaitsForSpace()
    {
        ReplicaCluster cluster = new(1, segmentBytes: 4 << 20);
        TestNode node = cluster.RunUntilLeader();

        // Each iteration writes more than the mebibyte that the next segment gains meanwhile.
        List<ValueTask<ProposalOutcome>> writes =
        [
            .. Enumerable.Range(0, 60).Select(i => cluster.Write(node, $"k{i}", new string('x', 500_000))),
        ];
        bool hadSpace = true;
        cluster.RunUntil(
            () =>
            {
                hadSpace &= node.Status.HasLogSpace;
                return node.Replica.Waiters == 0;
            },
            "every write has ended"
        );

        Assert.True(hadSpace);
        Assert.All(writes, write => Assert.Equal(WriteCertainty.Applied, ReplicaCluster.Result(write).Certainty));
    }

    [Fact]
    public void Write_TooLargeForTheSpaceLeft_IsRefused()
    {
        ReplicaCluster cluster = new(1, segmentBytes: 1 << 20);
        TestNode node = cluster.RunUntilLeader();
        node.Disk.CapacityBytes = node.Disk.UsedBytes + (1 << 20);

        ValueTask<ProposalOutcome> large = cluster.Write(node, "large", new string('x', 4 << 20));
        ValueTask<ProposalOutcome> small = cluster.Write(node, "small", "x");

        Assert.Equal((WriteCertainty.NotApplied, RefusalReason.DiskFull), Ends(cluster.Await(large)));
        Assert.Contains(cluster.Await(small).Certainty, new[] { WriteCertainty.Applied, WriteCertainty.NotApplied });
        cluster.Run(100);
        cluster.Commit(node, "small", "x");
    }

    [Fact]
    public void AppendEntries_FollowersDiskFull_AreDropped()
    {
        ReplicaCluster cluster = new(3, segmentBytes: 256 << 10);
        TestNode leader = cluster.RunUntilLeader();
        TestNode full = cluster.Followers[0];
        full.Disk.CapacityBytes = full.Disk.UsedBytes;
        for (int i = 0; i < 150; i++)
        {
            cluster.Commit(leader, $"k{i}", Incompressible.Text(4000));
        }

        cluster.Run(2000);
        Assert.False(full.Status.HasLogSpace);
        Assert.True(full.Replica.Counters.AppendsDropped > 0);
        Assert.Equal(leader.Id, full.Status.Leader);
        Assert.Same(leader, cluster.Leader);

        full.Disk.CapacityBytes = long.MaxValue;
        cluster.RunUntil(() => full.Status.AppliedIndex == leader.Status.AppliedIndex, "the follower catches up");
        Assert.Equal(leader.Replica.View!.Hash, full.Replica.View!.Hash);
    }

    [Fact]
    public void Shutdown_Begun_RefusesOnlyNewCallers()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        ValueTask<ProposalOutcome> before = cluster.Write(leader, "a", "1");

        leader.Replica.BeginShutdown();

        Assert.Equal(
            (WriteCertainty.NotApplied, RefusalReason.ShuttingDown),
            Ends(ReplicaCluster.Result(cluster.Write(leader, "b", "2")))
        );
        Assert.Equal(
            RefusalReason.ShuttingDown,
            ReplicaCluster.Result(leader.Replica.ConfirmReadAsync(cluster.NowMs + 1000))
        );
        Assert.Equal(WriteCertainty.Applied, cluster.Await(before).Certainty);
    }

    [Fact]
    public void Write_ForwardedToAStoppingLeader_WaitsForTheNext()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        leader.Replica.BeginShutdown();
        ValueTask<ProposalOutcome> write = cluster.Write(follower, "a", "1");
        cluster.Run(300);
        Assert.False(write.IsCompleted);

        leader.Kill();

        Assert.Equal(WriteCertainty.Applied, cluster.Await(write).Certainty);
    }

    [Fact]
    public void Receive_QueueFull_DropsFrames()
    {
        ReplicaCluster cluster = new(3, segmentBytes: 64 << 20);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        follower.IsPaused = true;
        byte[] large = Codec.FrameSamples.Bytes(
            RaftStore.Node.Codec.MessageEncoder.Encode(
                ReplicaCluster.ClusterId,
                new AppendEntries(
                    leader.Id,
                    follower.Id,
                    1,
                    EntryId.Zero,
                    [EntryBatch.Seal(new EntryId(1, 1), 0, EntryKind.Command, [new byte[8 << 20]])],
                    0
                ),
                out _
            )
        );

        for (int i = 0; i < 12; i++)
        {
            Assert.Null(follower.Replica.Receive(leader.Id, PeerChannel.Bulk, large));
        }

        Assert.InRange(follower.Replica.Counters.FramesDropped, 4, 5);
    }

    [Fact]
    public void Receive_InvalidForwardedCommand_IsRefused()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        NodeId peer = cluster.Followers[0].Id;
        long lastIndex = leader.Replica.Status.CommitIndex;
        ForwardedCommand command = new(Id: 1, TimeoutMs: 1000, "no command at all"u8.ToArray());
        FrameEnvelope envelope = new(ReplicaCluster.ClusterId, peer, leader.Id, leader.Replica.Status.Term);
        byte[] frame = Codec.FrameSamples.Bytes(ForwardCodec.Encode(envelope, [command]));

        Assert.Contains("cannot be applied", leader.Replica.Receive(peer, PeerChannel.Bulk, frame));
        cluster.Run(300);

        Assert.Equal(lastIndex, leader.Replica.Status.CommitIndex);
        Assert.Equal(1, leader.Replica.Counters.FramesRefused);
    }

    private static (WriteCertainty Certainty, RefusalReason Reason) Ends(ProposalOutcome outcome) =>
        (outcome.Certainty, outcome.Reason);

    internal static NodeOptions WithFewUnappliedBytes(NodeOptions options) =>
        With(options) with
        {
            Raft = new RaftOptions
            {
                Id = options.Raft.Id,
                Seed = options.Raft.Seed,
                MaxUnappliedBytes = 4000,
            },
        };

    internal static NodeOptions With(NodeOptions options, int maxWaiters = 1000, long maxInputBytes = 1 << 20) =>
        options with
        {
            MaxWaiters = maxWaiters,
            MaxInputBytes = maxInputBytes,
        };
}
