using RaftStore.Cluster.Hosting;
using RaftStore.Raft;

namespace RaftStore.Cluster.Tests.Hosting;

public sealed class LeaderChangeFilterTests
{
    private static readonly NodeId One = new(1);
    private static readonly NodeId Two = new(2);

    // Defect: a node that had voted, and not yet heard from the winner, logged that there was no leader.
    [Fact]
    public void Look_ElectionWithAWinner_ReportsOnlyTheWinner()
    {
        LeaderChangeFilter news = new(One, term: 1);

        Assert.Equal(LeaderChange.None, news.Check(NodeId.None, term: 2, nowMs: 1000));
        Assert.Equal(LeaderChange.None, news.Check(NodeId.None, term: 2, nowMs: 1100));
        Assert.Equal(LeaderChange.Found, news.Check(Two, term: 2, nowMs: 1200));
        Assert.Equal(LeaderChange.None, news.Check(Two, term: 2, nowMs: 9000));
    }

    [Fact]
    public void Look_NoLeaderForLong_ReportsItOnce()
    {
        LeaderChangeFilter news = new(One, term: 1);

        Assert.Equal(LeaderChange.None, news.Check(NodeId.None, term: 1, nowMs: 1000));
        Assert.Equal(LeaderChange.Lost, news.Check(NodeId.None, term: 1, nowMs: 1000 + LeaderChangeFilter.ElectionMs));
        Assert.Equal(LeaderChange.None, news.Check(NodeId.None, term: 7, nowMs: 60_000));
        Assert.Equal(LeaderChange.Found, news.Check(One, term: 8, nowMs: 60_100));
        Assert.Equal(LeaderChange.None, news.Check(NodeId.None, term: 8, nowMs: 60_200));
    }

    [Fact]
    public void Look_SameLeaderInANewTerm_IsReported()
    {
        LeaderChangeFilter news = new(One, term: 1);

        Assert.Equal(LeaderChange.Found, news.Check(One, term: 2, nowMs: 1000));
    }

    [Fact]
    public void Look_NodeThatStartsWithoutALeader_ReportsOnlyTheFirstOne()
    {
        LeaderChangeFilter news = new(NodeId.None, term: 0);

        Assert.Equal(LeaderChange.None, news.Check(NodeId.None, term: 0, nowMs: 60_000));
        Assert.Equal(LeaderChange.Found, news.Check(One, term: 1, nowMs: 60_100));
    }
}
