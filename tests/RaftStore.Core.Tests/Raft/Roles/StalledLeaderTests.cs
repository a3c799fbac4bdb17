using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;

namespace RaftStore.Raft.Tests.Roles;

/// <summary>A leader whose heartbeats reach a majority, while its entries do not.</summary>
public sealed class StalledLeaderTests
{
    private const int Second = 1000;

    private static readonly string Large = new('x', 4000);

    private InMemoryCluster _cluster = null!;
    private TestMember _first = null!;
    private long _firstTerm;

    private long Elections => _cluster.HighestTerm - _firstTerm;

    private IEnumerable<TestMember> Followers => _cluster.Members.Where(member => member != _first);

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    public void Leader_LinksDropLargeMessages_GivesWayOnce(int voters)
    {
        Start(voters);
        DropLarge();
        _cluster.Propose(_first, Large);

        _cluster.Run(6 * Second);
        Assert.Equal(StepDownReason.Stalled, _first.Raft!.StepDownReason);
        _cluster.Agree(Large + "2", expectedOn: voters - 1, withinMs: Second);
        _cluster.Run(20 * Second);

        Assert.Equal(1, Elections);
        Assert.DoesNotContain(_cluster.Members, member => member.Raft!.IsCommitStalled);
        Assert.Equal(
            [_first.Id],
            _cluster.Leader!.Raft!.Progress.Where(member => member.IsStalled).Select(member => member.Id)
        );
    }

    [Fact]
    public void Leader_GaveWayAndTimeoutNowIsLost_DoesNotWinAgain()
    {
        for (ulong seed = 1; seed <= 12; seed++)
        {
            Start(3, seed);
            _cluster.Filter = message => message is not TimeoutNow && !IsLargeFromFirst(message);
            _cluster.Propose(_first, Large);
            _cluster.RunUntil(() => _first.Raft!.Role != RaftRole.Leader, 6 * Second);

            Assert.NotSame(_first, _cluster.WaitForLeader());
        }
    }

    [Fact]
    public void Leader_ElectedWithAnEntryThatItCannotSend_GivesWay()
    {
        Start(3);
        _cluster.Filter = message =>
            !IsLargeFromFirst(message) && (message is not PreVoteRequest || message.From == _first.Id);
        _cluster.Propose(_first, Large);
        _cluster.Run(100);
        _cluster.Crash(_first);
        _cluster.Restart(_first);
        _cluster.RunUntil(() => _first.Raft!.Role == RaftRole.Leader, 5 * Second);

        Assert.NotSame(_first, _cluster.WaitForLeader(withinMs: 6 * Second));
    }

    [Fact]
    public void Leader_LargeEntryOnSlowLinks_Stays()
    {
        Start(3);
        long arrivesMs = _cluster.NowMs + (30 * Second);
        _cluster.ExtraDelayMs = message => message is AppendEntries ? (int)Math.Max(0, arrivesMs - _cluster.NowMs) : 0;
        _cluster.Propose(_first, new string('x', 1 << 20));
        _cluster.Run(31 * Second);

        Assert.Equal((0, 1), (Elections, _first.Commands.Count));
        Assert.DoesNotContain(_cluster.Members, member => member.Raft!.IsCommitStalled);
    }

    [Fact]
    public void Leader_ConnectionsBreakBehindALargeEntry_DoesNotWaitForIt()
    {
        Start(3);
        DropLarge();
        _cluster.Propose(_first, new string('x', 1 << 20));
        _cluster.Run(6 * Second);
        foreach (TestMember follower in Followers)
        {
            _first.Raft!.PeerUnreachable(follower.Id);
        }

        _cluster.Run(Second);
        Assert.Equal(1, Elections);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Leader_FollowersReceiveSnapshots_Stays(bool isChecking)
    {
        Start(3);
        _cluster.Filter = message => message is not (AppendEntries or InstallSnapshot);
        _cluster.Propose(_first, "w");
        for (int second = 0; second < 20; second++)
        {
            foreach (TestMember follower in Followers)
            {
                _first.Raft!.Followers.ToArray().Single(one => one.Id == follower.Id).BecomeSnapshot(leastIndex: 2);
                _first.Raft.Step(
                    new InstallSnapshotResponse(
                        follower.Id,
                        _first.Id,
                        _firstTerm,
                        new EntryId(1, _firstTerm),
                        isChecking ? 99 : second
                    )
                    {
                        IsChecking = isChecking,
                    }
                );
            }

            _cluster.Run(Second);
        }

        Assert.Equal(0, Elections);
    }

    [Theory]
    [InlineData("disks hang")]
    [InlineData("disks are full")]
    [InlineData("one is down")]
    [InlineData("they are cut from each other")]
    public void Leader_OthersCouldNotCommitEither_StaysAndAllKnowOfTheStall(string trouble)
    {
        Start(3);
        TestMember[] others = [.. Followers];
        Action cause = trouble switch
        {
            "disks hang" => () => _cluster.HangingDisks.UnionWith(others.Select(other => other.Id)),
            "disks are full" => () =>
                Array.ForEach(others, other => other.Raft!.Capacity = new Capacity(InLog: false, InMemory: true)),
            "one is down" => () => _cluster.Crash(others[1]),
            _ => () => _cluster.Cut(others[0], others[1]),
        };
        cause();
        _cluster.Filter = message => trouble == "disks hang" || !IsLargeFromFirst(message);
        _cluster.Propose(_first, Large);

        _cluster.Run(4 * Second);
        Assert.Equal((false, false), (_first.Raft!.IsCommitStalled, others[0].Raft!.IsCommitStalled));
        _cluster.Run(16 * Second);
        Assert.Equal((true, true), (_first.Raft.IsCommitStalled, others[0].Raft!.IsCommitStalled));

        _cluster.Filter = null;
        _cluster.HangingDisks.Clear();
        _cluster.Run(3 * Second);
        Assert.Equal((false, false, 0), (_first.Raft.IsCommitStalled, others[0].Raft!.IsCommitStalled, Elections));
    }

    // Defect: the leader never asked for the lost acknowledgement, and listed the follower as stalled until the next
    // write.
    [Fact]
    public void Follower_FirstAcknowledgementLostInAnIdleCluster_IsNeverStalled()
    {
        _cluster = new InMemoryCluster(3, seed: 1) { Filter = message => message.From.Value != 3 };
        TestMember leader = _cluster.WaitForLeader();
        _cluster.RunUntil(() => _cluster[3].Raft!.AppliedIndex == leader.Raft!.LastEntry.Index, Second);
        _cluster.Filter = null;

        _cluster.RunUntil(() => leader.Raft!.Progress.Any(member => member.IsStalled), 10 * Second, mustHold: false);

        Assert.All(leader.Raft!.Progress, member =>
            Assert.Equal((leader.Raft.LastEntry.Index, false), (member.MatchIndex, member.IsStalled))
        );
    }

    private void Start(int voters, ulong seed = 1)
    {
        _cluster = new InMemoryCluster(voters, seed) { MeasuresRoundTrips = true };
        _first = _cluster.WaitForLeader();
        _cluster.Run(4 * Second);
        _firstTerm = _cluster.HighestTerm;
    }

    private void DropLarge() =>
        _cluster.Filter = message => !IsLarge(message) || (message.From != _first.Id && message.To != _first.Id);

    private bool IsLargeFromFirst(Message message) => message.From == _first.Id && IsLarge(message);

    private static bool IsLarge(Message message) =>
        message is AppendEntries append && append.Batches.Sum(batch => batch.LengthBytes) > 1450;
}
