using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Reads;

public sealed class NodeReadTests
{
    private const int TimeoutMs = 5000;

    [Fact]
    public void ConfirmRead_OnEveryNodeAfterAWrite_SeesIt()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        for (int i = 0; i < 5; i++)
        {
            cluster.Commit(cluster.Nodes[i % 3], "a", $"{i}");
            foreach (TestNode node in cluster.Nodes)
            {
                Assert.Equal(RefusalReason.None, cluster.Await(Confirm(cluster, node)));
                Assert.Equal($"{i}", node.Get("a"));
            }
        }
    }

    [Fact]
    public void ConfirmRead_FollowerAppliesLate_WaitsForTheIndex()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        cluster.Filter = (_, to, channel, _) => to != follower.Id || channel != PeerChannel.Bulk;
        cluster.Commit(cluster.Leader, "a", "1");

        ValueTask<RefusalReason> read = Confirm(cluster, follower);
        cluster.Run(300);
        Assert.False(read.IsCompleted);
        Assert.Null(follower.Get("a"));

        cluster.Filter = null;
        Assert.Equal(RefusalReason.None, cluster.Await(read));
        Assert.Equal("1", follower.Get("a"));
    }

    [Fact]
    public void ConfirmRead_ManyWaiting_ShareOneConfirmation()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        long before = leader.Replica.Counters.ReadRounds;

        List<ValueTask<RefusalReason>> reads = [.. Enumerable.Range(0, 500).Select(_ => Confirm(cluster, leader))];
        cluster.Settle();

        Assert.All(reads, read => Assert.Equal(RefusalReason.None, ReplicaCluster.Result(read)));
        Assert.Equal(before + 1, leader.Replica.Counters.ReadRounds);
        Assert.Equal(500, leader.Replica.Counters.ConfirmedReads);
    }

    [Fact]
    public void ConfirmRead_DuringAConfirmation_WaitsForTheNext()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        bool holdsBack = true;
        List<(NodeId From, byte[] Frame)> held = [];
        cluster.Filter = (from, to, _, frame) =>
        {
            if (!holdsBack || to != leader.Id || frame[12] != 8)
            {
                return true;
            }

            held.Add((from, frame));
            return false;
        };
        ValueTask<RefusalReason> first = Confirm(cluster, leader);
        cluster.Settle();
        ValueTask<RefusalReason> second = Confirm(cluster, leader);
        cluster.Settle();

        // The first round was acknowledged before the second read arrived.
        held.ForEach(item => cluster.Replay(item.From, leader.Id, PeerChannel.Control, item.Frame));
        held.Clear();
        cluster.Settle();
        Assert.Equal(RefusalReason.None, ReplicaCluster.Result(first));
        Assert.False(second.IsCompleted);

        holdsBack = false;
        Assert.Equal(RefusalReason.None, cluster.Await(second));
    }

    [Fact]
    public void ConfirmRead_ResponseIsOverdue_ConfirmsOnlyTheReadsFromBeforeItsRequest()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        cluster.Run(300);
        List<byte[]> held = [];
        cluster.Filter = (_, to, _, frame) =>
        {
            // No time passes before the first response, so no other frame precedes it. Byte 12 is a frame's type.
            bool holdsBack = to == follower.Id && (held.Count == 0 || frame[12] == held[0][12]);
            if (holdsBack)
            {
                held.Add(frame);
            }

            return !holdsBack;
        };
        ValueTask<RefusalReason> first = Confirm(cluster, follower);
        cluster.Settle();
        ValueTask<RefusalReason> second = Confirm(cluster, follower);
        cluster.Run(700);

        cluster.Replay(leader.Id, follower.Id, PeerChannel.Control, held[0]);
        cluster.Settle();
        Assert.Equal(RefusalReason.None, ReplicaCluster.Result(first));
        Assert.False(second.IsCompleted);

        // The response to the second request is lost, so the follower soon asks again.
        cluster.Filter = null;
        cluster.Run(600);
        Assert.Equal(RefusalReason.None, ReplicaCluster.Result(second));
    }

    // Defect: the second read waited for the next tick, up to 10 ms.
    [Fact]
    public void ConfirmRead_DuringAConfirmationOnASleepingLoop_CompletesWithoutAnyTimePassing()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        follower.MaxSleepMs = 250;
        leader.IsPaused = true;
        ValueTask<RefusalReason> first = Confirm(cluster, follower);
        cluster.Settle();
        ValueTask<RefusalReason> second = Confirm(cluster, follower);
        cluster.Settle();

        leader.IsPaused = false;
        cluster.Settle();

        Assert.Equal(RefusalReason.None, ReplicaCluster.Result(first));
        Assert.Equal(RefusalReason.None, ReplicaCluster.Result(second));
    }

    // Defect: a restarted node learned of the leader from its entries, and a read then waited half an election timeout.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ConfirmRead_BeforeTheControlConnectionIsOpen_CompletesSoonAfterIt(bool isOutgoing)
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        follower.Kill();
        cluster.Commit(leader, "k", "v");
        NodeId closedFrom = isOutgoing ? follower.Id : leader.Id;
        NodeId closedTo = isOutgoing ? leader.Id : follower.Id;
        cluster.Filter = (from, to, channel, _) => (from, to, channel) != (closedFrom, closedTo, PeerChannel.Control);
        follower.Start();
        leader.Replica.PeerConnected(follower.Id, PeerChannel.Bulk);
        cluster.RunUntil(() => follower.Status.Leader == leader.Id, "the follower knows the leader");
        ValueTask<RefusalReason> read = Confirm(cluster, follower);
        cluster.Settle();
        Assert.False(read.IsCompleted);

        cluster.Filter = null;
        cluster[closedFrom.Value].Replica.PeerConnected(closedTo, PeerChannel.Control);
        cluster.Run(isOutgoing ? 0 : 200);
        cluster.Settle();

        Assert.Equal(RefusalReason.None, ReplicaCluster.Result(read));
    }

    [Fact]
    public void WaitForRevision_FollowerAppliesLate_CompletesOnceApplied()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        cluster.Filter = (_, to, channel, _) => to != follower.Id || channel != PeerChannel.Bulk;
        ValueTask<RefusalReason>[] waits =
        [
            .. new long[] { 4, 2, 3, 5 }.Select(revision =>
                follower.Replica.WaitForRevisionAsync(revision, cluster.NowMs + 20_000)
            ),
        ];
        for (int i = 0; i < 3; i++)
        {
            cluster.Commit(cluster.Leader, "a", $"{i}");
        }

        cluster.Run(300);
        Assert.All(waits, wait => Assert.False(wait.IsCompleted));

        cluster.Filter = null;
        foreach (ValueTask<RefusalReason> wait in waits[..3])
        {
            Assert.Equal(RefusalReason.None, cluster.Await(wait));
        }

        Assert.False(waits[3].IsCompleted);
        Assert.Equal(RefusalReason.TimedOut, cluster.Await(waits[3]));
        Assert.Equal(
            RefusalReason.None,
            ReplicaCluster.Result(follower.Replica.WaitForRevisionAsync(4, cluster.NowMs))
        );
        Assert.Equal(0, follower.Replica.Waiters);
    }

    [Fact]
    public void WaitForRevision_NodeStops_IsRefused()
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();
        ValueTask<RefusalReason> wait = node.Replica.WaitForRevisionAsync(9, cluster.NowMs + 20_000);
        cluster.Run(20);

        node.Replica.AbandonWaiters();

        Assert.Equal(RefusalReason.ShuttingDown, ReplicaCluster.Result(wait));
    }

    // Defect: after any watch, SIGTERM took up to ten seconds.
    [Fact]
    public void WaitForRevision_ShutdownBegins_DoesNotDelayIt()
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();
        ValueTask<RefusalReason> wait = node.Replica.WaitForRevisionAsync(9, cluster.NowMs + 20_000);

        node.Replica.BeginShutdown();
        cluster.Run(50);

        Assert.Equal(RefusalReason.ShuttingDown, ReplicaCluster.Result(wait));
    }

    [Fact]
    public void ConfirmRead_LeaderWithoutAQuorum_TimesOut()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        cluster.Isolate(leader);

        long begun = cluster.NowMs;
        Assert.Equal(RefusalReason.TimedOut, cluster.Await(leader.Replica.ConfirmReadAsync(cluster.NowMs + 400)));
        Assert.InRange(cluster.NowMs - begun, 400, 440);

        cluster.Run(3000);
        Assert.Equal(RefusalReason.NoLeader, cluster.Await(leader.Replica.ConfirmReadAsync(cluster.NowMs + 400)));
        Assert.Equal(0, leader.Replica.Waiters);
    }

    [Fact]
    public void ConfirmRead_IsolatedOldLeader_NeverServesStaleData()
    {
        ReplicaCluster cluster = new(3);
        TestNode old = cluster.RunUntilLeader();
        cluster.Commit(old, "a", "old");
        cluster.Isolate(old);
        ValueTask<RefusalReason> early = old.Replica.ConfirmReadAsync(cluster.NowMs + 20_000);
        cluster.RunUntilReplaced(old);
        cluster.Commit(cluster.Leader, "a", "new");
        Assert.False(early.IsCompleted);
        ValueTask<RefusalReason> late = old.Replica.ConfirmReadAsync(cluster.NowMs + 20_000);

        cluster.Heal();

        Assert.Equal(RefusalReason.None, cluster.Await(late));
        Assert.Equal("new", old.Get("a"));
        Assert.Equal(RefusalReason.None, cluster.Await(early));
    }

    [Fact]
    public void ConfirmRead_RequestLost_IsRepeatedWithAnotherId()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        HashSet<string> ids = [];
        cluster.Filter = (_, _, _, frame) =>
        {
            if (frame[12] != 9)
            {
                return true;
            }

            Assert.True(ids.Add(Convert.ToHexString(frame.AsSpan(40, 8))), "an id was used twice");
            return ids.Count > 2;
        };

        Assert.Equal(RefusalReason.None, cluster.Await(Confirm(cluster, follower)));
        Assert.Equal(3, ids.Count);
    }

    [Fact]
    public void ConfirmRead_NoLeader_WaitsForOne()
    {
        ReplicaCluster cluster = new(3);

        Assert.Equal(RefusalReason.None, cluster.Await(Confirm(cluster, cluster[2])));
    }

    [Fact]
    public void ConfirmRead_AfterARestart_UsesNewIds()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        HashSet<string> ids = [];
        cluster.Filter = (_, _, _, frame) => frame[12] != 9 || ids.Add(Convert.ToHexString(frame.AsSpan(40, 8)));
        for (int start = 0; start < 5; start++)
        {
            Assert.Equal(RefusalReason.None, cluster.Await(Confirm(cluster, follower)));
            follower.Kill();
            follower.Start();
            cluster.Run(300);
        }

        Assert.Equal(5, ids.Count);
    }

    [Fact]
    public void DescribeCluster_OnAFollower_AsksTheLeader()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        cluster.Commit(leader, "a", "1");
        cluster.Run(300);

        ClusterView view = cluster.Await(cluster.Followers[0].Replica.DescribeClusterAsync(cluster.NowMs + TimeoutMs));

        Assert.Equal(
            (true, leader.Id, leader.Status.Term, leader.Status.CommitIndex),
            (view.FromLeader, view.Leader, view.Term, view.CommitIndex)
        );
        Assert.Equal(["n1", "n2", "n3"], view.Members.Select(member => member.Member.Name));
        Assert.All(view.Members, member =>
            Assert.Equal(
                (leader.Status.CommitIndex, leader.Status.CommitIndex),
                (member.MatchIndex, member.AppliedIndex)
            )
        );
        Assert.All(view.Members, member => Assert.InRange(member.LastContactMs, 0, 150));
    }

    [Fact]
    public void DescribeCluster_NoLeader_UsesTheNodesOwnView()
    {
        ReplicaCluster cluster = new(3);

        ClusterView view = cluster.Await(cluster[2].Replica.DescribeClusterAsync(cluster.NowMs + TimeoutMs));

        Assert.Equal((false, NodeId.None, 3), (view.FromLeader, view.Leader, view.Members.Count));
        Assert.Equal(-1, view.Members[0].MatchIndex);
        Assert.Equal(0, view.Members[1].AppliedIndex);
    }

    [Fact]
    public void DescribeCluster_LeaderSilent_FallsBackSoon()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        leader.IsPaused = true;
        cluster.Followers[1].IsPaused = true;
        long begun = cluster.NowMs;

        ClusterView view = cluster.Await(cluster.Followers[0].Replica.DescribeClusterAsync(cluster.NowMs + TimeoutMs));

        Assert.False(view.FromLeader);
        Assert.InRange(cluster.NowMs - begun, 0, 600);
    }

    [Fact]
    public void Status_NewLeader_NamesItOnceItsFirstEntryIsApplied()
    {
        ReplicaCluster cluster = new(3);
        bool sawUnestablished = false;
        cluster.Filter = (_, _, _, _) =>
        {
            foreach (TestNode node in cluster.Nodes.Where(node => node.Status.Role == RaftRole.Leader))
            {
                sawUnestablished |= node.Status.Leader.IsNone;
                Assert.True(node.Status.Leader.IsNone || node.Status.AppliedIndex > 0);
            }

            return true;
        };

        cluster.RunUntilLeader();
        Assert.True(sawUnestablished);
    }

    [Fact]
    public void Status_OfAFollower_BoundsItsStaleness()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        cluster.Run(1000);
        TestNode follower = cluster.Followers[0];
        Assert.InRange(cluster.NowMs - follower.Status.FreshAsOfMs, 0, 400);

        cluster.Isolate(follower);
        cluster.Run(2000);
        Assert.InRange(cluster.NowMs - follower.Status.FreshAsOfMs, 2000, 2400);
    }

    private static ValueTask<RefusalReason> Confirm(ReplicaCluster cluster, TestNode node) =>
        node.Replica.ConfirmReadAsync(cluster.NowMs + TimeoutMs);
}
