using RaftStore.Raft.Core;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests;

/// <summary>
/// The possible effects of one message: every kind, from any sender on a peer port, with every impossible number.
/// </summary>
public sealed class TermGuardTests
{
    private const uint Member = 2;
    private const uint NonMember = 9;
    private const long Absurd = 1L << 60;

    public static TheoryData<string> Kinds() =>
        [.. MessagesOf(IdOf(Member), 1, 0).Select(message => message.GetType().Name)];

    /// <summary>Not even in the current term: that would give the non-member a vote, or make it a leader.</summary>
    [Theory]
    [MemberData(nameof(Kinds))]
    public void NonMember_DuringLeaderContact_ChangesNothing(string kind)
    {
        foreach (Func<Driver> start in Starts())
        {
            foreach (long ahead in (long[])[0, 1, 100, 1L << 40, Absurd - 100])
            {
                foreach (long number in (long[])[0, 1, Absurd])
                {
                    Driver node = start();
                    ExpectUnchanged(node, MessageOf(kind, IdOf(NonMember), node.Raft.Term + ahead, number));
                }
            }
        }
    }

    // Defect: a removed member could depose the leader for as long as its connections stayed open.
    [Theory]
    [MemberData(nameof(Kinds))]
    public void RemovedMember_HigherTerm_ChangesNothing(string kind)
    {
        Driver node = new Driver().Elected();
        node.KeepUp(200, 2, 3);
        Assert.Equal(MembershipStatus.Appended, node.Change(new MemberRemoval(N3, Force: true)).Status);
        for (int step = 0; step < 2; step++)
        {
            node.Sync();
            node.Acknowledge(2, node.Raft.LastEntry.Index);
        }

        Assert.False(node.Raft.Knows(N3));
        ExpectUnchanged(node, MessageOf(kind, N3, node.Raft.Term + 1, 0));
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Member_ImpossibleTerm_ChangesNothing(string kind)
    {
        foreach (Func<Driver> start in Starts())
        {
            foreach (long ahead in (long[])[TermGuard.MaxTermsAhead + 1, 1L << 40, Absurd - 100])
            {
                Driver node = start();
                ExpectUnchanged(node, MessageOf(kind, IdOf(Member), node.Raft.Term + ahead, 0));
            }
        }
    }

    /// <summary>Unless it speaks for the current leader.</summary>
    [Theory]
    [MemberData(nameof(Kinds))]
    public void Member_ImpossibleNumbers_ChangeNothing(string kind)
    {
        foreach (Func<Driver> start in Starts().Take(2))
        {
            Driver node = start();
            ExpectUnchanged(node, MessageOf(kind, IdOf(Member), node.Raft.Term, Absurd));
        }
    }

    [Fact]
    public void Member_PlausibleTerm_IsAccepted()
    {
        Driver node = new Driver().Following(3, 1);

        node.Step(new Heartbeat(IdOf(Member), node.Id, 1 + TermGuard.MaxTermsAhead, 0, 0, -1, 0, 0));

        Assert.Equal((1 + TermGuard.MaxTermsAhead, IdOf(Member)), (node.Raft.Term, node.Raft.Leader));
    }

    /// <summary>Anybody who can name one member can name them all.</summary>
    [Fact]
    public void Term_ImpossibleFromManyMembers_IsRejected()
    {
        Driver node = new Driver(size: 5).Following(3, 1);

        foreach (uint voter in (uint[])[2, 3, 4, 5, 2, 3, 4, 5])
        {
            node.Elapse(3000);
            node.Step(new PreVoteResponse(IdOf(voter), node.Id, Absurd, false));
            node.Step(new Heartbeat(IdOf(voter), node.Id, Absurd, 0, 0, -1, 0, 0));
        }

        Assert.Equal(1, node.Raft.Term);
        node.Elected();
    }

    /// <summary>
    /// Otherwise a non-member that reaches a node whose cluster has lost its majority could move it out of the others'
    /// reach.
    /// </summary>
    [Fact]
    public void NonMember_LongWithoutLeader_RaisesTheTermOnlyALittle()
    {
        Driver node = new Driver().Following(3, 1);
        for (int i = 0; i < 200; i++)
        {
            node.Elapse(5000);
            node.Step(new VoteRequest(IdOf(NonMember), node.Id, node.Raft.Term + 1000, new EntryId(9, 1)));
            node.Sync();
        }

        Assert.InRange(node.Raft.Term, 2, 1 + (TermGuard.MaxTermsAhead / 2));
        Driver other = new Driver(id: 3).Following(1, 1);
        other.Step(new PreVoteResponse(node.Id, other.Id, node.Raft.Term, false));
        Assert.Equal(node.Raft.Term, other.Raft.Term);
    }

    /// <summary>
    /// Otherwise a node that a non-member has deceived once would never follow the real leader of that term.
    /// </summary>
    [Fact]
    public void Follower_OfNonMember_SwitchesToMemberLeadingThatTerm()
    {
        Driver node = new Driver().Following(3, 1);
        node.Elapse(5000);
        node.Step(new Heartbeat(IdOf(NonMember), node.Id, 2, 0, 0, -1, 0, 0));
        Assert.Equal((2L, IdOf(NonMember)), (node.Raft.Term, node.Raft.Leader));

        node.Step(new Heartbeat(IdOf(Member), node.Id, 2, 0, 0, -1, 0, 0));
        Assert.Equal((2L, IdOf(Member)), (node.Raft.Term, node.Raft.Leader));

        node.Step(new Heartbeat(IdOf(NonMember), node.Id, 2, 0, 0, -1, 0, 0));
        Assert.Equal(IdOf(Member), node.Raft.Leader);
    }

    [Fact]
    public void TimeoutNow_FromNonLeader_IsDropped()
    {
        Driver follower = new Driver().Following(3, 1);

        follower.Step(new TimeoutNow(IdOf(Member), follower.Id, 1));
        follower.AssertRole(RaftRole.Follower, term: 1);

        follower.Step(new TimeoutNow(N3, follower.Id, 1));
        follower.AssertRole(RaftRole.Candidate, term: 2);
    }

    private static void ExpectUnchanged(Driver node, Message message)
    {
        (long, RaftRole, NodeId, EntryId, long, long) Look() =>
            (
                node.Raft.Term,
                node.Raft.Role,
                node.Raft.Leader,
                node.Raft.LastEntry,
                node.Raft.CommitIndex,
                node.Raft.AppliedIndex
            );
        (long, RaftRole, NodeId, EntryId, long, long) before = Look();

        node.Step(message);

        Assert.True(before == Look(), $"{message} made {Look()} of {before}");
        Assert.DoesNotContain(node.Writes, write =>
            write.HardState is { } written && (written.Term != before.Item1 || written.VotedFor == IdOf(NonMember))
        );
    }

    private static IEnumerable<Func<Driver>> Starts() =>
        [
            () => new Driver(logTerms: [1, 1]).Following(3, 2),
            () => new Driver(logTerms: [1, 1]).Elected(),
            () => new Driver(logTerms: [1, 1]),
        ];

    private static Message MessageOf(string kind, NodeId from, long term, long number) =>
        MessagesOf(from, term, number).Single(message => message.GetType().Name == kind);

    private static IEnumerable<Message> MessagesOf(NodeId from, long term, long number)
    {
        NodeId to = N1;
        EntryId entry = number == 0 ? EntryId.Zero : new EntryId(number, Math.Min(number, term));
        return
        [
            new PreVoteRequest(from, to, term, entry),
            new PreVoteResponse(from, to, term, false),
            new VoteRequest(from, to, term, entry, IsTransfer: true),
            new VoteResponse(from, to, term, true),
            new AppendEntries(from, to, term, entry, [], number),
            new AppendEntriesResponse(from, to, term, true, number, number, entry),
            new Heartbeat(from, to, term, number, number, number, number, number),
            new HeartbeatResponse(from, to, term, number, number, number),
            new TimeoutNow(from, to, term),
            new ReadIndexRequest(from, to, term, new ReadId(number)),
            new ReadIndexResponse(from, to, term, new ReadId(number), number),
            new InstallSnapshot(
                from,
                to,
                term,
                new SnapshotMetadata(
                    number == 0 ? new EntryId(1, 1) : entry,
                    number,
                    ConfigurationOf(3),
                    Math.Max(1, number)
                ),
                0,
                new byte[1]
            ),
            new InstallSnapshotResponse(from, to, term, entry, number),
        ];
    }
}
