using RaftStore.Raft.Membership;
using RaftStore.Raft.Tests.Cluster;

namespace RaftStore.Raft.Tests.Roles;

/// <summary>
/// Spares take the places of dead voters. Without them, replacing machines one by one ends the quorum (hashicorp/consul
/// issue 3472).
/// </summary>
public sealed class SparePolicyTests
{
    private const int Second = 1000;
    private const int GraceMs = 10 * Second;

    /// <summary>Enough for an election, a catch-up and a joint change.</summary>
    private const int SlackMs = 4 * Second;

    private InMemoryCluster _cluster = null!;

    private TestMember Leader => _cluster.WaitForLeader();

    private Configuration Members => Leader.Raft!.AppliedConfiguration;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Spare_VoterDies_TakesItsPlaceAfterTheGracePeriod(bool isLeader)
    {
        Start(3);
        NodeId spare = Add(Spare("s"));
        TestMember dead = isLeader ? Leader : Follower();
        Assert.Equal(SpareWait.Vacancy, WaitOf(spare));

        _cluster.Crash(dead);

        _cluster.Run(GraceMs - Second);
        Assert.True(Members.IsVoter(dead.Id));
        _cluster.Run(SlackMs);
        AssertReplaced(dead, spare, voters: 3);
    }

    [Fact]
    public void Spare_ArrivesAfterTheGracePeriod_IsPromotedAtOnce()
    {
        Start(3);
        TestMember dead = Follower();
        _cluster.Crash(dead);
        _cluster.Run(2 * GraceMs);
        Assert.True(Members.IsVoter(dead.Id));

        AssertReplaced(dead, Add(Spare("s")), voters: 3);
    }

    [Fact]
    public void GracePeriod_LeaderChanges_DoesNotBeginAgain()
    {
        Start(3);
        NodeId spare = Add(Spare("s"));
        TestMember dead = Follower();
        _cluster.Crash(dead);
        _cluster.Run(GraceMs - Second);

        Assert.Equal(TransferStatus.Started, _cluster.Transfer(Leader, Follower().Id));

        _cluster.Run(SlackMs);
        AssertReplaced(dead, spare, voters: 3);
    }

    [Fact]
    public void Replacement_LeaderDiesInTheJointConfiguration_IsFinishedByTheNext()
    {
        Start(5);
        NodeId spare = Add(Spare("s"));
        TestMember leader = Leader;
        TestMember dead = Follower();
        _cluster.Crash(dead);
        TestMember witness = Follower();
        _cluster.RunUntil(() => witness.Raft!.Configuration.IsJoint, GraceMs + SlackMs);

        _cluster.Crash(leader);

        _cluster.Run(SlackMs);
        AssertReplaced(dead, spare, voters: 5);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Spares_TwoOfFiveDie_ReplaceOneEach(int spares)
    {
        Start(5);
        NodeId[] added = [.. Enumerable.Range(1, spares).Select(number => Add(Spare($"s{number}")))];
        _cluster.Crash(Follower());
        _cluster.Crash(Follower());

        _cluster.Run(GraceMs + SlackMs);

        Assert.All(added, spare => Assert.True(Members.IsVoter(spare)));
        Assert.Equal(
            (5, 3 + spares),
            (Members.Members.Length, Members.VoterIds.Count(voter => _cluster[(int)voter.Value].IsUp))
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Member_CutOffFromTheLeaderAlone_Stays(bool isSpare)
    {
        Start(3);
        NodeId spare = Add(Spare("s"));
        TestMember cutOff = isSpare ? _cluster[(int)spare.Value] : Follower();
        long index = Leader.Raft!.ConfigurationIndex;

        _cluster.Cut(Leader, cutOff);
        _cluster.Cut(cutOff, Leader);

        _cluster.Run(3 * GraceMs);
        Assert.Equal(index, Leader.Raft!.ConfigurationIndex);
    }

    [Fact]
    public void Voter_ReturnsLastFromAPartitionOfAll_Stays()
    {
        Start(3);
        NodeId spare = Add(Spare("s"));
        Array.ForEach([.. _cluster.Members], _cluster.Disconnect);
        _cluster.Run(2 * GraceMs);

        _cluster.Heal();
        _cluster.Disconnect(_cluster[3]);

        _cluster.Run(GraceMs - SlackMs);
        Assert.True(Members.IsLearner(spare));
    }

    [Fact]
    public void Spare_Dies_IsRemovedButALearnerAddedByHandStays()
    {
        Start(3);
        NodeId spare = Add(Spare("s"));
        NodeId learner = Add(Spare("l") with { AutoPromote = false });
        _cluster.Crash(_cluster[(int)spare.Value]);
        _cluster.Crash(_cluster[(int)learner.Value]);

        _cluster.Run(GraceMs + SlackMs);

        Assert.Equal(learner, Assert.Single(Members.Learners).Id);
    }

    [Fact]
    public void DeadVoter_NoLearnerMayVote_Stays()
    {
        Start(3);
        Add(Spare("learner") with { AutoPromote = false });
        Add(Spare("replica") with { IsReadReplica = true });
        Leader.Raft!.CanHoldStore = _ => false;
        Add(Spare("small"));

        _cluster.Crash(Follower());

        _cluster.Run(GraceMs + SlackMs);
        Assert.Equal<NodeId>([N1, N2, N3], Members.VoterIds);
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public void Spare_WithAVotersNameOrAddress_JoinsOnceThatVoterIsDead(bool hasName, bool hasAddress)
    {
        Start(3);
        TestMember dead = Follower();
        Member old = Members.Find(dead.Id)!;
        LearnerAddition successor = Spare(hasName ? old.Name : "s") with
        {
            PeerAddress = hasAddress ? old.PeerAddress : "s:1",
        };
        _cluster.Crash(dead);
        _cluster.Run(GraceMs / 2);
        Assert.Equal(MembershipStatus.NameOrAddressTaken, _cluster.Change(Leader, successor).Status);

        _cluster.Run(GraceMs);

        Assert.Equal(
            MembershipStatus.NameOrAddressTaken,
            _cluster.Change(Leader, successor with { IsSpare = false }).Status
        );
        AssertReplaced(dead, Add(successor), voters: 3);
    }

    [Fact]
    public void Spare_InAnotherVotersZone_LeavesThePlaceToOneInTheRightZone()
    {
        StartInThreeZones();
        TestMember dead = Follower();
        NodeId misplaced = Add(Spare("misplaced") with { Placement = new Placement($"z{Leader.Id}") });
        _cluster.Crash(dead);
        _cluster.Run(GraceMs + SlackMs);
        Assert.Equal(SpareWait.Zone, WaitOf(misplaced));

        AssertReplaced(dead, Add(Spare("s") with { Placement = new Placement($"z{dead.Id}") }), voters: 3);
        Assert.Equal(SpareWait.Vacancy, WaitOf(misplaced));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Spare_WithTheAddressOfOneOfTwoDeadVoters_ReplacesThatOne(bool isSecond)
    {
        Start(5);
        TestMember first = Follower();
        _cluster.Crash(first);
        TestMember second = Follower();
        _cluster.Crash(second);
        _cluster.Run(GraceMs + SlackMs);
        TestMember gone = isSecond ? second : first;

        NodeId spare = Add(Spare("s") with { PeerAddress = Members.Find(gone.Id)!.PeerAddress });

        AssertReplaced(gone, spare, voters: 5);
    }

    [Fact]
    public void Vacancies_InThreeZones_GiveNoZoneAMajority()
    {
        StartInThreeZones();
        Add(Spare("first") with { Placement = new Placement("z1") });
        NodeId crowding = Add(Spare("second") with { Placement = new Placement("z1") });

        Change(new WantedVotersChange(5));
        Assert.Equal(SpareWait.Zone, WaitOf(crowding));
        Add(Spare("third") with { Placement = new Placement("z2") });

        Assert.Equal(["z1", "z1", "z2", "z2", "z3"], Members.Voters.Select(voter => voter.Zone).Order());
    }

    [Fact]
    public void AnnouncedReplacement_SpareWasQuicker_BecomesASpare()
    {
        Start(3);
        NodeId spare = Add(Spare("s"));
        TestMember dead = Follower();
        _cluster.Crash(dead);
        _cluster.Filter = message => message.To != N5;
        NodeId late = Add(Spare($"n{dead.Id}") with { IsSpare = false, Replaces = dead.Id });
        _cluster.Run(GraceMs + Second);

        _cluster.Filter = null;

        _cluster.Run(SlackMs);
        AssertReplaced(dead, spare, voters: 3);
        Assert.Equal(SpareWait.Vacancy, WaitOf(late));
    }

    [Fact]
    public void WantedVoters_ChangedByHand_FollowTheOperator()
    {
        Start(3);
        NodeId joined = Add(Spare("joined") with { IsSpare = false });
        NodeId promoted = Add(Spare("promoted"));
        Assert.Equal((4, 4), Sizes());
        Change(new LearnerPromotion(promoted));
        Assert.Equal((5, 5), Sizes());

        // One removal leaves a vacancy, and the second shrinks the cluster.
        Change(new MemberRemoval(joined, Force: false));
        Assert.Equal((4, 5), Sizes());
        Change(new MemberRemoval(promoted, Force: false));
        Assert.Equal((3, 3), Sizes());
        Change(new MemberRemoval(Follower().Id, Force: false));
        Add(Spare("s"));
        Assert.Equal((3, 3), Sizes());
    }

    [Fact]
    public void WantedVoters_Set_PromotesSparesButRemovesNobody()
    {
        Start(3);
        Array.ForEach(["a", "b", "c"], name => Add(Spare(name) with { ExpectedVoters = 7 }));
        Assert.Equal((3, 3), Sizes());

        Change(new WantedVotersChange(5));
        Assert.Equal((5, 5), Sizes());
        Change(new WantedVotersChange(3));
        Assert.Equal((5, 3), Sizes());
    }

    [Fact]
    public void WantedVoters_OfARestoredCluster_AreThoseThatItsSparesExpect()
    {
        Start(1);

        Array.ForEach(["a", "b", "c"], name => Add(Spare(name) with { ExpectedVoters = 3 }));

        Assert.Equal((3, 3), Sizes());
    }

    private static LearnerAddition Spare(string name) =>
        new(name, $"{name}:1", "", AutoPromote: true, NodeId.None, Instance: 0) { IsSpare = true };

    private void Start(int voters)
    {
        RaftOptions options = new()
        {
            Id = N1,
            Seed = 1,
            DeadMemberTimeoutMs = GraceMs,
        };
        _cluster = new InMemoryCluster(voters, seed: 1, options)
        {
            MeasuresRoundTrips = true,
            AllowsDroppedMessages = true,
        };
        _cluster.WaitForLeader();
    }

    private void StartInThreeZones()
    {
        Start(3);
        foreach (NodeId voter in Members.VoterIds)
        {
            Change(new MemberUpdate(voter, null, null, null) { Placement = new Placement($"z{voter}") });
        }
    }

    private TestMember Follower() =>
        _cluster.Members.First(member => member.IsUp && member != Leader && Members.IsVoter(member.Id));

    private NodeId Add(LearnerAddition addition) => Change(addition);

    private NodeId Change(MembershipChange change)
    {
        MembershipResult result = _cluster.Change(Leader, change);
        Assert.Equal(MembershipStatus.Appended, result.Status);
        _cluster.Run(Second);
        return result.Member;
    }

    private SpareWait WaitOf(NodeId spare) => Leader.Raft!.Progress.Single(member => member.Id == spare).SpareWait;

    private (int Voters, int Wanted) Sizes() => (Members.Voters.Length, Members.WantedVoters);

    private void AssertReplaced(TestMember dead, NodeId spare, int voters)
    {
        _cluster.Run(Second);
        Assert.Equal((true, true), (Members.WasRemoved(dead.Id), Members.IsVoter(spare)));
        Assert.Equal((voters, voters), Sizes());
    }
}
