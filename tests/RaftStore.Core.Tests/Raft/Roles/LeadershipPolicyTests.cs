using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;

namespace RaftStore.Raft.Tests.Roles;

/// <summary>Who leads (ADR 33). Node 1 leads at the start of each test.</summary>
public sealed class LeadershipPolicyTests
{
    private const int Second = 1000,
        Minute = 60 * Second;

    private InMemoryCluster _cluster = null!;
    private long _firstTerm;

    private int Leader => (int)(_cluster.Leader?.Id.Value ?? 0);

    private long Elections => _cluster.HighestTerm - _firstTerm;

    [Theory]
    [InlineData(3, 200, 200)]
    [InlineData(3, 200, 0)]
    [InlineData(3, 0, 200)]
    [InlineData(3, 30, 30)]
    [InlineData(3, 400, 400)]
    [InlineData(4, 200, 200)]
    [InlineData(5, 200, 200)]
    public void Leader_SlowLinks_TransfersOnceWithinTenSeconds(int voters, int outMs, int inMs)
    {
        Start(voters);
        _cluster.ExtraDelayMs = message =>
            message.From.Value == 1 ? outMs
            : message.To.Value == 1 ? inMs
            : 0;

        RunWithWrites(10 * Second);
        Assert.True(Leader > 1, _cluster.Describe());
        Assert.Equal(StepDownReason.SlowLinks, _cluster[1].Raft!.StepDownReason);
        _cluster.Run(Minute);
        Assert.Equal(1, Elections);
    }

    [Theory]
    [InlineData(2, new[] { 1 })]
    [InlineData(3, new[] { 2 })]
    [InlineData(3, new[] { 1, 2 })]
    [InlineData(3, new[] { 1, 2, 3 })]
    [InlineData(5, new[] { 2, 3 })]
    public void Leader_NoVoterIsFaster_Stays(int voters, int[] slow)
    {
        Start(voters);
        Slow(slow);
        _cluster.Run(30 * Second);
        Slow();
        _cluster.Run(10 * Second);

        Assert.Equal(0, Elections);
    }

    [Fact]
    public void Leader_AnotherMemberIsSlowToo_TransfersToAFastOne()
    {
        Start(5);
        Slow(1, 2);
        _cluster.Run(30 * Second);

        Assert.Equal((true, 1), (Leader > 2, Elections));
    }

    [Fact]
    public void Leader_DelayOfFewMilliseconds_Stays()
    {
        Start(3);
        _cluster.ExtraDelayMs = message => message.From.Value == 1 ? 25 : 0;
        _cluster.Run(30 * Second);

        Assert.Equal(0, Elections);
    }

    [Fact]
    public void Leader_MostMessagesLateButSomeQuick_Stays()
    {
        Start(3);
        _cluster.ExtraDelayMs = message => message.From.Value == 1 && _cluster.NowMs % (4 * Second) > 500 ? 300 : 0;
        _cluster.Run(Minute);

        Assert.Equal(0, Elections);
    }

    [Fact]
    public void Leader_DelayFollowsLeadership_BacksOff()
    {
        Start(3);
        _cluster.ExtraDelayMs = message => _cluster[(int)message.From.Value].Raft!.Role == RaftRole.Leader ? 200 : 0;
        _cluster.Run(3 * Minute);

        // Without the backoff, leadership would move every five seconds. With it, each node leads for 5, 11 and 35
        // seconds, after node 1's first term.
        Assert.InRange(Elections, 2, 10);
    }

    [Fact]
    public void Leader_SlowAgainAfterLeadingWell_TransfersAsQuicklyAsBefore()
    {
        Start(3);
        for (int round = 1; round <= 6; round++)
        {
            Slow(Leader);
            _cluster.Run(8 * Second);
            Assert.Equal(round, Elections);
            Slow();
            _cluster.Run(5 * Second);
        }
    }

    [Fact]
    public void Leader_BeforeRoundTripsAreMeasured_SendsNoProbe()
    {
        _cluster = new InMemoryCluster(3, seed: 1)
        {
            Filter = message => message is not RoundTripProbe ? true : throw new InvalidOperationException(),
        };
        TestMember leader = _cluster.WaitForLeader();
        Slow((int)leader.Id.Value);
        _cluster.Run(20 * Second);

        Assert.Same(leader, _cluster.Leader);
    }

    [Fact]
    public void Preferred_Restarted_LeadsAfterBeingHealthyForTenSeconds()
    {
        Start(3, preferred: 1);
        _cluster.Crash(_cluster[1]);
        _cluster.WaitForLeader();
        _cluster.Restart(_cluster[1]);

        RunWithWrites(12 * Second);
        Assert.NotEqual(1, Leader);
        RunWithWrites(4 * Second);
        Assert.Equal(1, Leader);
    }

    [Theory]
    [InlineData(true, new[] { 10, 20, 40 })]
    [InlineData(false, new[] { 10, 10, 10 })]
    public void Preferred_EndsWheneverItLeads_WaitsTwiceAsLongAfterEachCrash(bool crashes, int[] waitsInSeconds)
    {
        Start(3, preferred: 1);
        foreach (int seconds in waitsInSeconds)
        {
            if (!crashes)
            {
                _cluster.Transfer(_cluster[1], NodeId.None);
                _cluster.Run(Second);
            }

            _cluster.Crash(_cluster[1]);
            _cluster.WaitForLeader();
            _cluster.Restart(_cluster[1]);
            long startMs = _cluster.NowMs;
            _cluster.RunUntil(() => Leader == 1, Minute);

            Assert.InRange(_cluster.NowMs - startMs, seconds * Second, (seconds + 5) * Second);
            _cluster.Run(Second);
        }
    }

    [Fact]
    public void Preferred_AlwaysFarAway_LeadsAndStays()
    {
        Start(3, delayMs: message => message.From.Value == 3 || message.To.Value == 3 ? 100 : 0);
        Prefer(3);
        _cluster.Run(Minute);

        Assert.Equal((3, 1), (Leader, Elections));
    }

    [Fact]
    public void Preferred_AllLinksBecameSlow_StillLeads()
    {
        Start(3);
        Prefer(3);
        _cluster.Run(Second);
        Slow(1, 2, 3);
        _cluster.Run(Minute);

        Assert.Equal((3, 1), (Leader, Elections));
    }

    [Fact]
    public void Preferred_LinksBecameSlow_LeadsAgainOnlyOnceTheyRecover()
    {
        Start(3, preferred: 1);
        Slow(1);
        _cluster.Run(30 * Second);

        // The restarted process has never known better links, but the leader has.
        _cluster.Crash(_cluster[1]);
        _cluster.Restart(_cluster[1]);
        _cluster.Run(30 * Second);
        Assert.Equal((true, 1), (Leader > 1, Elections));

        Slow();
        _cluster.Run(12 * Second);
        Assert.Equal((1, 2), (Leader, Elections));
    }

    [Fact]
    public void Preferred_DelayComesAndGoes_IsNotTriedAgainAndAgain()
    {
        Start(3, preferred: 1);
        for (int round = 0; round < 10; round++)
        {
            Slow(1);
            _cluster.Run(7 * Second);
            Slow();
            _cluster.Run(14 * Second);
        }

        Assert.Equal(3, Elections);
    }

    [Theory]
    [InlineData("draining")]
    [InlineData("quarantined")]
    [InlineData("full")]
    [InlineData("disk hangs")]
    [InlineData("behind")]
    [InlineData("cut from a voter")]
    public void Preferred_NotHealthy_IsNotAskedToLead(string trouble)
    {
        Start(3);
        Prefer(3);
        TestMember preferred = _cluster[3];
        Action cause = trouble switch
        {
            "draining" => preferred.Raft!.Drain,
            "quarantined" => () => preferred.Raft!.ForbidLeading(),
            "full" => () => preferred.Raft!.Capacity = new Capacity(InLog: false, InMemory: true),
            "disk hangs" => () => _cluster.HangingDisks.Add(preferred.Id),
            "behind" => () => preferred.IsApplyPaused = true,
            _ => () => _cluster.Cut(preferred, _cluster[2]),
        };
        cause();
        TransferAttempt? before = _cluster[1].Raft!.LastTransfer;
        RunWithWrites(20 * Second);

        Assert.Same(before, _cluster[1].Raft!.LastTransfer);
    }

    [Fact]
    public void Preferred_OperatorMovedLeadership_ReturnsAfterThirtySeconds()
    {
        Start(3, preferred: 1);
        _cluster.Transfer(_cluster[1], N2);

        _cluster.Run(29 * Second);
        Assert.Equal(2, Leader);
        _cluster.Run(4 * Second);
        Assert.Equal(1, Leader);
    }

    [Fact]
    public void Transfer_KeepsFailing_IsTriedLessAndLessOften()
    {
        Start(3);
        int attempts = 0;
        _cluster.Filter = message => message is not TimeoutNow || ++attempts < 0;
        Slow(1);
        _cluster.Run(80 * Second);

        // The pauses are 4, 8, 16 and 32 seconds.
        Assert.Equal((5, 0), (attempts, Elections));
    }

    [Fact]
    public void Transfer_WithoutATarget_AvoidsSlowAndDrainingVotersAndPrefersPriority()
    {
        Start(5);
        Prefer(5);
        _cluster[3].Raft!.Drain();
        Slow(2);
        _cluster.Run(5 * Second);

        _cluster.Transfer(_cluster[1], NodeId.None);
        _cluster.Run(Second);
        Assert.Equal(5, Leader);

        _cluster[1].Raft!.Drain();
        _cluster.Run(Second);
        _cluster.Transfer(_cluster[5], NodeId.None);
        _cluster.Run(Second);
        Assert.Equal(4, Leader);
    }

    [Theory]
    [InlineData(3, new[] { 3 })]
    [InlineData(5, new[] { 3, 4 })]
    public void Minority_SlowLinksAndHangingDisks_DelaysNoWriteOrRead(int voters, int[] slow)
    {
        Start(voters);
        Slow(slow);
        _cluster.HangingDisks.UnionWith(slow.Select(id => _cluster[id].Id));

        // More writes than fit into a slow follower's window. Each wait allows for a few trips of at most 3 ms.
        for (int write = 1; write <= 1200; write++)
        {
            _cluster.Propose(_cluster[1], "w");
            _cluster.RunUntil(() => _cluster[2].Commands.Count == write, withinMs: 12);
            TestMember reader = _cluster[1 + (write % 2)];
            ReadId read = _cluster.ReadIndex(reader);
            _cluster.RunUntil(() => reader.ConfirmedReads is [.., var last] && last.Id == read, withinMs: 12);
        }
    }

    [Fact]
    public void Writes_HundredsWithinOneRoundTrip_AreSentAtOnce()
    {
        Start(3);
        long sentBefore = _cluster.EntryBytesSent;
        for (int write = 0; write < 500; write++)
        {
            _cluster.Propose(_cluster[1], "w");
            Assert.True(_cluster.EntryBytesSent > sentBefore, $"write {write} waits for an acknowledgement");
            sentBefore = _cluster.EntryBytesSent;
        }
    }

    private void Start(int voters, int preferred = 0, Func<Message, int>? delayMs = null)
    {
        _cluster = new InMemoryCluster(voters, seed: 1) { MeasuresRoundTrips = true, ExtraDelayMs = delayMs };
        _cluster.WaitForLeader();
        _cluster.Run(Second);
        _cluster.Transfer(_cluster.Leader!, N1);
        _cluster.RunUntil(() => Leader == 1, 2 * Second);
        if (preferred > 0)
        {
            Prefer(preferred);
        }

        // A sudden delay begins with a silence. After a false alarm, the followers leave that to the policy.
        foreach (TestMember follower in _cluster.Members.Skip(1))
        {
            _cluster.Run(200);
            _cluster.Cut(_cluster[1], follower);
            _cluster.Run(300);
            _cluster.Heal();
        }

        _cluster.Run(10 * Second);
        _firstTerm = _cluster.HighestTerm;
    }

    private void Prefer(int id)
    {
        MemberUpdate update = new(_cluster[id].Id, PeerAddress: null, ClientAddress: null, Instance: null)
        {
            Placement = new(LeaderPriority: 1),
        };
        Assert.Equal(MembershipStatus.Appended, _cluster.Change(_cluster.Leader!, update).Status);
    }

    private void Slow(params int[] ids) =>
        _cluster.ExtraDelayMs = message => 200 * ids.Count(id => id == message.From.Value || id == message.To.Value);

    private void RunWithWrites(int ms)
    {
        for (int passed = 0; passed < ms; passed += 100)
        {
            _ = _cluster.Leader is { } leader && _cluster.Propose(leader, "w");
            _cluster.Run(100);
        }
    }
}
