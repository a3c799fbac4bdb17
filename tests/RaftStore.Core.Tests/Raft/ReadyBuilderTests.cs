using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests;

public sealed class ReadyBuilderTests
{
    // Figure 2: persistent state is updated on stable storage before responding to RPCs, whatever the response is.
    [Fact]
    public void Messages_TermNotDurable_AreHeld()
    {
        var node = new Driver();
        node.Step(new Heartbeat(N2, N1, 5, 0, 1, -1, 0, 0));
        node.Step(new Heartbeat(N2, N1, 5, 0, 2, -1, 0, 0));
        node.Step(AppendFrom(N2, 5, new EntryId(3, 3), 0));
        Assert.Empty(node.Sent);

        node.Sync();

        Assert.Equal([1L, 2L], node.Sent.OfType<HeartbeatResponse>().Select(response => response.ReadRound).Order());
        Assert.False(node.Only<AppendEntriesResponse>().Success);
    }

    [Fact]
    public void Responses_TermEndedBeforeTakeReady_AreDropped()
    {
        var node = new Driver();
        node.Raft.Step(new VoteRequest(N2, N1, 5, EntryId.Zero));
        node.Raft.Step(new VoteRequest(N3, N1, 6, EntryId.Zero));
        node.Take();

        // One write, of the later term. A vote of term 5 was never durable and is never sent.
        Assert.Equal(new HardState(6, N3), Assert.Single(node.Writes).HardState);
        node.Sync();
        Assert.Equal((6L, N3), (node.Only<VoteResponse>().Term, node.Only<VoteResponse>().To));
    }

    [Fact]
    public void HeldMessages_TermEnded_AreDropped()
    {
        var node = new Driver();
        node.Step(new Heartbeat(N2, N1, 5, 0, 1, -1, 0, 0));
        node.Step(new Heartbeat(N2, N1, 5, 0, 2, -1, 0, 0)); // held back
        node.Step(new Heartbeat(N3, N1, 6, 0, 3, -1, 0, 0));

        node.Sync();

        Assert.DoesNotContain(node.Sent.OfType<HeartbeatResponse>(), response => response.ReadRound == 2);
    }

    // Otherwise a leader and a follower would take each other for dead if the follower's disk is slow.
    [Fact]
    public void Heartbeat_EntriesStillBeingWritten_GetsAResponse()
    {
        var node = new Driver();
        node.Step(new Heartbeat(N2, N1, 5, 0, 1, -1, 0, 0));
        node.Step(AppendFrom(N2, 5, EntryId.Zero, 0, Batch(1, 5)));
        node.Step(new Heartbeat(N2, N1, 5, 0, 2, -1, 0, 0));

        node.SyncOne();

        Assert.Single(node.Writes);
        Assert.Equal([1L, 2L], node.Sent.OfType<HeartbeatResponse>().Select(response => response.ReadRound));
        Assert.Empty(node.Sent.OfType<AppendEntriesResponse>());
        node.Sync();
        Assert.True(node.Only<AppendEntriesResponse>().Success);
    }

    // The disk may finish after a message was created but before the Ready that carries it.
    [Fact]
    public void Messages_TermAlreadyDurable_AreSentAtOnce()
    {
        var node = new Driver();
        node.Step(new Heartbeat(N2, N1, 5, 0, 1, -1, 0, 0));
        node.Raft.Step(new Heartbeat(N2, N1, 5, 0, 2, -1, 0, 0));

        node.Sync();

        Assert.Equal([1L, 2L], node.Sent.OfType<HeartbeatResponse>().Select(response => response.ReadRound));
    }

    [Fact]
    public void HeldMessages_DiskHangs_StayBounded()
    {
        var node = new Driver();
        for (int i = 0; i < 5000; i++)
        {
            node.Step(new Heartbeat(N2, N1, 5, 0, i, -1, 0, 0));
        }

        node.Sync();

        Assert.InRange(node.Sent.Count, 1, 257);
    }

    [Fact]
    public void Entries_TruncatedBeforeTakeReady_AreNeverWritten()
    {
        Driver node = new Driver(logTerms: [1]).Following(2, 2);
        node.Raft.Step(AppendFrom(N2, 2, new EntryId(1, 1), 0, Batch(2, 2), Batch(3, 2)));
        node.Raft.Step(AppendFrom(N3, 3, new EntryId(1, 1), 0, Batch(2, 3)));
        node.Take();

        PersistRequest write = Assert.Single(node.Writes);
        Assert.Null(write.TruncateFrom);
        Assert.Equal(new EntryId(2, 3), Assert.Single(write.Batches).Last);
        node.Sync();
        Assert.Equal((2L, N3), (node.Only<AppendEntriesResponse>().MatchIndex, node.Only<AppendEntriesResponse>().To));
    }

    [Fact]
    public void Truncation_TwiceInOneRun_RequestsLowerOne()
    {
        Driver node = new Driver(logTerms: [1, 1, 1, 1]).Following(2, 2);
        node.Raft.Step(AppendFrom(N2, 2, new EntryId(3, 1), 0, Batch(4, 2)));
        node.Raft.Step(AppendFrom(N3, 3, new EntryId(1, 1), 0, Batch(2, 3)));
        node.Take();

        PersistRequest write = Assert.Single(node.Writes);
        Assert.Equal((2L, 2L), (write.TruncateFrom, Assert.Single(write.Batches).LastIndex));
        node.Sync();
        Assert.Equal(2, node.Raft.DurableIndex);
    }

    // The caller may still be working on a Ready while inputs arrive.
    [Fact]
    public void Ready_LaterInputs_DoNotChangeIt()
    {
        Driver leader = new Driver().Elected();
        leader.Raft.Propose([new byte[1]]);
        Ready ready = leader.Raft.TakeReady();
        int messages = ready.Messages.Count;
        PersistRequest? persist = ready.Persist;

        leader.Raft.Propose([new byte[1]]);
        leader.Raft.Step(new ReadIndexRequest(N2, N1, 1, new ReadId(1)));
        leader.Raft.Step(new PreVoteRequest(N2, N1, 2, EntryId.Zero));

        Assert.Equal(messages, ready.Messages.Count);
        Assert.Same(persist, ready.Persist);
        Assert.Single(persist!.Batches);
        Assert.NotSame(ready, leader.Raft.TakeReady());
    }

    [Fact]
    public void PersistRequest_CommitIndex_IsTheCurrentOne()
    {
        Driver node = new Driver(logTerms: [1, 1]).Following(2, 2);

        node.Step(AppendFrom(N2, 2, new EntryId(2, 1), 2, Batch(3, 2)));

        Assert.Equal(2, node.Writes.Single().CommitIndex);
    }
}
