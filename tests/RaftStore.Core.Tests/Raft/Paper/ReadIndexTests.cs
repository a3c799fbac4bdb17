using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests.Paper;

/// <summary>Thesis §6.4: linearizable reads without writing to the log.</summary>
public sealed class ReadIndexTests
{
    // Step 1, and the mutants "read before the first commit of the term" and "missing no-op".
    [Fact]
    public void Step1_NoEntryOfThisTermCommitted_ReadWaits()
    {
        Driver node = new Driver(logTerms: [1, 1]).Elected(noOpCommitted: false);
        node.Sync();
        ReadId id = node.ReadIndex();
        node.Elapse(100);
        RespondToRounds(node, 2, 3);
        Assert.Empty(node.Confirmed);

        node.AcknowledgeAll();
        RespondToRounds(node, 2);

        Assert.Equal(new ConfirmedRead(id, 3), Assert.Single(node.Confirmed));
    }

    // Steps 2 and 3, and the mutant "read served without confirmation".
    [Fact]
    public void Step3_NoMajorityResponded_NotConfirmed()
    {
        Driver node = new Driver(size: 5).Elected();
        ReadId id = node.ReadIndex();
        Assert.Equal(4, node.Sent.OfType<Heartbeat>().Count());

        RespondToRounds(node, 2);
        Assert.Empty(node.Confirmed);
        RespondToRounds(node, 2);
        Assert.Empty(node.Confirmed);
        RespondToRounds(node, 4);

        Assert.Equal(id, Assert.Single(node.Confirmed).Id);
    }

    // Mutant "read joining a confirmation round already in flight": that round's responses may be older than the read.
    [Fact]
    public void Step3_ReadArrivesDuringRound_WaitsForTheNext()
    {
        Driver node = new Driver().Elected();
        ReadId first = node.ReadIndex();
        long firstRound = node.Sent.OfType<Heartbeat>().Max(heartbeat => heartbeat.ReadRound);
        ReadId second = node.ReadIndex();

        Respond(node, 2, firstRound);
        Assert.Equal(first, Assert.Single(node.Confirmed).Id);

        Respond(node, 3, firstRound);
        Assert.Single(node.Confirmed);
        RespondToRounds(node, 2);
        Assert.Equal([first, second], node.Confirmed.Select(read => read.Id));
    }

    [Fact]
    public void Step3_ManyReadsAtOnce_ShareOneRound()
    {
        Driver node = new Driver().Elected();
        for (int i = 1; i <= 100; i++)
        {
            node.Raft.ReadIndex(new ReadId(i));
        }

        node.Take();
        Assert.Equal(2, node.Sent.OfType<Heartbeat>().Count());
        RespondToRounds(node, 3);

        Assert.Equal(100, node.Confirmed.Count);
    }

    // Mutant "read index checked is not the one returned": commits after the start of the round do not change it.
    [Fact]
    public void Step2_CommitDuringRound_IndexIsFromItsStart()
    {
        Driver node = new Driver().Elected();
        node.ReadIndex();
        node.Propose("a");
        node.Sync();
        node.Acknowledge(2, 2);
        Assert.Equal(2, node.Raft.CommitIndex);

        RespondToRounds(node, 2);

        Assert.Equal(1, Assert.Single(node.Confirmed).Index);
    }

    [Fact]
    public void Step2_ReadWaitedForNewRound_HasItsIndex()
    {
        Driver node = new Driver().Elected();
        node.ReadIndex();
        node.Propose("a");
        node.Sync();
        node.Acknowledge(2, 2);

        // Asked after entry 2 was committed and perhaps acknowledged: the second read must see it.
        node.ReadIndex();
        RespondToRounds(node, 2);
        RespondToRounds(node, 2);

        Assert.Equal([1L, 2L], node.Confirmed.Select(read => read.Index));
    }

    [Fact]
    public void Step3_RoundLost_TheNextHeartbeatConfirms()
    {
        Driver node = new Driver().Elected();
        ReadId id = node.ReadIndex();
        node.Forget();

        node.Elapse(100);
        RespondToRounds(node, 3);

        Assert.Equal(id, Assert.Single(node.Confirmed).Id);
    }

    // The leader counts towards the majority, without needing its disk.
    [Fact]
    public void Step3_OwnDiskBusy_StillConfirmed()
    {
        Driver node = new Driver().Elected();
        node.Propose("a");
        node.ReadIndex();

        RespondToRounds(node, 2);

        Assert.Single(node.Confirmed);
        Assert.Single(node.Writes);
    }

    [Fact]
    public void Read_ClusterOfOne_ConfirmedAtOnce()
    {
        Driver node = new Driver(size: 1).Elected();

        ReadId id = node.ReadIndex();

        Assert.Equal(new ConfirmedRead(id, 1), Assert.Single(node.Confirmed));
    }

    [Fact]
    public void StepDown_PendingReads_Fail()
    {
        Driver node = new Driver(size: 5).Elected();
        ReadId underWay = node.ReadIndex();
        ReadId gathering = node.ReadIndex();
        node.Step(new ReadIndexRequest(N2, N1, 1, new ReadId(77)));
        node.Forget();

        node.Elapse(1000);

        Assert.Equal(RaftRole.Follower, node.Raft.Role);
        Assert.Equal([underWay, gathering], node.Failed.OrderBy(id => id.Value));
        Assert.Equal((new ReadId(77), -1L), (node.Only<ReadIndexResponse>().Id, node.Only<ReadIndexResponse>().Index));
        Assert.Empty(node.Confirmed);
    }

    [Fact]
    public void Responses_FromEarlierTermOfThisLeader_ConfirmNothing()
    {
        Driver node = new Driver(term: 3).Elected();
        node.ReadIndex();

        node.Step(new HeartbeatResponse(N2, N1, 3, 1, 0, 0));

        Assert.Empty(node.Confirmed);
    }

    [Fact]
    public void Response_ToUnknownRound_Dropped()
    {
        Driver node = new Driver().Elected();
        node.ReadIndex();

        Respond(node, 2, 1000);

        Assert.Empty(node.Confirmed);
        Assert.Equal(1, node.Raft.DroppedMessages);
    }

    [Fact]
    public void Reads_AboveLimit_FailAtOnce()
    {
        Driver node = new Driver(
            size: 5,
            options: new RaftOptions
            {
                Id = N1,
                Seed = 1,
                MaxPendingReads = 2,
            }
        ).Elected();
        node.ReadIndex();
        node.ReadIndex();

        ReadId third = node.ReadIndex();
        Assert.Equal(third, Assert.Single(node.Failed));

        ReadIndexResponse refused = node.StepFor<ReadIndexResponse>(new ReadIndexRequest(N2, N1, 1, new ReadId(9)));
        Assert.Equal(-1, refused.Index);
    }

    [Fact]
    public void Follower_LeaderKnown_AskedAndItsResponseConfirms()
    {
        Driver node = new Driver().Following(2, 1);

        ReadId id = node.ReadIndex();
        Assert.Equal((N2, id), (node.Only<ReadIndexRequest>().To, node.Only<ReadIndexRequest>().Id));

        node.Step(new ReadIndexResponse(N2, N1, 1, id, 5));
        node.Step(new ReadIndexResponse(N2, N1, 1, id, 6));
        Assert.Equal(new ConfirmedRead(id, 5), Assert.Single(node.Confirmed));
    }

    [Fact]
    public void Follower_ResponseFromNonLeader_ConfirmsNothing()
    {
        Driver node = new Driver().Following(2, 1);
        ReadId id = node.ReadIndex();

        node.Step(new ReadIndexResponse(N3, N1, 1, id, 5));

        Assert.Empty(node.Confirmed);
    }

    [Fact]
    public void Follower_NoLeaderKnown_FailsAtOnce()
    {
        var node = new Driver();

        ReadId id = node.ReadIndex();

        Assert.Equal(id, Assert.Single(node.Failed));
    }

    [Fact]
    public void Follower_NewTerm_PendingReadsFail()
    {
        Driver node = new Driver().Following(2, 1);
        ReadId id = node.ReadIndex();

        node.Step(HeartbeatFrom(N3, 2));

        Assert.Equal(id, Assert.Single(node.Failed));
        node.Step(new ReadIndexResponse(N2, N1, 1, id, 5));
        Assert.Empty(node.Confirmed);
    }

    [Fact]
    public void Follower_ResponseLost_FailsAfterHalfAnElectionTimeout()
    {
        Driver node = new Driver().Following(2, 1);
        ReadId id = node.ReadIndex();

        node.Elapse(500);
        Assert.Empty(node.Failed);
        node.Elapse(1);

        Assert.Equal(id, Assert.Single(node.Failed));
    }

    [Fact]
    public void Follower_ResponseOverdue_StillConfirmsOnce()
    {
        Driver node = new Driver().Following(2, 1);
        ReadId id = node.ReadIndex();
        node.Elapse(700);

        node.Step(new ReadIndexResponse(N2, N1, 1, id, 5));
        node.Step(new ReadIndexResponse(N2, N1, 1, id, 6));

        Assert.Equal(new ConfirmedRead(id, 5), Assert.Single(node.Confirmed));
    }

    // A follower that waits for the index must learn of the commit at once, not with the next heartbeat.
    [Fact]
    public void RemoteRead_CommitUnknownThere_IsSentWithTheResponse()
    {
        Driver node = new Driver(size: 5).Elected();
        node.Propose("a");
        node.Sync();
        node.Acknowledge(2, 2);
        node.Acknowledge(3, 2);
        node.Forget();

        node.Step(new ReadIndexRequest(N2, N1, 1, new ReadId(5)));
        RespondToRounds(node, 3, 4);

        Assert.Equal(2, node.Only<ReadIndexResponse>().Index);
        Assert.Contains(node.SentTo<Heartbeat>(2), heartbeat => heartbeat.LeaderCommit == 2);
    }

    [Fact]
    public void RemoteRead_EntryStillInFlight_AppliesItOnArrival()
    {
        Driver node = new Driver().Following(2, 1);
        node.Step(AppendFrom(N2, 1, EntryId.Zero, 1, Batch(1, 1)));
        ReadId id = node.ReadIndex();

        node.Step(new ReadIndexResponse(N2, N1, 1, id, 2));
        Assert.Equal(1, node.Raft.AppliedIndex);

        // The leader sent it before it was committed. The node's own disk has finished nothing yet.
        node.Step(AppendFrom(N2, 1, new EntryId(1, 1), 1, Batch(2, 1)));
        Assert.Equal((2L, 0L), (node.Raft.AppliedIndex, node.Raft.DurableIndex));
    }

    [Fact]
    public void Heartbeat_LeaderCommit_NeverExceedsFollowersMatchIndex()
    {
        Driver node = new Driver().Elected();
        node.Propose("a");
        node.Sync();
        node.Acknowledge(3, 2);
        node.Forget();

        node.Elapse(100);

        Assert.Equal(1, Assert.Single(node.SentTo<Heartbeat>(2)).LeaderCommit);
        Assert.Equal(2, Assert.Single(node.SentTo<Heartbeat>(3)).LeaderCommit);
        Assert.All(node.Sent.OfType<Heartbeat>(), heartbeat => Assert.Equal(2, heartbeat.CommitAtEcho));
    }

    [Fact]
    public void ForwardedRead_NodeDoesNotLead_Refused()
    {
        Driver node = new Driver().Following(2, 1);

        Assert.Equal(-1, node.StepFor<ReadIndexResponse>(new ReadIndexRequest(N3, N1, 1, new ReadId(1))).Index);
    }

    // An old leader that was paused must not serve reads from memory.
    [Fact]
    public void Leader_PausedDuringElection_ConfirmsNothing()
    {
        Driver node = new Driver().Elected();
        ReadId id = node.ReadIndex();
        List<Heartbeat> asked = [.. node.Sent.OfType<Heartbeat>()];

        // Meanwhile node 2 has become the leader of term 2; the responses to the old round arrive with that term.
        node.Step(new HeartbeatResponse(N2, N1, 2, asked[0].ReadRound, 0, 0));
        node.Step(new HeartbeatResponse(N3, N1, 1, asked[0].ReadRound, 0, 0));

        Assert.Empty(node.Confirmed);
        Assert.Equal(id, Assert.Single(node.Failed));
    }

    private static void RespondToRounds(Driver node, params uint[] followers)
    {
        long round = node.Sent.OfType<Heartbeat>().Select(heartbeat => heartbeat.ReadRound).DefaultIfEmpty().Max();
        foreach (uint follower in followers)
        {
            Respond(node, follower, round);
        }
    }

    private static void Respond(Driver node, uint follower, long round) =>
        node.Step(new HeartbeatResponse(IdOf(follower), N1, node.Raft.Term, round, 0, 0));
}
