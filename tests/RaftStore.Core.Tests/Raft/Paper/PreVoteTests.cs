using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests.Paper;

/// <summary>Thesis §9.6, pre-vote, and §4.2.3, disruptive servers.</summary>
public sealed class PreVoteTests
{
    [Fact]
    public void Section9_6_PreCandidate_AsksWithoutRaisingTerm()
    {
        var node = new Driver(term: 3, logTerms: [1, 3]);

        node.ElapseUntil(RaftRole.PreCandidate);

        Assert.Equal(3, node.Raft.Term);
        Assert.Empty(node.Writes);
        Assert.Equal(2, node.Sent.Count);
        Assert.All(node.Sent.Cast<PreVoteRequest>(), request =>
            Assert.Equal((4L, new EntryId(2, 3)), (request.Term, request.LastLog))
        );
    }

    [Theory]
    [InlineData(3, 2, true)]
    [InlineData(2, 2, false)]
    [InlineData(1, 3, true)]
    [InlineData(9, 1, false)]
    public void Section9_6_NoLeaderHeard_GrantedIfUpToDate(long lastIndex, long lastTerm, bool isGranted)
    {
        var node = new Driver(term: 5, logTerms: [1, 2, 2]);

        PreVoteResponse response = node.StepFor<PreVoteResponse>(
            new PreVoteRequest(N2, N1, 6, new EntryId(lastIndex, lastTerm))
        );

        Assert.Equal((isGranted, isGranted ? 6 : 5), (response.VoteGranted, response.Term));
    }

    [Fact]
    public void Section9_6_InContactWithALeader_Refused()
    {
        Driver node = new Driver().Following(2, 1);

        node.Elapse(999);
        Assert.False(node.StepFor<PreVoteResponse>(new PreVoteRequest(N3, N1, 2, EntryId.Zero)).VoteGranted);

        node.Elapse(1);
        Assert.True(node.StepFor<PreVoteResponse>(new PreVoteRequest(N3, N1, 2, EntryId.Zero)).VoteGranted);
    }

    [Fact]
    public void Section9_6_TermAlreadyPassed_RefusedWithTheCurrentTerm()
    {
        var node = new Driver(term: 7);

        PreVoteResponse response = node.StepFor<PreVoteResponse>(new PreVoteRequest(N2, N1, 6, EntryId.Zero));

        Assert.Equal((false, 7L), (response.VoteGranted, response.Term));
    }

    [Fact]
    public void Section9_6_AlreadyVotedInThatTerm_Refused()
    {
        var node = new Driver(term: 7, votedFor: 3);

        Assert.False(node.StepFor<PreVoteResponse>(new PreVoteRequest(N2, N1, 7, EntryId.Zero)).VoteGranted);
        Assert.True(node.StepFor<PreVoteResponse>(new PreVoteRequest(N3, N1, 7, EntryId.Zero)).VoteGranted);
    }

    // Mutant "pre-vote grant resetting the leader's contact time": many grants do not delay the node's own election.
    [Fact]
    public void Section9_6_Grant_ChangesNothingOnVoter()
    {
        var node = new Driver();

        for (int i = 0; i < 20; i++)
        {
            node.Elapse(100);
            if (node.Raft.Role == RaftRole.Follower)
            {
                Assert.True(node.StepFor<PreVoteResponse>(new PreVoteRequest(N2, N1, 1, EntryId.Zero)).VoteGranted);
            }
        }

        node.AssertRole(RaftRole.PreCandidate, term: 0);
        Assert.Empty(node.Writes);
    }

    [Fact]
    public void Section9_6_MajorityOfGrants_BecomesCandidate()
    {
        var node = new Driver(size: 5);
        node.ElapseUntil(RaftRole.PreCandidate);

        node.Step(new PreVoteResponse(N2, N1, 1, true));
        node.Step(new PreVoteResponse(N2, N1, 1, true));
        node.Step(new PreVoteResponse(N4, N1, 0, false));
        Assert.Equal(RaftRole.PreCandidate, node.Raft.Role);

        node.Step(new PreVoteResponse(N3, N1, 1, true));
        node.AssertRole(RaftRole.Candidate, term: 1);
    }

    // The voter heard the leader a moment ago, but will not hear it again.
    [Fact]
    public void Section9_6_Refused_AskedAgainNextInterval()
    {
        var node = new Driver(term: 5);
        node.ElapseUntil(RaftRole.PreCandidate);
        node.Step(new PreVoteResponse(N2, N1, 5, false));
        node.Step(new PreVoteResponse(N3, N1, 5, false));
        node.Forget();

        node.Elapse(100);

        Assert.Equal([2u, 3u], node.Sent.Cast<PreVoteRequest>().Select(request => request.To.Value));
    }

    [Fact]
    public void Section9_6_LateGrant_DoesNotCount()
    {
        var node = new Driver(term: 5);
        node.ElapseUntil(RaftRole.PreCandidate);

        node.Step(new PreVoteResponse(N2, N1, 5, true));

        node.AssertRole(RaftRole.PreCandidate, term: 5);
    }

    [Fact]
    public void Section9_6_LeaderAppears_PreCandidateFollowsIt()
    {
        var node = new Driver(term: 5);
        node.ElapseUntil(RaftRole.PreCandidate);

        node.Step(HeartbeatFrom(N2, 5));

        Assert.Equal((RaftRole.Follower, N2), (node.Raft.Role, node.Raft.Leader));
    }

    [Fact]
    public void Section4_2_3_VoteRequestDuringLeaderContact_Ignored()
    {
        Driver node = new Driver().Following(2, 1);

        node.Elapse(999);
        node.Step(new VoteRequest(N3, N1, 9, new EntryId(99, 8)));
        Assert.Empty(node.Sent);
        Assert.Equal(1, node.Raft.Term);

        node.Elapse(1);
        node.Step(new VoteRequest(N3, N1, 9, new EntryId(99, 8)));
        Assert.Equal(9, node.Raft.Term);
    }

    [Fact]
    public void Section4_2_3_LeaderInContactWithAQuorum_IgnoresVoteRequestsToo()
    {
        Driver node = new Driver().Elected();

        node.Step(new VoteRequest(N3, N1, 9, new EntryId(99, 8)));

        node.AssertRole(RaftRole.Leader, term: 1);
        Assert.Empty(node.Sent);
    }

    [Fact]
    public void Section4_2_3_NewTerm_OldLeaderContactNoLongerCounts()
    {
        Driver node = new Driver().Following(2, 1);

        // The node learned of a higher term from something other than a vote request.
        node.Step(new VoteResponse(N3, N1, 2, false));
        node.Sync();

        node.Step(new VoteRequest(N3, N1, 2, EntryId.Zero));
        node.Sync();
        Assert.True(node.Only<VoteResponse>().VoteGranted);
    }

    // However long it was away, it returns in the term it left.
    [Fact]
    public void Node_BackAfterLongIsolation_DisturbsNobody()
    {
        var cluster = new InMemoryCluster(3, seed: 16);
        TestMember leader = cluster.WaitForLeader();
        long term = leader.Raft!.Term;
        TestMember away = cluster.Members.First(member => member != leader);

        cluster.Disconnect(away);
        cluster.Run(60_000);
        cluster.Heal();
        cluster.Run(10_000);

        Assert.Same(leader, cluster.Leader);
        Assert.Equal(term, cluster.HighestTerm);
        Assert.Equal(leader.Id, away.Raft!.Leader);
    }

    [Fact]
    public void Follower_CutOffFromLeaderOnly_DisturbsNobody()
    {
        var cluster = new InMemoryCluster(3, seed: 13);
        TestMember leader = cluster.WaitForLeader();
        long term = leader.Raft!.Term;
        TestMember deaf = cluster.Members.First(member => member != leader);
        cluster.Cut(leader, deaf);
        cluster.Cut(deaf, leader);

        for (int i = 0; i < 20; i++)
        {
            cluster.Run(1000);
            cluster.Agree($"c{i}", 2);
        }

        Assert.Same(leader, cluster.Leader);
        Assert.Equal(term, cluster.HighestTerm);
    }

    // Three nodes see each other, 4 sees only 2, and 5 only 3.
    [Fact]
    public void Cluster_PartialMesh_KeepsOneLeader()
    {
        for (ulong seed = 1; seed <= 3; seed++)
        {
            var cluster = new InMemoryCluster(5, seed);
            CutBoth(cluster, 4, 1, 3, 5);
            CutBoth(cluster, 5, 1, 2, 4);
            cluster.RunUntil(() => cluster.Leader is not null, 30_000);
            cluster.Run(5000);
            TestMember leader = cluster.Leader!;
            long term = cluster.HighestTerm;

            cluster.Run(60_000);

            Assert.Same(leader, cluster.Leader);
            Assert.Equal(term, cluster.HighestTerm);
            cluster.Agree("a", 3);
        }
    }

    private static void CutBoth(InMemoryCluster cluster, int from, params int[] others)
    {
        foreach (int other in others)
        {
            cluster.Cut(cluster[from], cluster[other]);
            cluster.Cut(cluster[other], cluster[from]);
        }
    }
}
