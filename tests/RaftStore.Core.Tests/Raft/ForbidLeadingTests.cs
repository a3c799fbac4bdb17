using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;

namespace RaftStore.Raft.Tests;

/// <summary>A node whose state is corrupt but whose log is intact votes and replicates, but does not lead.</summary>
public sealed class ForbidLeadingTests
{
    [Fact]
    public void ForbidLeading_Leader_FollowsInSameTerm()
    {
        Driver node = new Driver(size: 3).Elected();

        node.Raft.ForbidLeading();

        node.AssertRole(RaftRole.Follower, term: 1);
        node.Elapse(60_000);
        node.AssertRole(RaftRole.Follower, term: 1);
    }

    [Fact]
    public void ForbidLeading_Follower_StillVotes()
    {
        Driver node = new(size: 3);
        node.Raft.ForbidLeading();
        node.Elapse(60_000);
        Assert.Equal(RaftRole.Follower, node.Raft.Role);

        node.Step(new VoteRequest(N2, N1, 5, new EntryId(9, 4)));

        node.Sync();
        Assert.Equal(5, node.Raft.Term);
        Assert.Contains(node.Sent, message => message is VoteResponse { VoteGranted: true });
    }

    [Fact]
    public void AllowLeading_Follower_CampaignsAgain()
    {
        Driver node = new(size: 3);
        node.Raft.ForbidLeading();
        node.Elapse(60_000);

        node.Raft.AllowLeading();

        node.ElapseUntil(RaftRole.PreCandidate);
    }
}
