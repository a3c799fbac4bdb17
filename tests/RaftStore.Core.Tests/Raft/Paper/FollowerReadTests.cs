using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests.Paper;

/// <summary>
/// Thesis §6.4, with one round trip less: a follower that asks for its leader's commit index shows that it still
/// follows that leader. If the two are a majority, nobody else needs to be asked.
/// </summary>
public sealed class FollowerReadTests
{
    private static readonly ReadId Id = new(5);

    private static ReadIndexRequest FollowerRequest => new(N2, N1, 1, Id);

    [Fact]
    public void FollowerRequest_OfOneOfThreeVoters_GetsAResponseWithoutARound()
    {
        Driver node = new Driver().Elected();

        Assert.Equal(
            (Id, 1L),
            (node.StepFor<ReadIndexResponse>(FollowerRequest).Id, node.Only<ReadIndexResponse>().Index)
        );
        Assert.Empty(node.Sent.OfType<Heartbeat>());
    }

    [Fact]
    public void FollowerRequest_NothingCommittedInThisTerm_Waits()
    {
        Driver node = new Driver(logTerms: [1]).Elected(noOpCommitted: false);

        node.Step(new ReadIndexRequest(N2, N1, node.Raft.Term, Id));

        Assert.Empty(node.Sent.OfType<ReadIndexResponse>());
    }

    [Fact]
    public void FollowerRequest_OfOneOfFiveVoters_NeedsARound()
    {
        Driver node = new Driver(size: 5).Elected();
        node.Forget();

        node.Step(FollowerRequest);

        Assert.Empty(node.Sent.OfType<ReadIndexResponse>());
        Assert.Equal(4, node.Sent.OfType<Heartbeat>().Count());
    }

    // Nodes 1, 3 and 4 vote. Node 2 has no part in elections, so what it says about its leader proves nothing.
    [Fact]
    public void FollowerRequest_OfALearner_NeedsARound()
    {
        Member[] members = [.. ConfigurationOf(4).Members];
        Configuration configuration = new(
            [members[0], members[2], members[3]],
            outgoing: [],
            learners: [members[1]],
            N5
        );
        Driver node = new Driver(size: 4, configuration: configuration).Elected();
        node.Forget();

        node.Step(FollowerRequest);

        Assert.Empty(node.Sent.OfType<ReadIndexResponse>());
    }

    // The leader of term 1 was paused while node 2 voted for another one. Whatever node 2 asked before that vote is no
    // proof for a read after it.
    [Fact]
    public void FollowerRequest_OfALaterTerm_EndsTheLeadership()
    {
        Driver node = new Driver().Elected();

        node.Step(new ReadIndexRequest(N2, N1, 2, Id));

        Assert.Equal(RaftRole.Follower, node.Raft.Role);
        Assert.DoesNotContain(node.Sent.OfType<ReadIndexResponse>(), response => response.Index >= 0);
    }
}
