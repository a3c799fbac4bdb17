using RaftStore.Raft.Core;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests.Roles;

/// <summary>Elections on evidence of the leader's death (ADR 32).</summary>
public sealed class FailoverTests
{
    /// <summary>
    /// A few message delays and disk writes, plus the grace period. A second attempt would take a heartbeat interval.
    /// </summary>
    private const int QuickMs = 90;

    [Fact]
    public void Evidence_AgainstTheLeader_StartsAPreVoteAtOnce()
    {
        Driver node = new Driver().Following(3, 1);

        Report(node, down: 3);

        Assert.Equal((RaftRole.PreCandidate, 1L, NodeId.None), (node.Raft.Role, node.Raft.Term, node.Raft.Leader));
        Assert.Single(node.SentTo<PreVoteRequest>(2));
        Assert.True(node.Raft.ExpectsLeader);
        node.Elapse(node.Options.MinElectionTimeoutMs);
        Assert.False(node.Raft.ExpectsLeader);
    }

    [Fact]
    public void Evidence_AgainstAFollower_ChangesNothing()
    {
        Driver node = new Driver().Following(3, 1);

        Report(node, down: 2);

        Assert.True(node.Raft.IsInContactWithLeader);
        Assert.Empty(node.Sent);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Evidence_OtherVotersDisconnectedToo_IsIgnored(bool isLeaderFirst)
    {
        Driver node = new Driver().Following(3, 1);

        Report(node, down: isLeaderFirst ? 3u : 2u);
        Report(node, down: isLeaderFirst ? 2u : 3u);

        Assert.Equal((RaftRole.Follower, N3), (node.Raft.Role, node.Raft.Leader));
        Assert.False(Grants(node, rival: 2, new EntryId(9, 1)));
    }

    [Fact]
    public void Evidence_AnotherVoterDisconnectedLongAgo_Counts()
    {
        Driver node = new Driver().Following(3, 1);
        Report(node, down: 2);
        node.Elapse(500);
        node.Following(3, 1);

        Report(node, down: 3);

        Assert.Equal(RaftRole.PreCandidate, node.Raft.Role);
    }

    [Fact]
    public void Evidence_WithoutCapacity_GrantsButDoesNotCampaign()
    {
        Driver node = new Driver().Following(3, 1);
        node.Raft.Capacity = new Capacity(InLog: false, InMemory: true);

        Report(node, down: 3);

        Assert.Empty(node.Sent);
        Assert.True(Grants(node, rival: 2, node.Raft.LastEntry));
    }

    [Fact]
    public void Evidence_OnALearner_OnlyForgetsTheLeader()
    {
        Configuration four = ConfigurationOf(4);
        Driver node = new Driver(
            id: 4,
            configuration: new Configuration(four.Voters[..3], [], four.Voters[3..], NodeId.None)
        ).Following(3, 1);

        Report(node, down: 3);

        Assert.Equal((RaftRole.Follower, NodeId.None), (node.Raft.Role, node.Raft.Leader));
        Assert.Empty(node.Sent);
    }

    [Fact]
    public void Evidence_JointConfigurationWithoutAnOldMajority_IsIgnored()
    {
        Configuration five = ConfigurationOf(5);
        Driver node = new Driver(
            5,
            id: 3,
            configuration: new Configuration(five.Voters[2..], five.Voters[..3], [], NodeId.None)
        ).Following(1, 1);

        Report(node, down: 2);
        Report(node, down: 1);

        Assert.Equal(N1, node.Raft.Leader);
    }

    [Theory]
    [InlineData(1, 0, 0, true)]
    [InlineData(3, 0, 0, false)]
    [InlineData(3, 0, 1, true)]
    [InlineData(1, 0, -1, false)]
    [InlineData(3, 1, -1, true)]
    [InlineData(1, -1, 1, false)]
    public void Rival_OfAPreCandidate_IsRankedByLogThenPriorityThenId(uint rival, int longerBy, int higherBy, bool wins)
    {
        Configuration members = ConfigurationOf(5)
            .Map(member => member with { Placement = new("", member.Id.Value == rival ? 5 + higherBy : 5) });
        Driver node = new Driver(5, id: 2, term: 1, logTerms: [1, 1], configuration: members).Following(5, 1);
        Report(node, down: 5);

        Assert.Equal(wins, Grants(node, rival, new EntryId(2 + longerBy, 1)));

        // The loser withdraws. The winner asks again, because its first request may have come before the rival's
        // evidence.
        Assert.Equal(wins ? RaftRole.Follower : RaftRole.PreCandidate, node.Raft.Role);
        Assert.Equal(wins ? 0 : 1, node.SentTo<PreVoteRequest>(rival).Count());
    }

    [Fact]
    public void Majority_OneVoterSilent_WaitsForTheGracePeriod()
    {
        Driver node = new Driver(5, id: 2).Following(5, 1);
        Report(node, down: 5);

        node.Step(new PreVoteResponse(N3, N2, 2, true));
        node.Step(new PreVoteResponse(N4, N2, 2, true));
        Assert.Equal(RaftRole.PreCandidate, node.Raft.Role);

        node.Elapse(node.Options.HeartbeatIntervalMs / 2);
        Assert.Equal(RaftRole.Candidate, node.Raft.Role);
    }

    [Theory]
    [InlineData(3, 1)]
    [InlineData(4, 1)]
    [InlineData(5, 1)]
    [InlineData(5, 2)]
    [InlineData(7, 3)]
    public void Leader_DiesWhileLogsDiffer_IsReplacedInOneQuickElection(int size, int deaths)
    {
        for (int seed = 1; seed <= 20; seed++)
        {
            InMemoryCluster cluster = new(size, (ulong)seed);
            Random random = new(seed);
            TestMember old = cluster.WaitForLeader();
            cluster.Agree("a", size);
            long term = cluster.HighestTerm;
            foreach (TestMember follower in cluster.Members.Where(member => member != old).OrderBy(_ => random.Next()))
            {
                cluster.Cut(old, follower);
                cluster.Propose(old, $"without {follower.Id}");
                cluster.Run(random.Next(2) * 10);
            }

            TestMember[] dead = [old, .. cluster.Members.Where(member => member != old).Take(deaths - 1)];
            Array.ForEach(dead, cluster.Crash);
            foreach (TestMember survivor in cluster.Members.Except(dead).OrderBy(_ => random.Next()))
            {
                Array.ForEach(dead, member => Report(survivor.Raft!, member.Id));
                cluster.Drain(survivor);
                cluster.Run(random.Next(3));
            }

            Assert.Equal(term + 1, cluster.WaitForLeader(withinMs: QuickMs).Raft!.Term);
        }
    }

    [Theory]
    [InlineData(3, 1)]
    [InlineData(5, 2)]
    public void Leader_UnreachableForAMinority_StaysLeader(int size, int misled)
    {
        InMemoryCluster cluster = new(size, seed: 1);
        TestMember leader = cluster.WaitForLeader();
        cluster.Agree("a", size);
        long term = cluster.HighestTerm;

        foreach (TestMember follower in cluster.Members.Where(member => member != leader).Take(misled))
        {
            cluster.Cut(leader, follower);
            cluster.Run(20);
            Report(follower.Raft!, leader.Id);
            cluster.Drain(follower);
        }

        cluster.Run(3000);
        cluster.Heal();
        cluster.Agree("b", size);

        Assert.Equal((leader, term), (cluster.Leader, cluster.HighestTerm));
    }

    private static void Report(RaftNode raft, NodeId down)
    {
        raft.PeerDisconnected(down);
        raft.PeerDown(down);
    }

    private static void Report(Driver node, uint down)
    {
        node.Forget();
        Report(node.Raft, IdOf(down));
        node.Take();
    }

    private static bool Grants(Driver node, uint rival, EntryId lastLog)
    {
        node.Forget();
        node.Step(new PreVoteRequest(IdOf(rival), node.Id, node.Raft.Term + 1, lastLog));
        return node.SentTo<PreVoteResponse>(rival).Single().VoteGranted;
    }
}
