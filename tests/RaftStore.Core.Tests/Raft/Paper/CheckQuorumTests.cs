using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests.Paper;

/// <summary>Thesis §6.2: a leader steps down when an election timeout passes without contact to a majority.</summary>
public sealed class CheckQuorumTests
{
    [Fact]
    public void Section6_2_NoMajorityInContact_StepsDownInSameTerm()
    {
        Driver node = new Driver(size: 5).Elected();
        node.Elapse(500);
        node.Step(HeartbeatResponseFrom(N2, 1));
        node.Step(HeartbeatResponseFrom(N3, 1));

        node.Elapse(999);
        Assert.Equal(RaftRole.Leader, node.Raft.Role);
        node.Elapse(1);

        Assert.Equal((RaftRole.Follower, 1L, NodeId.None), (node.Raft.Role, node.Raft.Term, node.Raft.Leader));
        Assert.Empty(node.Writes);
    }

    [Fact]
    public void Section6_2_MinorityInContact_StepsDown()
    {
        Driver node = new Driver(size: 5).Elected();

        for (int i = 0; i < 10; i++)
        {
            node.Step(HeartbeatResponseFrom(N2, 1));
            node.Elapse(100);
        }

        Assert.Equal(RaftRole.Follower, node.Raft.Role);
    }

    [Fact]
    public void Section6_2_MajorityInContact_StaysLeader()
    {
        Driver node = new Driver(size: 5).Elected();

        for (int i = 0; i < 50; i++)
        {
            node.Step(HeartbeatResponseFrom(N2, 1));
            node.Step(HeartbeatResponseFrom(N5, 1));
            node.Elapse(100);
        }

        Assert.Equal(RaftRole.Leader, node.Raft.Role);
    }

    // The mutant "vote cleared at same-term step-down".
    [Fact]
    public void StepDown_SameTerm_KeepsVote()
    {
        Driver node = new Driver().Elected();
        node.Elapse(1000);
        Assert.Equal(RaftRole.Follower, node.Raft.Role);

        VoteResponse response = node.StepFor<VoteResponse>(new VoteRequest(N2, N1, 1, new EntryId(9, 1)));

        Assert.False(response.VoteGranted);
    }

    [Fact]
    public void StepDown_Always_StartsNewElectionTimeout()
    {
        Driver node = new Driver().Elected();
        node.Elapse(1000);

        node.Elapse(999);

        Assert.Equal(RaftRole.Follower, node.Raft.Role);
    }

    // It hears nobody, but everybody hears it.
    [Fact]
    public void Leader_HearsNobody_StepsDownAndIsReplaced()
    {
        var cluster = new InMemoryCluster(3, seed: 15);
        TestMember leader = cluster.WaitForLeader();
        foreach (TestMember other in cluster.Members.Where(member => member != leader))
        {
            cluster.Cut(other, leader);
        }

        cluster.RunUntil(() => cluster.Leader is { } next && next != leader, 10_000);

        Assert.NotEqual(RaftRole.Leader, leader.Raft!.Role);
        cluster.Agree("a", 2);
    }

    [Fact]
    public void Leader_ClusterOfOne_NeverStepsDown()
    {
        Driver node = new Driver(size: 1).Elected();

        node.Elapse(100_000);

        Assert.Equal(RaftRole.Leader, node.Raft.Role);
    }

    // Its network works, but its disk does not.
    [Fact]
    public void Leader_DiskHangs_IsReplacedWithinTwoElectionTimeouts()
    {
        var cluster = new InMemoryCluster(3, seed: 19);
        TestMember leader = cluster.WaitForLeader();
        cluster.Agree("before", 3);
        cluster.HangingDisks.Add(leader.Id);
        cluster.Propose(leader, "hanging");

        // It stops leading within two of the longest election timeouts; then the others elect a new leader.
        cluster.RunUntil(() => leader.Raft!.Role != RaftRole.Leader, 2 * 2000);
        cluster.RunUntil(() => cluster.Leader is { } next && next != leader, 2 * 2000);
        long term = cluster.HighestTerm;
        cluster.Agree("after", 2);
        cluster.Run(20_000);

        Assert.Equal(term, cluster.HighestTerm);
        cluster.HangingDisks.Clear();
        cluster.Agree("healed", 3);
    }

    [Fact]
    public void Follower_DiskHangs_DoesNotCampaign()
    {
        Driver node = new Driver().Following(2, 1);
        node.Step(AppendFrom(N2, 1, EntryId.Zero, 0, Batch(1, 1)));

        for (int i = 0; i < 30; i++)
        {
            node.Elapse(1000);
            node.Step(i < 3 ? HeartbeatFrom(N2, 1) : new PreVoteResponse(N3, N1, 2, true));
        }

        node.AssertRole(RaftRole.Follower, term: 1);
    }
}
