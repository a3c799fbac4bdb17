using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests.Paper;

/// <summary>Figure 2 of the paper, box "Rules for Servers", all servers and followers.</summary>
public sealed class Figure2AllServersTests
{
    [Fact]
    public void AllServers_CommitIndexAboveLastApplied_AppliesInOrder()
    {
        Driver node = new Driver(logTerms: [1, 1, 1, 1]).Following(2, 1);

        node.Step(AppendFrom(N2, 1, new EntryId(4, 1), 2));
        node.Step(AppendFrom(N2, 1, new EntryId(4, 1), 4));

        Assert.Equal([1L, 2L, 3L, 4L], node.Applied.Select(batch => batch.LastIndex));
        Assert.Equal(4, node.Raft.AppliedIndex);
    }

    // A majority has it on disk, so this node may apply it. It must not say that it has it too.
    [Fact]
    public void AllServers_CommittedButNotDurableHere_AppliedButNotAcknowledged()
    {
        Driver node = new Driver().Following(2, 1);

        node.Step(AppendFrom(N2, 1, EntryId.Zero, 1, Batch(1, 1)));
        node.Step(AppendFrom(N2, 1, new EntryId(1, 1), 1));
        Assert.Single(node.Applied);
        Assert.Empty(node.SentTo<AppendEntriesResponse>(2));

        node.Sync();
        Assert.Single(node.Applied);
        Assert.Equal(1, node.SentTo<AppendEntriesResponse>(2).Max(response => response.MatchIndex));
    }

    public static TheoryData<Message> OfTerm9() =>
        [
            new VoteRequest(N2, N1, 9, EntryId.Zero),
            new VoteResponse(N2, N1, 9, false),
            new PreVoteResponse(N2, N1, 9, false),
            AppendFrom(N2, 9, EntryId.Zero, 0),
            new AppendEntriesResponse(N2, N1, 9, false, 0, 0, EntryId.Zero),
            HeartbeatFrom(N2, 9),
            HeartbeatResponseFrom(N2, 9),
            new ReadIndexRequest(N2, N1, 9, new ReadId(1)),
            new ReadIndexResponse(N2, N1, 9, new ReadId(1), 0),
            new InstallSnapshot(
                N2,
                N1,
                9,
                new SnapshotMetadata(new EntryId(5, 5), 0, ConfigurationOf(3), 1),
                0,
                new byte[1]
            ),
            new InstallSnapshotResponse(N2, N1, 9, new EntryId(5, 5), 0),
        ];

    [Theory]
    [MemberData(nameof(OfTerm9), DisableDiscoveryEnumeration = true)]
    public void AllServers_HigherTerm_IsAdoptedAndMadeDurable(Message message)
    {
        List<Driver> nodes = [new Driver(), PreCandidate(), Candidate()];
        if (message is not VoteRequest)
        {
            // A leader in contact with a quorum ignores those: see the tests of §4.2.3.
            nodes.Add(new Driver().Elected());
        }

        foreach (Driver node in nodes)
        {
            node.Sync();
            node.Step(message);

            Assert.Equal(RaftRole.Follower, node.Raft.Role);
            Assert.Equal(9, node.Raft.Term);
            Assert.Equal(9, node.Writes.Last(write => write.HardState is not null).HardState!.Value.Term);
        }
    }

    [Fact]
    public void AllServers_PreVoteOfHigherTerm_IsNotAdopted()
    {
        var node = new Driver();

        node.Step(new PreVoteRequest(N2, N1, 9, EntryId.Zero));

        Assert.Equal(0, node.Raft.Term);
        Assert.Empty(node.Writes);
    }

    [Fact]
    public void AllServers_ResponsesFromEarlierTerms_AreIgnored()
    {
        Driver node = new Driver(term: 4).Elected();
        long commitIndex = node.Raft.CommitIndex;
        node.Propose("a");
        node.Sync();

        // From an earlier term of this same node, with the same indexes.
        node.Step(new AppendEntriesResponse(N2, N1, 3, true, 1, 2, EntryId.Zero));
        node.Step(new AppendEntriesResponse(N3, N1, 3, true, 1, 2, EntryId.Zero));
        node.Step(new VoteResponse(N2, N1, 3, true));

        Assert.Equal(commitIndex, node.Raft.CommitIndex);
        Assert.Equal(RaftRole.Leader, node.Raft.Role);
    }

    [Fact]
    public void Followers_Requests_GetResponses()
    {
        Driver node = new Driver(term: 1, votedFor: 2).Following(2, 1);

        Assert.True(node.StepFor<AppendEntriesResponse>(AppendFrom(N2, 1, EntryId.Zero, 0)).Success);
        Assert.Equal(7, node.StepFor<HeartbeatResponse>(new Heartbeat(N2, N1, 1, 0, 7, -1, 0, 0)).ReadRound);
        Assert.False(node.StepFor<VoteResponse>(new VoteRequest(N3, N1, 1, EntryId.Zero)).VoteGranted);
    }

    [Fact]
    public void Followers_ElectionTimeoutWithoutLeaderOrVote_BecomeCandidates()
    {
        var node = new Driver();

        node.Elapse(999);
        Assert.Equal(RaftRole.Follower, node.Raft.Role);
        node.Elapse(1001);
        Assert.Equal(RaftRole.PreCandidate, node.Raft.Role);
    }

    [Fact]
    public void Followers_LeaderHeard_DoNotTimeOut()
    {
        Driver node = new Driver().Following(2, 1);

        for (int i = 0; i < 20; i++)
        {
            node.Elapse(900);
            node.Step(i % 2 == 0 ? HeartbeatFrom(N2, 1) : AppendFrom(N2, 1, EntryId.Zero, 0));
            Assert.Equal(RaftRole.Follower, node.Raft.Role);
        }
    }

    [Fact]
    public void Followers_VoteGranted_RestartTimeout()
    {
        var node = new Driver();

        for (uint term = 1; term <= 10; term++)
        {
            node.Elapse(900);
            node.Step(new VoteRequest(N2, N1, term, EntryId.Zero));
            node.Sync();
            Assert.Equal(RaftRole.Follower, node.Raft.Role);
        }
    }

    // A candidate that cannot win must not keep this node from campaigning, however often it raises the term.
    [Fact]
    public void Followers_VoteRefused_KeepTimeout()
    {
        for (ulong seed = 1; seed <= 20; seed++)
        {
            var node = new Driver(logTerms: [1], options: new RaftOptions { Id = N1, Seed = seed });
            node.Elapse(900);
            node.Step(new VoteRequest(N2, N1, 2, EntryId.Zero));
            node.Sync();

            node.Elapse(1100);

            node.AssertRole(RaftRole.PreCandidate, term: 2);
        }
    }

    private static Driver PreCandidate()
    {
        var node = new Driver();
        node.ElapseUntil(RaftRole.PreCandidate);
        return node;
    }

    private static Driver Candidate()
    {
        Driver node = PreCandidate();
        node.Step(new PreVoteResponse(N2, N1, 1, true));
        Assert.Equal(RaftRole.Candidate, node.Raft.Role);
        return node;
    }
}
