using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests.Roles;

/// <summary>How a leader sends: windows, sizes, lost messages, backing up (thesis §3.5 and §10.2).</summary>
public sealed class ReplicationTests
{
    [Fact]
    public void Probe_NoResponse_SendsNothingMore()
    {
        Driver node = new Driver().Elected(noOpCommitted: false);

        node.Propose("a");
        node.Propose("b");

        Assert.Empty(node.Sent.OfType<AppendEntries>());
    }

    [Fact]
    public void Replicate_NoResponse_FillsWindow()
    {
        Driver node = new Driver(options: With(inflightMessages: 3)).Elected();

        for (int i = 0; i < 5; i++)
        {
            node.Propose($"c{i}");
        }

        Assert.Equal([1L, 2L, 3L], node.SentTo<AppendEntries>(2).Select(append => append.PrevLog.Index));
        node.Forget();

        // One acknowledgement makes room for one message, which carries everything gathered so far.
        node.Acknowledge(2, 2);
        AppendEntries next = Assert.Single(node.SentTo<AppendEntries>(2));
        Assert.Equal([5L, 6L], next.Batches.Select(batch => batch.LastIndex));
    }

    [Fact]
    public void Replicate_ByteWindow_NeverExceeded()
    {
        int length = Batch(2, 1, new string('x', 100)).LengthBytes;
        Driver node = new Driver(options: With(inflightBytes: (2 * length) + 1)).Elected();

        for (int i = 0; i < 5; i++)
        {
            node.Propose(new string('x', 100));
        }

        Assert.Equal(2, node.SentTo<AppendEntries>(2).Sum(append => append.Batches.Length));
        node.Forget();
        node.Acknowledge(2, 3);
        Assert.Equal(2, node.SentTo<AppendEntries>(2).Sum(append => append.Batches.Length));
    }

    [Fact]
    public void Replicate_LargeBatch_TravelsAlone()
    {
        int length = Batch(2, 1, new string('x', 100)).LengthBytes;
        Driver node = new Driver(options: With(appendBytes: (2 * length) + 1)).Elected();
        node.Acknowledge(2, 1);
        node.Raft.Propose([new byte[100]]);
        node.Raft.Propose([new byte[100]]);
        node.Raft.Propose([new byte[100]]);
        node.Raft.Propose([new byte[1000]]);
        node.Raft.Propose([new byte[100]]);
        node.Take();

        Assert.Equal([2, 1, 1, 1], node.SentTo<AppendEntries>(2).Select(append => append.Batches.Length));
    }

    [Fact]
    public void Replicate_BatchLargerThanWindow_IsStillSent()
    {
        Driver node = new Driver(options: With(inflightBytes: 10)).Elected();

        node.Propose("a");
        node.Propose("b");
        Assert.Single(node.SentTo<AppendEntries>(2));

        node.Acknowledge(2, 2);
        Assert.Equal(2, node.SentTo<AppendEntries>(2).Count());
    }

    [Fact]
    public void Propose_ManySmallCommands_SealsLimitedBatches()
    {
        Driver node = new Driver().Elected();
        var commands = new ReadOnlyMemory<byte>[1000];
        Array.Fill(commands, new byte[1000]);

        ProposeResult result = node.Raft.Propose(commands);
        node.Take();

        IReadOnlyList<EntryBatch> batches = node.Writes.Last().Batches;
        Assert.All(batches, batch => Assert.InRange(batch.LengthBytes, EntryBatch.HeaderBytes, EntryBatch.SealBytes));
        Assert.Equal(4, batches.Count);
        Assert.Equal((2L, 1001L), (result.FirstIndex, batches[^1].LastIndex));
    }

    [Fact]
    public void Propose_NotTheLeader_Refused()
    {
        Driver node = new Driver().Following(2, 1);

        Assert.Equal(ProposeStatus.NotLeader, node.Propose("a").Status);
        Assert.Equal(EntryId.Zero, node.Raft.LastEntry);
    }

    [Fact]
    public void Propose_NothingOrTooLarge_Throws()
    {
        Driver node = new Driver().Elected();

        Assert.Throws<ArgumentException>(() => node.Raft.Propose([]));
        Assert.Throws<ArgumentException>(() => node.Raft.Propose([new byte[EntryBatch.MaxLengthBytes]]));
        Assert.Equal(1, node.Raft.LastEntry.Index);
    }

    // Without a quorum, uncommitted bytes are limited, and the counter returns to 0.
    [Fact]
    public void Propose_TooMuchUnapplied_RefusedUntilApplied()
    {
        Driver node = new Driver(options: With(unappliedBytes: 1000)).Elected();
        Assert.Equal(0, node.Raft.UnappliedBytes);

        int taken = 0;
        while (node.Propose(new string('x', 100)).Status == ProposeStatus.Appended)
        {
            taken++;
        }

        Assert.InRange(node.Raft.UnappliedBytes, 700, 1000);
        Assert.Equal(1 + taken, node.Raft.LastEntry.Index);
        node.Sync();
        node.AcknowledgeAll();
        Assert.Equal(0, node.Raft.UnappliedBytes);
        Assert.Equal(ProposeStatus.Appended, node.Propose("a").Status);
    }

    [Fact]
    public void Propose_LargerThanLimit_AcceptedIfNothingWaits()
    {
        Driver node = new Driver(options: With(unappliedBytes: 100)).Elected();

        Assert.Equal(ProposeStatus.Appended, node.Propose(new string('x', 500)).Status);
        Assert.Equal(ProposeStatus.Overloaded, node.Propose("a").Status);
    }

    [Fact]
    public void PeerUnreachable_MessagesInFlight_ProbesAfterMatchIndex()
    {
        Driver node = new Driver().Elected();
        node.Propose("a");
        node.Propose("b");
        node.Forget();

        node.Raft.PeerUnreachable(N2);
        node.Take();

        AppendEntries probe = Assert.Single(node.SentTo<AppendEntries>(2));
        Assert.Equal(1, probe.PrevLog.Index);
        Assert.Equal(ProgressState.Probe, node.ProgressOf(2).State);
    }

    [Fact]
    public void PeerUnreachable_NotAnotherMember_Ignored()
    {
        Driver node = new Driver().Elected();

        node.Raft.PeerUnreachable(N1);
        node.Raft.PeerUnreachable(IdOf(99));
        node.Raft.SnapshotSendingEnded(IdOf(99));
        node.Take();

        Assert.Empty(node.Sent);
    }

    // Silence alone causes no resend: on a slow link everything may still be in flight.
    [Fact]
    public void Replicate_ResponseOverdue_SendsEmptyAppendsWithBackoff()
    {
        Driver node = new Driver().Elected();
        node.Propose("a");
        node.Propose("b");
        node.Sync();
        node.Forget();

        List<long> askedMs = [];
        for (long ms = 0; ms < 10_000; ms += 100)
        {
            node.Elapse(100);
            node.Acknowledge(3, node.Raft.LastEntry.Index);
            node.Step(HeartbeatResponseFrom(N2, 1));
            foreach (AppendEntries emptyAppend in node.SentTo<AppendEntries>(2))
            {
                Assert.Equal((3L, 0), (emptyAppend.PrevLog.Index, emptyAppend.Batches.Length));
                askedMs.Add(ms + 100);
            }

            node.Forget();
        }

        Assert.Equal([300L, 800, 1700, 3400, 5500, 7600, 9700], askedMs);
    }

    [Fact]
    public void Replicate_EmptyAppendAcknowledged_ResendsOnlyLostEntries()
    {
        foreach (bool hasArrived in new[] { true, false })
        {
            Driver node = new Driver().Elected();
            node.Propose("a");
            node.Propose("b");
            node.Elapse(300);
            node.Forget();
            node.Step(HeartbeatResponseFrom(N2, 1));
            Assert.Equal(3, Assert.Single(node.SentTo<AppendEntries>(2)).PrevLog.Index);
            node.Forget();

            if (hasArrived)
            {
                node.Acknowledge(2, 3);
                Assert.Empty(node.SentTo<AppendEntries>(2));
                Assert.Equal(3, node.ProgressOf(2).MatchIndex);
            }
            else
            {
                node.Refuse(2, 3, new EntryId(2, 1));
                Assert.Equal(3, Assert.Single(Assert.Single(node.SentTo<AppendEntries>(2)).Batches).LastIndex);
            }
        }
    }

    // Entries that a full disk drops are resent no more often than the leader asks.
    [Fact]
    public void Probe_EntriesLost_ResentOnceProven()
    {
        Driver node = new Driver().Elected();
        node.Propose("a");
        node.Raft.PeerUnreachable(N2);
        node.Take();
        node.Elapse(300);
        node.Forget();

        node.Step(HeartbeatResponseFrom(N2, 1));
        AppendEntries emptyAppend = Assert.Single(node.SentTo<AppendEntries>(2));
        Assert.Equal((2L, 0), (emptyAppend.PrevLog.Index, emptyAppend.Batches.Length));
        node.Forget();

        node.Refuse(2, 2, new EntryId(1, 1));
        Assert.Equal(2, Assert.Single(Assert.Single(node.SentTo<AppendEntries>(2)).Batches).LastIndex);
        Assert.Equal(ProgressState.Probe, node.ProgressOf(2).State);
    }

    [Fact]
    public void Probe_EntriesInFlight_AreNotResent()
    {
        Driver node = new Driver(logTerms: [1]).Elected(noOpCommitted: false);
        node.Propose("a");

        // The response to another request about the same index.
        node.Acknowledge(2, 1);

        AppendEntries next = Assert.Single(node.SentTo<AppendEntries>(2));
        Assert.Equal((2L, 3L), (next.PrevLog.Index, Assert.Single(next.Batches).LastIndex));
    }

    [Fact]
    public void Replicate_MessageLost_RefusalLeadsBackToIt()
    {
        Driver node = new Driver().Elected();
        node.Propose("a");
        node.Propose("b");
        node.Propose("c");
        node.Forget();

        // Entry 2 was lost, so the follower refuses the later ones.
        node.Refuse(2, 2, new EntryId(1, 1));
        node.Refuse(2, 3, new EntryId(1, 1));

        AppendEntries probe = Assert.Single(node.SentTo<AppendEntries>(2));
        Assert.Equal([2L, 3L, 4L], probe.Batches.Select(batch => batch.LastIndex));
        node.Acknowledge(2, 4);
        Assert.Equal((4L, ProgressState.Replicate), (node.ProgressOf(2).MatchIndex, node.ProgressOf(2).State));
    }

    [Fact]
    public void Refusal_ManyTermsDiffer_OneRoundPerTerm()
    {
        // The leader has 20 entries of term 9; the follower 20 entries of terms 2 to 8.
        Driver node = new Driver(logTerms: [1, 1, .. Enumerable.Repeat(9L, 20)]).Elected(noOpCommitted: false);

        node.Refuse(2, 22, new EntryId(21, 8));

        Assert.Equal(new EntryId(2, 1), Assert.Single(node.SentTo<AppendEntries>(2)).PrevLog);
    }

    [Fact]
    public void Acknowledgement_PastLogOrInsideBatch_DroppedAndCounted()
    {
        Driver node = new Driver().Elected();
        node.Raft.Propose([new byte[1], new byte[1], new byte[1]]);
        node.Take();

        node.Acknowledge(2, 99);
        node.Acknowledge(2, 3);

        Assert.Equal(2, node.Raft.DroppedMessages);
        Assert.Equal(1, node.ProgressOf(2).MatchIndex);
    }

    // Our own rule: cluster time continues from the last batch in the log, by the time that passes under this leader
    // alone.
    [Fact]
    public void ClusterTime_NewLeader_NeverGoesBack()
    {
        var node = new Driver(options: With());
        node.Following(2, 1);
        node.Step(AppendFrom(N2, 1, EntryId.Zero, 0, Batch(1, 1, clusterTimeMs: 5_000_000)));
        node.Sync();
        node.Elected();
        Assert.Equal(5_000_000, node.Applied[^1].ClusterTimeMs);

        node.Elapse(90);
        node.Propose("a");

        Assert.Equal(5_000_090, node.Writes.Last().Batches[0].ClusterTimeMs);
    }

    [Fact]
    public void Progress_AllMembers_OrderedById()
    {
        Driver node = new Driver(size: 3, id: 2).Elected();
        node.Elapse(70);
        node.Step(new HeartbeatResponse(N3, N2, 1, 0, 0, 1));

        IReadOnlyList<MemberProgress> progress = node.Raft.Progress;

        Assert.Equal([1u, 2u, 3u], progress.Select(member => member.Id.Value));
        Assert.Equal(new MemberProgress(N1, 1, ProgressState.Replicate, 70, 0, false), progress[0]);
        Assert.Equal(new MemberProgress(N2, 1, ProgressState.Replicate, 0, 1, false), progress[1]);
        Assert.Equal(new MemberProgress(N3, 1, ProgressState.Replicate, 0, 1, false), progress[2]);
        Assert.Empty(new Driver().Raft.Progress);
    }

    [Fact]
    public void Committed_NotAppliedYet_BlocksNothing()
    {
        Driver node = new Driver().Elected();
        node.Raft.Propose([new byte[1 << 20]]);
        node.Raft.Propose([new byte[1 << 20]]);
        PersistRequest write = node.Raft.TakeReady().Persist!;
        node.Raft.Persisted(write.Token);
        node.Raft.Step(new AppendEntriesResponse(N2, N1, 1, true, 1, 3, EntryId.Zero));

        Assert.All(node.Raft.TakeReady().Messages, message =>
            Assert.Equal(Heartbeat.OfCommit(N1, message.To, 1, 3), message)
        );
        Assert.Equal((3L, 1L), (node.Raft.CommitIndex, node.Raft.AppliedIndex));
        EntryBatch first = node.Raft.NextToApply(1)!;
        node.Raft.Step(new HeartbeatResponse(N3, N1, 1, 0, 0, 1));
        Assert.Same(first, node.Raft.NextToApply(1));
        Assert.Equal(3, node.Raft.NextToApply(first.LastIndex)!.LastIndex);
        Assert.Null(node.Raft.NextToApply(3));

        node.Raft.Applied(3);
        Assert.Equal((3L, 0L), (node.Raft.AppliedIndex, node.Raft.UnappliedBytes));
        Assert.Throws<RaftInvariantException>(() => node.Raft.Applied(3));
    }

    [Fact]
    public void Commit_WhileEntriesFollow_RidesOnThemAndIsAnnouncedAfterTheLast()
    {
        Driver node = new Driver().Elected();
        node.Raft.Propose([new byte[1]]);
        node.Raft.Persisted(node.Raft.TakeReady().Persist!.Token);
        for (long index = 2; index < 10; index++)
        {
            node.Raft.Step(new AppendEntriesResponse(N2, N1, 1, true, index - 1, index, EntryId.Zero));
            node.Raft.Propose([new byte[1]]);
            Ready ready = node.Raft.TakeReady();
            Assert.Equal(
                index,
                Assert.IsType<AppendEntries>(Assert.Single(ready.Messages, message => message.To == N2)).LeaderCommit
            );
            node.Raft.Persisted(ready.Persist!.Token);
        }

        node.Raft.Step(new AppendEntriesResponse(N2, N1, 1, true, 9, 10, EntryId.Zero));

        Assert.Contains(Heartbeat.OfCommit(N1, N2, 1, 10), node.Raft.TakeReady().Messages);
        Assert.True(node.Raft.TakeReady().IsEmpty);
    }

    private static RaftOptions With(
        int inflightMessages = 64,
        long inflightBytes = 8 << 20,
        int appendBytes = 256 << 10,
        long unappliedBytes = 64 << 20
    ) =>
        new()
        {
            Id = N1,
            Seed = 1,
            MaxInflightMessages = inflightMessages,
            MaxInflightBytes = inflightBytes,
            MaxAppendBytes = appendBytes,
            MaxUnappliedBytes = unappliedBytes,
        };
}
