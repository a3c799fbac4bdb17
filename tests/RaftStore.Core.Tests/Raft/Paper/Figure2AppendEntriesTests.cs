using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests.Paper;

/// <summary>Figure 2 of the paper, box "AppendEntries RPC", receiver implementation.</summary>
public sealed class Figure2AppendEntriesTests
{
    [Fact]
    public void Step1_TermBelowCurrentTerm_RefusedWithTheCurrentTerm()
    {
        var node = new Driver(term: 5, logTerms: [1]);

        AppendEntriesResponse response = node.StepFor<AppendEntriesResponse>(
            AppendFrom(N2, 4, new EntryId(1, 1), 1, Batch(2, 4))
        );

        Assert.False(response.Success);
        Assert.Equal(5, response.Term);
        Assert.Equal(new EntryId(1, 1), node.Raft.LastEntry);
        Assert.Equal(NodeId.None, node.Raft.Leader);
    }

    [Theory]
    [InlineData(4, 2)] // the log ends before
    [InlineData(3, 3)] // that entry has a different term
    public void Step2_NoEntryAtPrevLogIndexWithPrevLogTerm_Refused(long prevLogIndex, long prevLogTerm)
    {
        Driver node = new Driver(logTerms: [1, 1, 2]).Following(2, 4);

        AppendEntriesResponse response = node.StepFor<AppendEntriesResponse>(
            AppendFrom(N2, 4, new EntryId(prevLogIndex, prevLogTerm), 0, Batch(prevLogIndex + 1, 4))
        );

        Assert.False(response.Success);
        Assert.Equal(prevLogIndex, response.PrevLogIndex);
        Assert.Equal(new EntryId(3, 2), node.Raft.LastEntry);
    }

    [Fact]
    public void Step2_EmptyLogAndPrevLogZero_Accepted()
    {
        Driver node = new Driver().Following(2, 1);

        node.Step(AppendFrom(N2, 1, EntryId.Zero, 0, Batch(1, 1)));
        node.Sync();

        Assert.Equal(1, node.Only<AppendEntriesResponse>().MatchIndex);
    }

    // Mutant "term(0) taken as a match": the position before the log matches only itself.
    [Fact]
    public void Step2_PrevLogBeyondEnd_Refused()
    {
        Driver node = new Driver().Following(2, 1);

        AppendEntriesResponse response = node.StepFor<AppendEntriesResponse>(
            AppendFrom(N2, 1, new EntryId(1, 1), 0, Batch(2, 1))
        );

        Assert.False(response.Success);
        Assert.Equal(EntryId.Zero, response.Hint);
    }

    [Fact]
    public void Step3_ConflictingEntry_DeletedWithAllThatFollow()
    {
        Driver node = new Driver(logTerms: [1, 1, 2, 2, 2]).Following(2, 4);

        node.Step(AppendFrom(N2, 4, new EntryId(2, 1), 0, Batch(3, 3)));

        PersistRequest write = Assert.Single(node.Writes);
        Assert.Equal(3, write.TruncateFrom);
        Assert.Equal(new EntryId(3, 3), Assert.Single(write.Batches).Last);
        Assert.Equal(new EntryId(3, 3), node.Raft.LastEntry);
        Assert.Equal(2, node.Raft.DurableIndex);
    }

    // "if an existing entry conflicts": without a conflict nothing is deleted, however short the message
    // is.
    [Fact]
    public void Step3_LateMessageWithOldPrefix_SuffixStays()
    {
        Driver node = new Driver(logTerms: [1, 1, 2, 2, 2]).Following(2, 4);

        AppendEntriesResponse response = node.StepFor<AppendEntriesResponse>(
            AppendFrom(N2, 4, new EntryId(1, 1), 0, Batch(2, 1))
        );

        Assert.Equal(new EntryId(5, 2), node.Raft.LastEntry);
        Assert.Equal(5, node.Raft.DurableIndex);
        Assert.True(response.Success);
        Assert.Equal(2, response.MatchIndex);
    }

    [Fact]
    public void Step4_EntriesNotInLog_AreAppended()
    {
        Driver node = new Driver(logTerms: [1, 1]).Following(2, 1);

        node.Step(AppendFrom(N2, 1, new EntryId(1, 1), 0, Batch(2, 1), Batch(3, 1), Batch(4, 1)));

        Assert.Equal([3L, 4L], Assert.Single(node.Writes).Batches.Select(batch => batch.FirstIndex));
        node.Sync();
        Assert.Equal(4, node.Only<AppendEntriesResponse>().MatchIndex);
    }

    [Fact]
    public void Step5_LeaderCommitAboveCommitIndex_LimitedToLastNewEntry()
    {
        Driver node = new Driver(logTerms: [1, 1, 1, 1]).Following(2, 2);

        // Entries 3 and 4 may conflict with the leader's: this message only proves entry 2.
        node.Step(AppendFrom(N2, 2, new EntryId(1, 1), 4, Batch(2, 1)));
        Assert.Equal(2, node.Raft.CommitIndex);

        // This one proves the rest. The leader had committed entry 4 before, even if this message was sent earlier.
        node.Step(AppendFrom(N2, 2, new EntryId(4, 1), 3));
        Assert.Equal(4, node.Raft.CommitIndex);
    }

    [Fact]
    public void Step5_LeaderCommitBelowCommitIndex_ChangesNothing()
    {
        Driver node = new Driver(logTerms: [1, 1, 1], commitIndex: 3).Following(2, 2);

        node.Step(AppendFrom(N2, 2, new EntryId(3, 1), 1));

        Assert.Equal(3, node.Raft.CommitIndex);
    }

    [Fact]
    public void Step5_HeartbeatUpToDurableIndex_Commits()
    {
        Driver node = new Driver(logTerms: [1, 1]).Following(2, 1);

        node.Step(new Heartbeat(N2, N1, 1, 2, 0, -1, 0, 99));

        Assert.Equal(2, node.Raft.CommitIndex);
    }

    [Fact]
    public void Step5_HeartbeatWithFullCommitIndex_CommitsWhatIsKnownToMatch()
    {
        Driver node = new Driver(logTerms: [1, 1, 1]).Following(2, 2);
        node.Step(AppendFrom(N2, 2, new EntryId(1, 1), 0, Batch(2, 1)));

        node.Step(new Heartbeat(N2, N1, 2, 0, 0, -1, 0, CommitAtEcho: 3));

        Assert.Equal(2, node.Raft.CommitIndex); // entry 3 may conflict with the leader's
    }

    // A leader names at most what this node acknowledged in that term, so a missing entry was once here.
    [Fact]
    public void Step5_HeartbeatBeyondDurableIndex_StopsNode()
    {
        Driver node = new Driver(logTerms: [1]).Following(2, 1);
        node.Step(AppendFrom(N2, 1, new EntryId(1, 1), 1, Batch(2, 1)));

        LostEntriesException lost = Assert.Throws<LostEntriesException>(() =>
            node.Raft.Step(new Heartbeat(N2, N1, 1, 2, 0, -1, 0, 99))
        );

        Assert.Contains("to entry 2, but the log ends at entry 1", lost.Message);
        Assert.Equal(1, node.Raft.CommitIndex);
    }

    [Fact]
    public void Step5_HeartbeatOfOldTermBeyondDurableIndex_OnlyGetsAResponse()
    {
        Driver node = new Driver(logTerms: [1]).Following(2, 3);

        HeartbeatResponse response = node.StepFor<HeartbeatResponse>(new Heartbeat(N3, N1, 2, 2, 7, -1, 0, 99));

        Assert.Equal((3, 0), (response.Term, response.ReadRound));
    }

    [Fact]
    public void Results_Success_SentOnlyOnceEntriesAreDurable()
    {
        Driver node = new Driver().Following(2, 1);

        node.Step(AppendFrom(N2, 1, EntryId.Zero, 0, Batch(1, 1)));
        Assert.Empty(node.Sent);

        node.Sync();
        Assert.True(node.Only<AppendEntriesResponse>().Success);
    }

    // The repeated request writes nothing new, but the entry is still not durable.
    [Fact]
    public void Results_RepeatedRequest_GetsAResponseOnlyOnceDurable()
    {
        Driver node = new Driver().Following(2, 1);
        AppendEntries append = AppendFrom(N2, 1, EntryId.Zero, 0, Batch(1, 1));
        node.Step(append);

        node.Step(append);
        node.Step(AppendFrom(N2, 1, new EntryId(1, 1), 0));
        Assert.Empty(node.Sent);
        Assert.Single(node.Writes);

        node.Sync();
        Assert.All(node.Sent.OfType<AppendEntriesResponse>(), response => Assert.Equal(1, response.MatchIndex));
        Assert.Equal(2, node.Sent.Count);
    }

    [Fact]
    public void Results_SeveralRequestsInOneRun_ShareOneResponse()
    {
        Driver node = new Driver().Following(2, 1);

        node.Raft.Step(AppendFrom(N2, 1, EntryId.Zero, 0, Batch(1, 1)));
        node.Raft.Step(AppendFrom(N2, 1, new EntryId(1, 1), 0, Batch(2, 1)));
        node.Raft.Step(AppendFrom(N2, 1, new EntryId(2, 1), 0, Batch(3, 1)));
        node.Take();

        Assert.Equal(3, Assert.Single(node.Writes).Batches.Count);
        node.Sync();
        Assert.Equal(3, node.Only<AppendEntriesResponse>().MatchIndex);
    }

    // §5.3 of the paper: the refusal carries the term of the conflicting entry and the first place that can match.
    [Theory]
    [InlineData(9, 6, 6, 3)] // the log ends in 3 terms 1, two of 2, one of 3
    [InlineData(6, 2, 5, 2)] // at index 6 stands term 3, above the leader's 2
    [InlineData(6, 1, 3, 1)]
    [InlineData(5, 4, 4, 2)] // at index 5 stands term 2: nothing from there on matches
    [InlineData(2, 3, 1, 1)]
    [InlineData(1, 2, 0, 0)]
    public void Results_Refusal_HintIsTheLastEntryThatCanMatch(
        long prevLogIndex,
        long prevLogTerm,
        long hintIndex,
        long hintTerm
    )
    {
        Driver node = new Driver(logTerms: [1, 1, 1, 2, 2, 3]).Following(2, 9);

        AppendEntriesResponse response = node.StepFor<AppendEntriesResponse>(
            AppendFrom(N2, 9, new EntryId(prevLogIndex, prevLogTerm), 0)
        );

        Assert.False(response.Success);
        Assert.Equal(new EntryId(hintIndex, hintTerm), response.Hint);
    }

    [Fact]
    public void Receiver_BatchesOfSeveralEntries_AreNeverSplit()
    {
        Driver node = new Driver().Following(2, 2);
        ReadOnlyMemory<byte>[] three = [new byte[1], new byte[1], new byte[1]];
        EntryBatch old = EntryBatch.Seal(new EntryId(1, 1), 0, EntryKind.Command, three);
        EntryBatch replacing = EntryBatch.Seal(new EntryId(1, 2), 0, EntryKind.Command, three.AsSpan(0, 2));
        node.Step(AppendFrom(N2, 2, EntryId.Zero, 0, old));
        node.Sync();
        Assert.Equal(new EntryId(3, 1), node.Raft.LastEntry);

        node.Step(AppendFrom(N2, 2, EntryId.Zero, 1, replacing));

        Assert.Equal(new EntryId(2, 2), node.Raft.LastEntry);
        Assert.Equal(1, node.Writes.Single().TruncateFrom);
        Assert.Equal(0, node.Raft.CommitIndex); // 1 lies inside the batch
    }
}
