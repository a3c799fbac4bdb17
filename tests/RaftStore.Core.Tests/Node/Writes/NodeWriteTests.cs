using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Writes;

public sealed class NodeWriteTests
{
    [Fact]
    public void Write_ClusterOfOne_IsAppliedOnlyAfterTheSync()
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();
        node.IsDiskStalled = true;

        ValueTask<ProposalOutcome> write = cluster.Write(node, "a", "1");
        cluster.Run(200);
        Assert.False(write.IsCompleted);
        Assert.Null(node.Get("a"));

        node.IsDiskStalled = false;
        (WriteCertainty certainty, RefusalReason reason, KvResult result) = cluster.Await(write);
        Assert.Equal(
            (WriteCertainty.Applied, RefusalReason.None, KvStatus.Done, 2L),
            (certainty, reason, result.Status, result.Revision)
        );
        Assert.Equal("1", node.Get("a"));
    }

    [Fact]
    public void Write_OnTheLeader_IsAppliedOnEveryNode()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();

        ProposalOutcome outcome = cluster.Await(cluster.Write(leader, "a", "1"));
        cluster.Run(200);

        Assert.Equal(WriteCertainty.Applied, outcome.Certainty);
        Assert.All(cluster.Nodes, node => Assert.Equal("1", node.Get("a")));
        Assert.Single(cluster.Nodes.Select(node => node.Replica.View!.Hash).Distinct());
    }

    [Fact]
    public void Write_ThroughAFollower_IsAppliedAndCompletes()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];

        ProposalOutcome outcome = cluster.Await(cluster.Write(follower, "a", "1"));

        Assert.Equal((WriteCertainty.Applied, 2L), (outcome.Certainty, outcome.Result.Revision));
        Assert.Equal(1, follower.Replica.Counters.ForwardedWrites);
        Assert.Equal(1, cluster.Leader.Replica.Counters.ForwardedWritesServed);
    }

    [Fact]
    public void Write_ManyThroughAFollower_ShareOneFrame()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        int requests = 0;
        int responses = 0;
        cluster.Filter = (from, _, _, frame) =>
        {
            requests += frame[12] == 32 ? 1 : 0;
            responses += frame[12] == 33 ? 1 : 0;
            return true;
        };

        List<ValueTask<ProposalOutcome>> writes =
        [
            .. Enumerable.Range(0, 100).Select(i => cluster.Write(follower, $"k{i}", "v")),
        ];
        cluster.Settle();

        Assert.All(writes, write => Assert.Equal(WriteCertainty.Applied, ReplicaCluster.Result(write).Certainty));
        Assert.Equal((1, 1), (requests, responses));
    }

    [Fact]
    public void Write_LargerThanAForwardFrame_GetsItsOwn()
    {
        ReplicaCluster cluster = new(3, segmentBytes: 8 << 20);
        cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        string large = new('x', 1 << 20);

        cluster.Commit(follower, "a", large);
        ValueTask<ProposalOutcome> second = follower.Replica.WriteAsync(
            PutCommand.Encode("a"u8, "2"u8, default, wantsPrevious: true),
            cluster.NowMs + 5000
        );
        Assert.Equal(large.Length, cluster.Await(second).Result.Previous!.Value.Value.Length);
    }

    [Fact]
    public void Write_WithoutALeader_WaitsForOne()
    {
        ReplicaCluster cluster = new(3);

        ValueTask<ProposalOutcome> write = cluster.Write(cluster[1], "a", "1");
        cluster.Settle();
        Assert.False(write.IsCompleted);

        Assert.Equal(WriteCertainty.Applied, cluster.Await(write).Certainty);
    }

    [Fact]
    public void Write_WithoutALeaderUntilTheDeadline_IsNotApplied()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        foreach (TestNode other in cluster.Followers)
        {
            other.Kill();
        }

        cluster.Run(3000);
        long begun = cluster.NowMs;
        ProposalOutcome outcome = cluster.Await(cluster.Write(leader, "a", "1", timeoutMs: 700));

        Assert.Equal((WriteCertainty.NotApplied, RefusalReason.NoLeader), (outcome.Certainty, outcome.Reason));
        Assert.InRange(cluster.NowMs - begun, 700, 740);
    }

    [Fact]
    public void Write_WhoseDeadlineHasPassed_IsNotApplied()
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();

        ProposalOutcome outcome = cluster.Await(cluster.Write(node, "a", "1", timeoutMs: 0));

        Assert.Equal((WriteCertainty.NotApplied, RefusalReason.TimedOut), (outcome.Certainty, outcome.Reason));
        cluster.Run(100);
        Assert.Null(node.Get("a"));
    }

    [Fact]
    public void Write_LeaderWithoutAQuorum_IsUnknownAtItsDeadline()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        cluster.Isolate(leader);

        ProposalOutcome outcome = cluster.Await(cluster.Write(leader, "a", "1", timeoutMs: 500));

        Assert.Equal((WriteCertainty.Unknown, RefusalReason.TimedOut), (outcome.Certainty, outcome.Reason));
        Assert.Equal(0, leader.Replica.Waiters);
    }

    [Fact]
    public void Write_EntryReplaced_IsRetried()
    {
        ReplicaCluster cluster = new(3);
        TestNode old = cluster.RunUntilLeader();
        cluster.Isolate(old);
        ValueTask<ProposalOutcome> write = cluster.Write(old, "a", "lost and found", timeoutMs: 30_000);
        cluster.Settle();
        Assert.Equal(1, old.Replica.Counters.Proposals);

        cluster.RunUntilReplaced(old);
        cluster.Commit(cluster.Leader, "b", "2");
        Assert.False(write.IsCompleted);
        cluster.Heal();

        // Its entry is replaced by one of the new term, so the write goes to the new leader and is applied once.
        ProposalOutcome outcome = cluster.Await(write);
        cluster.Run(300);
        Assert.Equal(WriteCertainty.Applied, outcome.Certainty);
        Assert.Equal(1, outcome.Result.Version);
        Assert.All(cluster.Nodes, node => Assert.Equal("lost and found", node.Get("a")));
    }

    [Fact]
    public void Write_ForwardedAndEntryReplaced_IsRetriedAtTheNextLeader()
    {
        ReplicaCluster cluster = new(5);
        TestNode old = cluster.RunUntilLeader();
        TestNode origin = cluster.Followers[0];
        TestNode[] majority = [.. cluster.Nodes.Where(node => node != old && node != origin)];

        // The old leader and the origin are cut off together, then healed together.
        cluster.Filter = (from, to, _, _) => (from == old.Id || from == origin.Id) == (to == old.Id || to == origin.Id);
        ValueTask<ProposalOutcome> write = cluster.Write(origin, "a", "1", timeoutMs: 60_000);
        cluster.Settle();
        Assert.Equal(1, old.Replica.Counters.ForwardedWritesServed);
        cluster.RunUntil(
            () => majority.Any(node => node.Status.Role == RaftRole.Leader && node.Status.Leader == node.Id),
            "a leader of the majority"
        );
        cluster.Commit(majority.Single(node => node.Status.Role == RaftRole.Leader), "b", "2");
        cluster.Filter = null;

        ProposalOutcome outcome = cluster.Await(write);

        Assert.Equal((WriteCertainty.Applied, 1L), (outcome.Certainty, outcome.Result.Version));
    }

    [Fact]
    public void Write_LeaderStepsDown_CompletesWhenItsEntryCommits()
    {
        ReplicaCluster cluster = new(3);
        TestNode old = cluster.RunUntilLeader();

        // Its entry reaches everybody, but no acknowledgement returns, so the leader steps down with the entry in every
        // log.
        cluster.Filter = (_, to, channel, frame) => to != old.Id || channel != PeerChannel.Control;
        ValueTask<ProposalOutcome> write = cluster.Write(old, "a", "1", timeoutMs: 60_000);
        cluster.RunUntil(() => old.Status.Role != RaftRole.Leader, "stepping down");
        Assert.False(write.IsCompleted);
        cluster.Filter = null;

        ProposalOutcome outcome = cluster.Await(write);
        Assert.Equal((WriteCertainty.Applied, 1L), (outcome.Certainty, outcome.Result.Version));
    }

    [Fact]
    public void Write_ForwardedToAHangingLeader_IsRetriedOnceTheNextLeads()
    {
        ReplicaCluster cluster = new(3);
        TestNode hung = cluster.RunUntilLeader();
        TestNode[] others = [.. cluster.Followers];
        hung.IsPaused = true;
        ValueTask<ProposalOutcome> write = cluster.Write(others[0], "a", "1", timeoutMs: 600_000);
        cluster.RunUntil(() => others.Any(node => node.Status.Role == RaftRole.Leader), "the next leader");

        cluster.Run(100);

        ProposalOutcome outcome = ReplicaCluster.Result(write);
        Assert.Equal((WriteCertainty.Applied, 1L), (outcome.Certainty, outcome.Result.Version));
        hung.IsPaused = false;
        cluster.Run(500);
        Assert.Equal(2, cluster.Await(cluster.Write(hung, "a", "2")).Result.Version);
    }

    [Fact]
    public void Write_ForwardedAndConnectionLost_IsStillAppliedOnce()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        cluster.Filter = (_, _, _, frame) => frame[12] != 32;
        ValueTask<ProposalOutcome> write = cluster.Write(follower, "a", "1");
        cluster.Run(100);
        Assert.False(write.IsCompleted);

        follower.Replica.PeerLost(leader.Id, PeerChannel.Bulk);
        cluster.Filter = null;

        ProposalOutcome outcome = cluster.Await(write);
        Assert.Equal((WriteCertainty.Applied, 1L), (outcome.Certainty, outcome.Result.Version));
    }

    [Fact]
    public void Write_ForwardedToADyingLeader_IsAppliedByTheNext()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        leader.IsPaused = true;
        ValueTask<ProposalOutcome> first = cluster.Write(follower, "a", "1");
        cluster.Settle();
        leader.IsPaused = false;
        leader.Kill();
        ValueTask<ProposalOutcome> second = cluster.Write(follower, "b", "2");
        cluster.Settle();

        Assert.Equal(WriteCertainty.Applied, cluster.Await(first).Certainty);
        Assert.Equal(WriteCertainty.Applied, cluster.Await(second).Certainty);
        Assert.Equal("1", follower.Get("a"));
    }

    [Fact]
    public void Write_ForwardedFrameReplayed_IsAppliedOnce()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        List<byte[]> seen = [];
        cluster.Filter = (_, _, _, frame) =>
        {
            if (frame[12] == 32)
            {
                seen.Add(frame);
            }

            return true;
        };
        cluster.Commit(follower, "a", "1");
        cluster.Commit(leader, "a", "2");

        foreach (byte[] frame in seen.ToList())
        {
            cluster.Replay(follower.Id, leader.Id, PeerChannel.Bulk, frame);
        }

        cluster.Run(200);
        Assert.Equal("2", leader.Get("a"));
        Assert.Equal(0, leader.Replica.Waiters);
    }

    [Fact]
    public void Write_ForwardedFrameReplayedInALaterTerm_IsRefused()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        byte[]? seen = null;
        cluster.Filter = (_, _, _, frame) =>
        {
            seen = frame[12] == 32 ? frame : seen;
            return true;
        };
        cluster.Commit(follower, "a", "1");
        cluster.Filter = null;
        leader.Kill();
        leader.Start();
        for (int round = 0; cluster.RunUntilLeader() != leader && round < 50; round++)
        {
            TestNode other = cluster.Leader;
            cluster.Isolate(other);
            cluster.RunUntilReplaced(other);
            cluster.Heal();
            cluster.Run(500);
        }

        Assert.Same(leader, cluster.Leader);
        cluster.Commit(leader, "a", "2");
        cluster.Replay(follower.Id, leader.Id, PeerChannel.Bulk, seen!);
        cluster.Run(200);

        Assert.Equal("2", leader.Get("a"));
        Assert.Equal(0, leader.Replica.Counters.ForwardedWritesServed);
    }

    [Fact]
    public void Write_ForwardedFrameReplayedToAFormerLeader_IsNotReportedAsNotApplied()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        byte[]? seen = null;
        cluster.Filter = (_, to, _, frame) =>
        {
            seen = frame[12] == 32 && seen is null ? frame : seen;
            return frame[12] != 5 && (to != leader.Id || frame[12] == 32);
        };

        // The leader appends it, reaches nobody, hears from nobody, and steps down. Then another copy of the request
        // arrives.
        ValueTask<ProposalOutcome> write = cluster.Write(follower, "a", "1", timeoutMs: 60_000);
        cluster.RunUntil(() => leader.Replica.Counters.ForwardedWritesServed == 1, "the entry in the leader's log");
        cluster.RunUntil(() => leader.Status.Role != RaftRole.Leader, "stepping down");
        cluster.Filter = (_, _, _, frame) => frame[12] is not (1 or 3);
        cluster.Replay(follower.Id, leader.Id, PeerChannel.Bulk, seen!);
        cluster.Run(200);
        cluster.Filter = (from, _, _, frame) => frame[12] is not (1 or 3) || from == leader.Id;

        // The old leader has the longest log, so it is elected again, and the entry commits once.
        ProposalOutcome outcome = cluster.Await(write);
        cluster.Run(500);
        Assert.Equal((WriteCertainty.Applied, 1L), (outcome.Certainty, outcome.Result.Version));
        Assert.Equal(2, leader.Replica.View!.Revision);
    }

    [Fact]
    public void Write_FollowerWithoutAConnectionToTheLeader_WaitsForOne()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        cluster.Isolate(follower);
        ValueTask<ProposalOutcome> write = cluster.Write(follower, "a", "1");
        cluster.Run(300);
        Assert.False(write.IsCompleted);
        Assert.Equal(0, follower.Replica.Counters.ForwardedWrites);

        cluster.Heal();

        Assert.Equal(WriteCertainty.Applied, cluster.Await(write).Certainty);
        Assert.Equal("1", leader.Get("a"));
    }

    [Fact]
    public void Write_EmptyOrTooLarge_Throws()
    {
        ReplicaCluster cluster = new(1);

        // This takes about 100 KiB, but its values have 24 MiB.
        KvOperations puts = new();
        KvOperations nested = new();
        for (int i = 0; i < 64; i++)
        {
            puts.Put(new PutCommand("k"u8, new byte[64 << 10]));
        }

        for (int i = 0; i < 6; i++)
        {
            nested.Transact(new KvTransaction([], puts, new KvOperations()));
        }

        KvTransaction tooLong = new([], nested, new KvOperations());

        Assert.Throws<ArgumentOutOfRangeException>(() => Ask(cluster[1], []));
        Assert.Throws<ArgumentOutOfRangeException>(() => Ask(cluster[1], tooLong.Encode().ToArray()));
    }

    private static void Ask(TestNode node, byte[] command) => _ = node.Replica.WriteAsync(command, 0).AsTask();
}
