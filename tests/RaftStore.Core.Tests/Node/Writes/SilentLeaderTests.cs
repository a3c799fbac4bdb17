using RaftStore.Node.Codec;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Writes;

/// <summary>A leader that stops without closing its connections (ADR 59). All times are virtual.</summary>
public sealed class SilentLeaderTests
{
    private const int ShortestMs = 250;
    private const int ElectionTimeoutMs = 1000;

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(7)]
    public void Leaders_FreezeOneAfterAnother_ForwardedRequestsSucceedWithin300Ms(int size)
    {
        ReplicaCluster cluster = Start(size);
        for (int round = 1; round <= 4; round++)
        {
            TestNode leader = cluster.Leader;
            IReadOnlyList<TestNode> followers = cluster.Followers;
            long term = leader.Status.Term;
            leader.IsPaused = true;
            ValueTask<ProposalOutcome>[] writes =
            [
                .. followers.Select(node => cluster.Write(node, $"{round} from {node.Id}", "v")),
            ];
            ValueTask<RefusalReason>[] reads = [.. followers.Select(cluster.Read)];

            cluster.Run(300);

            Assert.All(writes, write => Assert.Equal(1, ReplicaCluster.Result(write).Result.Version));
            Assert.All(reads, read => Assert.Equal(RefusalReason.None, ReplicaCluster.Result(read)));
            cluster.Run(ElectionTimeoutMs);
            leader.IsPaused = false;
            cluster.Run(3000);
            Assert.All(cluster.Nodes, node => Assert.Equal(term + 1, node.Status.Term));
        }
    }

    [Fact]
    public void Transfer_ForwardedToAFrozenLeader_EndsWithTheElection()
    {
        ReplicaCluster cluster = Start(3);
        IReadOnlyList<TestNode> followers = cluster.Followers;
        cluster.Leader.IsPaused = true;
        NodeId[] targets = [NodeId.None, followers[0].Id, followers[1].Id];
        ValueTask<AdminOutcome>[] transfers =
        [
            .. targets.Select(target => followers[0].Replica.TransferLeadershipAsync(target, cluster.NowMs + 5000)),
        ];

        cluster.Run(300);

        Assert.Equal(
            [AdminResult.Done, AdminResult.Done, AdminResult.TransferFailed],
            transfers.Select(transfer => ReplicaCluster.Result(transfer).Result)
        );
    }

    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    public void Leaders_PauseEveryFewSeconds_CostOneElectionAndTheTimeoutShrinksAfterwards(int size)
    {
        ReplicaCluster cluster = Start(size);
        long term = cluster.Leader.Status.Term;

        for (int i = 0; i < 140; i++)
        {
            Pause(cluster, 400, [cluster.Leader]);
            cluster.Run(4610);
        }

        Assert.Equal(term + 1, cluster.Leader.Status.Term);
        Assert.All(cluster.Followers, node => Assert.Equal(ElectionTimeoutMs, node.Status.SilenceTimeoutMs));
        cluster.Run(320_000);
        Assert.All(cluster.Followers, node => Assert.InRange(node.Status.SilenceTimeoutMs, 700, 750));
        cluster.Run(320_000);
        Assert.All(cluster.Nodes, node => Assert.Equal(ShortestMs, node.Status.SilenceTimeoutMs));
    }

    [Fact]
    public void Leader_PausesLongerEachTime_IsNeverSuspected()
    {
        ReplicaCluster cluster = Start(3);

        foreach (int pauseMs in (int[])[200, 350, 800])
        {
            cluster.Commit(cluster.Leader, "a", "1");
            Pause(cluster, pauseMs, [cluster.Leader]);
            cluster.Run(1000);
        }

        Assert.All(cluster.Nodes, node => Assert.Equal(0, node.Status.LeaderFailures));
    }

    [Fact]
    public void Nodes_PauseTogetherAndTheLeaderWakesLast_KeepTheirLeader()
    {
        ReplicaCluster cluster = Start(3);
        TestNode leader = cluster.Leader;
        IReadOnlyList<TestNode> followers = cluster.Followers;

        leader.IsPaused = true;
        Pause(cluster, 600, followers);
        Pause(cluster, 50, [leader]);
        cluster.Run(1000);

        Assert.All(followers, node => Assert.Equal(0, node.Status.LeaderFailures));
    }

    [Fact]
    public void Timeout_FollowerPausesAndThenTheLeaderGoesDeaf_StaysShort()
    {
        ReplicaCluster cluster = Start(3);
        TestNode leader = cluster.Leader;
        IReadOnlyList<TestNode> followers = cluster.Followers;

        Pause(cluster, 400, [followers[0]]);
        cluster.Run(1000);
        cluster.Filter = (_, to, _, _) => to != leader.Id;
        cluster.Run(ElectionTimeoutMs + 300);
        Assert.NotEqual(leader, cluster.Leader);
        cluster.Run(3000);

        Assert.All(followers, node => Assert.Equal(ShortestMs, node.Status.SilenceTimeoutMs));
    }

    [Fact]
    public void Leader_PausesWhileSyncsAreSlow_IsNotSuspected()
    {
        ReplicaCluster cluster = Start(3);
        for (int i = 0; i < 2; i++)
        {
            cluster.Nodes.ForEach(node => node.IsDiskStalled = true);
            ValueTask<ProposalOutcome> write = cluster.Write(cluster.Leader, "a", "1");
            cluster.Run(200);
            cluster.Nodes.ForEach(node => node.IsDiskStalled = false);
            cluster.Await(write);
        }

        Pause(cluster, 400, [cluster.Leader]);

        Assert.All(cluster.Nodes, node => Assert.Equal(0, node.Status.LeaderFailures));
    }

    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    public void Leader_WakesWhileTheCandidateSyncs_DoesNotSpoilTheElection(int size)
    {
        ReplicaCluster cluster = Start(size);
        TestNode leader = cluster.Leader;
        TestNode candidate = cluster.Followers[0];
        long term = leader.Status.Term;

        candidate.IsDiskStalled = true;
        Pause(cluster, 300, [leader]);
        ValueTask<ProposalOutcome> write = cluster.Write(leader, "a", "1");
        cluster.Run(400);
        candidate.IsDiskStalled = false;
        cluster.Run(50);

        Assert.All(cluster.Nodes, node =>
            Assert.Equal((candidate.Id, term + 1), (node.Status.Leader, node.Status.Term))
        );
        Assert.Equal(1, cluster.Await(write).Result.Version);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    public void Leader_WakesBeforeThePreVotesArrive_IsSoonFollowedAgain(int size)
    {
        ReplicaCluster cluster = Start(size);
        TestNode leader = cluster.Leader;

        cluster.Filter = (_, _, _, frame) => frame[12] != (byte)FrameKind.PreVoteResponse;
        Pause(cluster, 300, [leader]);
        ValueTask<ProposalOutcome> write = cluster.Write(leader, "a", "1");
        cluster.Run(400);

        Assert.All(cluster.Nodes, node => Assert.Equal(leader.Id, node.Status.Leader));
        Assert.Equal(1, cluster.Await(write).Result.Version);
        Assert.All(cluster.Nodes, node => Assert.Equal(1, node.Replica.Counters.LeadersSeen));
    }

    [Fact]
    public void Leader_WakesAfterADeafNodesPreVote_IsFollowedAgain()
    {
        ReplicaCluster cluster = Start(3);
        TestNode leader = cluster.Leader;
        TestNode deaf = cluster.Followers[0];
        TestNode other = cluster.Followers[1];
        cluster.Filter = (_, to, _, _) => to != deaf.Id;
        cluster.Run(2500);

        Pause(cluster, 400, [leader]);
        cluster.Run(150);

        Assert.Equal(leader.Id, other.Status.Leader);
    }

    [Fact]
    public void Leader_RespondsOnlyToProbes_IsNotSuspected()
    {
        ReplicaCluster cluster = Start(3);
        TestNode leader = cluster.Leader;

        cluster.Filter = (from, _, _, frame) => from != leader.Id || frame[12] == (byte)FrameKind.RoundTripResponse;
        cluster.Run(800);

        Assert.All(cluster.Nodes, node => Assert.Equal(0, node.Status.LeaderFailures));
    }

    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    public void Leader_SilentForAMinority_StaysAndIsNotCountedAsNew(int size)
    {
        ReplicaCluster cluster = Start(size);
        TestNode leader = cluster.Leader;
        TestNode[] minority = [.. cluster.Followers.Take(size / 2)];

        cluster.Filter = (from, to, _, _) => from != leader.Id || !minority.Any(node => node.Id == to);
        cluster.Run(3000);
        cluster.Filter = null;
        cluster.Run(1000);

        Assert.All(minority, node => Assert.Equal(1, node.Status.LeaderFailures));
        Assert.All(cluster.Nodes, node =>
            Assert.Equal((leader.Id, 1L), (node.Status.Leader, node.Replica.Counters.LeadersSeen))
        );
    }

    [Theory]
    [InlineData(10, 1000, 0, ShortestMs)]
    [InlineData(200, 1000, 0, 500)]
    [InlineData(100, 4000, 0, 1000)]
    [InlineData(30, 150, 0, 150)]
    [InlineData(100, 1000, 100, 650)]
    public void Timeout_OfACalmCluster_FollowsItsSettingsAndRoundTrips(
        int heartbeatMs,
        int electionMs,
        int delayMs,
        int expectedMs
    )
    {
        RaftOptions options = new()
        {
            Id = new NodeId(1),
            Seed = 1,
            HeartbeatIntervalMs = heartbeatMs,
            MinElectionTimeoutMs = electionMs,
            MaxElectionTimeoutMs = 2 * electionMs,
        };
        Raft.Tests.Cluster.InMemoryCluster cluster = new(3, seed: 1, options)
        {
            MeasuresRoundTrips = true,
            ExtraDelayMs = _ => delayMs,
        };

        cluster.WaitForLeader();
        cluster.Run(3000);

        Assert.All(cluster.Members, member =>
            Assert.InRange(member.Raft!.SilenceTimeoutMs, expectedMs, expectedMs + 40)
        );
    }

    private static ReplicaCluster Start(int size)
    {
        ReplicaCluster cluster = new(size);
        cluster.Nodes.ForEach(node => node.MaxSleepMs = 250);
        cluster.RunUntilLeader();
        cluster.Run(1000);
        return cluster;
    }

    private static void Pause(ReplicaCluster cluster, int pauseMs, IReadOnlyList<TestNode> nodes)
    {
        List<TestNode> paused = [.. nodes];
        paused.ForEach(node => node.IsPaused = true);
        cluster.Run(pauseMs);
        paused.ForEach(node => node.IsPaused = false);
    }
}
