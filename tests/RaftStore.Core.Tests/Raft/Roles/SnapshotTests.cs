using RaftStore.Raft.Core;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests.Roles;

/// <summary>Thesis chapter 5: installing snapshots, and the log after them.</summary>
public sealed class SnapshotTests
{
    [Fact]
    public void Follower_ChunkOfNewerSnapshot_IsPassedOn()
    {
        Driver node = new Driver().Following(2, 1);
        node.Elapse(900);

        node.Step(Chunk(2, 1, Snapshot(10, 1), 0, 50));

        Assert.Equal(0, Assert.Single(node.Chunks).OffsetBytes);
        Assert.Empty(node.Sent);
        node.Elapse(900);
        Assert.Equal(RaftRole.Follower, node.Raft.Role);
    }

    [Fact]
    public void Follower_ChunkOfStaleSnapshot_ReportsItAsInstalled()
    {
        Driver node = new Driver(logTerms: [1, 1, 1], commitIndex: 2).Following(2, 1);

        InstallSnapshotResponse response = node.StepFor<InstallSnapshotResponse>(Chunk(2, 1, Snapshot(2, 1), 0, 50));

        Assert.Equal((new EntryId(2, 1), 100L), (response.LastIncluded, response.NextOffsetBytes));
        Assert.Empty(node.Chunks);
    }

    // The mutant "snapshot loaded without an index check".
    [Fact]
    public void InstallSnapshot_NotNewerThanCommitIndex_ChangesNothing()
    {
        Driver node = new Driver(logTerms: [1, 1, 1], commitIndex: 3).Following(2, 1);

        Assert.False(node.Raft.InstallSnapshot(Snapshot(3, 1)));
        Assert.False(node.Raft.InstallSnapshot(Snapshot(1, 1)));
        node.Take();

        Assert.Equal((3L, 3L, new EntryId(3, 1)), (node.Raft.CommitIndex, node.Raft.AppliedIndex, node.Raft.LastEntry));
        Assert.Empty(node.Writes);
    }

    [Fact]
    public void InstallSnapshot_LogEndsBefore_ResetsLog()
    {
        Driver node = new Driver(logTerms: [1, 1]).Following(2, 4);

        Assert.True(node.Raft.InstallSnapshot(Snapshot(10, 3)));
        node.Take();

        PersistRequest write = Assert.Single(node.Writes);
        Assert.Equal(new EntryId(10, 3), write.ResetTo);
        Assert.Null(write.TruncateFrom);
        Assert.Empty(write.Batches);
        Assert.Equal(
            (10L, 10L, 10L, new EntryId(10, 3), 11L),
            (
                node.Raft.CommitIndex,
                node.Raft.AppliedIndex,
                node.Raft.DurableIndex,
                node.Raft.LastEntry,
                node.Raft.FirstIndex
            )
        );
        Assert.Empty(node.Sent);
        node.Sync();
        Assert.Equal(100, node.Only<InstallSnapshotResponse>().NextOffsetBytes);
    }

    // The mutant "conflicting tail kept under a snapshot".
    [Fact]
    public void InstallSnapshot_ConflictingEntry_DiscardsLog()
    {
        Driver node = new Driver(logTerms: [1, 1, 2, 2, 2, 2]).Following(2, 4);

        Assert.True(node.Raft.InstallSnapshot(Snapshot(4, 3)));
        node.Take();

        Assert.Equal(new EntryId(4, 3), node.Raft.LastEntry);
        Assert.Equal(new EntryId(4, 3), Assert.Single(node.Writes).ResetTo);
    }

    // Thesis Figure 5.3, step 6: entries that follow the snapshot's last one are kept.
    [Fact]
    public void InstallSnapshot_LogHasItsLastEntry_KeepsSuffix()
    {
        Driver node = new Driver(logTerms: [1, 1, 2, 2, 2, 2]).Following(2, 4);

        Assert.True(node.Raft.InstallSnapshot(Snapshot(4, 2)));
        node.Take();

        Assert.Equal((new EntryId(6, 2), 4L, 4L), (node.Raft.LastEntry, node.Raft.CommitIndex, node.Raft.AppliedIndex));
        Assert.Empty(node.Writes);
        Assert.Equal(100, node.Only<InstallSnapshotResponse>().NextOffsetBytes);
        Assert.Empty(node.Applied);

        // The following entries are applied after it, without a gap.
        node.Step(AppendFrom(N2, 4, new EntryId(6, 2), 6));
        Assert.Equal([5L, 6L], node.Applied.Select(batch => batch.LastIndex));
    }

    // An outstanding write belongs to the discarded log.
    [Fact]
    public void InstallSnapshot_WriteOutstanding_LateCompletionDoesNotCount()
    {
        Driver node = new Driver().Following(2, 4);
        node.Step(AppendFrom(N2, 4, EntryId.Zero, 0, [.. Batches(1, 1, 1, 1, 1, 1, 1)]));
        node.Raft.InstallSnapshot(Snapshot(4, 3));
        node.Take();

        node.SyncOne();

        Assert.Equal(4, node.Raft.DurableIndex);
        node.Step(AppendFrom(N2, 4, new EntryId(4, 3), 5, Batch(5, 4)));
        Assert.Equal((5L, 5L, 4L), (node.Raft.CommitIndex, node.Raft.AppliedIndex, node.Raft.DurableIndex));
        node.Sync();
        Assert.Equal(5, node.Raft.DurableIndex);
    }

    [Fact]
    public void InstallSnapshot_UnwrittenEntries_AreNotWritten()
    {
        Driver node = new Driver().Following(2, 4);
        node.Raft.Step(AppendFrom(N2, 4, EntryId.Zero, 0, Batch(1, 1)));

        node.Raft.InstallSnapshot(Snapshot(4, 3));
        node.Take();

        PersistRequest write = Assert.Single(node.Writes);
        Assert.Equal((new EntryId(4, 3), 0), (write.ResetTo, write.Batches.Count));
    }

    [Fact]
    public void InstallSnapshot_NoLeaderKnown_SendsNoResponse()
    {
        var node = new Driver(term: 4);

        Assert.True(node.Raft.InstallSnapshot(Snapshot(4, 3)));
        node.Take();
        node.Sync();

        Assert.Empty(node.Sent);
        Assert.Equal(4, node.Raft.AppliedIndex);
    }

    [Fact]
    public void InstallSnapshot_ClusterTime_ContinuesFromSnapshot()
    {
        var node = new Driver(size: 1);
        node.Raft.InstallSnapshot(new SnapshotMetadata(new EntryId(4, 0 + 1), 9_000, ConfigurationOf(1), 1));
        node.Take();
        node.Sync();
        node.Elected();

        Assert.Equal(9_000, node.Applied[0].ClusterTimeMs);
    }

    // The mutant "purged prevLog taken as a conflict".
    [Fact]
    public void AppendEntries_PrevLogInSnapshot_Matches()
    {
        Driver node = new Driver().Following(2, 4);
        node.Raft.InstallSnapshot(Snapshot(4, 3));
        node.Take();
        node.Sync();
        node.Forget();

        node.Step(AppendFrom(N2, 4, new EntryId(2, 1), 5, Batch(3, 1), Batch(4, 3), Batch(5, 4)));
        node.Sync();

        AppendEntriesResponse response = node.Only<AppendEntriesResponse>();
        Assert.Equal((true, 5L), (response.Success, response.MatchIndex));
        Assert.Equal(new EntryId(5, 4), node.Raft.LastEntry);
        Assert.Equal(5, Assert.Single(node.Applied).LastIndex);
    }

    [Fact]
    public void AppendEntries_AllInSnapshot_IsAcknowledged()
    {
        Driver node = new Driver().Following(2, 4);
        node.Raft.InstallSnapshot(Snapshot(4, 3));
        node.Take();
        node.Sync();

        AppendEntriesResponse response = node.StepFor<AppendEntriesResponse>(
            AppendFrom(N2, 4, new EntryId(1, 1), 4, Batch(2, 1), Batch(3, 1))
        );

        Assert.Equal((true, 3L), (response.Success, response.MatchIndex));
        Assert.Equal(new EntryId(4, 3), node.Raft.LastEntry);
    }

    [Fact]
    public void Restart_LogAfterSnapshot_Continues()
    {
        var raft = new RaftNode(
            new RaftOptions { Id = N1, Seed = 1 },
            new RaftInitialState
            {
                Configuration = ConfigurationOf(3),
                HardState = new HardState(5, NodeId.None),
                Base = new EntryId(7, 3),
                Batches = [Batch(8, 4), Batch(9, 5)],
                CommitIndex = 8,
            }
        );

        Assert.Equal(
            (new EntryId(9, 5), 8L, 7L, 9L, 8L),
            (raft.LastEntry, raft.CommitIndex, raft.AppliedIndex, raft.DurableIndex, raft.FirstIndex)
        );
        Assert.Equal(8, Assert.Single(raft.ApplyAll()).LastIndex);
    }

    [Fact]
    public void Restart_GapAfterSnapshot_IsRefused()
    {
        var initial = new RaftInitialState
        {
            Configuration = ConfigurationOf(3),
            HardState = new HardState(5, NodeId.None),
            Base = new EntryId(7, 3),
            Batches = [Batch(9, 5)],
        };

        Assert.Throws<RaftInvariantException>(() => new RaftNode(new RaftOptions { Id = N1, Seed = 1 }, initial));
    }

    private static SnapshotMetadata Snapshot(long index, long term) =>
        new(new EntryId(index, term), 0, ConfigurationOf(3), 100);

    private static InstallSnapshot Chunk(uint from, long term, SnapshotMetadata snapshot, long offset, int length) =>
        new(IdOf(from), N1, term, snapshot, offset, new byte[length]);
}
