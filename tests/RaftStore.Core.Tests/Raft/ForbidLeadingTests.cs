using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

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

    [Fact]
    public void IsApplyPaused_Follower_AcknowledgesWithoutApplying()
    {
        Driver node = new Driver(size: 3).Following(2, term: 1);
        node.Step(AppendFrom(N2, 1, EntryId.Zero, 1, Batch(1, 1)));
        node.Sync();
        Assert.Equal(1, node.Raft.AppliedIndex);
        node.Raft.IsApplyPaused = true;

        node.Step(AppendFrom(N2, 1, new EntryId(1, 1), 4, Batch(2, 1), Batch(3, 1), Batch(4, 1)));
        node.Sync();
        Assert.Contains(node.Sent, message => message is AppendEntriesResponse { Success: true, MatchIndex: 4 });
        Assert.Equal((4L, 1L, 1), (node.Raft.CommitIndex, node.Raft.AppliedIndex, node.Applied.Count));

        node.Raft.ReplaceState(Snapshot(3));
        node.Raft.IsApplyPaused = false;
        node.Take();
        Assert.Equal((4L, 4L), (node.Raft.CommitIndex, node.Raft.AppliedIndex));
        Assert.Equal([1L, 4L], node.Applied.Select(batch => batch.FirstIndex));
        Assert.Equal(new EntryId(4, 1), node.Raft.LastEntry);
    }

    [Fact]
    public void ReplaceState_BackwardsOrUncommitted_Throws()
    {
        Driver node = new Driver(size: 3).Following(2, term: 1);
        node.Step(AppendFrom(N2, 1, EntryId.Zero, 2, Batch(1, 1), Batch(2, 1), Batch(3, 1)));
        node.Sync();

        Assert.Throws<RaftInvariantException>(() => node.Raft.ReplaceState(Snapshot(1)));
        Assert.Throws<RaftInvariantException>(() => node.Raft.ReplaceState(Snapshot(3)));
        Assert.Throws<RaftInvariantException>(() => node.Raft.ReplaceState(new SnapshotMetadata(new EntryId(2, 2), 0, ConfigurationOf(3), 10)));
        node.Raft.ReplaceState(Snapshot(2));
        Assert.Equal((2L, 2L), (node.Raft.CommitIndex, node.Raft.AppliedIndex));
    }

    [Fact]
    public void ReplaceState_EntriesNotYetDurable_FreesTheirMemory()
    {
        Driver node = new Driver(options: new RaftOptions { Id = N1, Seed = 1, CatchUpBytes = 0 }).Following(2, term: 1);
        node.Step(AppendFrom(N2, 1, EntryId.Zero, 2, Batch(1, 1), Batch(2, 1)));
        node.Take();
        Assert.Equal((2L, 0L, 2), (node.Raft.AppliedIndex, node.Raft.DurableIndex, node.Raft.Log.Count));

        node.Raft.ReplaceState(Snapshot(2));

        Assert.Equal((2L, 0), (node.Raft.DurableIndex, node.Raft.Log.Count));
    }

    private static SnapshotMetadata Snapshot(long index) => new(new EntryId(index, 1), 0, ConfigurationOf(3), 10);
}
