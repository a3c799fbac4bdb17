using RaftStore.Raft.Membership;
using RaftStore.Raft.Tests.Cluster;

namespace RaftStore.Raft.Tests.Roles;

/// <summary>
/// Spares take the places of dead and stopping voters. Without them, replacing machines one by one ends the quorum
/// (hashicorp/consul issues 3472 and 3611).
/// </summary>
public sealed class SpareTests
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
            (Members.Voters.Length, Members.VoterIds.Count(voter => _cluster[(int)voter.Value].IsUp))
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

    // Defect: a spare that had filled a vacancy kept its vote, and the cluster no longer survived the loss of its zone.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Spare_InAnotherVotersZone_VotesUntilOneInTheRightZoneIsReady(bool isRemoved)
    {
        StartInThreeZones();
        TestMember dead = Follower();
        NodeId misplaced = Add(Spare("misplaced") with { Placement = new Placement($"z{Leader.Id}") });
        _cluster.Crash(dead);
        if (isRemoved)
        {
            Change(new MemberRemoval(dead.Id, Force: false));
        }

        _cluster.Run(GraceMs + SlackMs);
        Assert.True(Members.IsVoter(misplaced));

        Add(Spare("s") with { Placement = new Placement($"z{dead.Id}") });
        Assert.Equal(["z1", "z2", "z3"], Members.Voters.Select(voter => voter.Zone).Order());
        Assert.True(Members.Find(misplaced)!.IsSpare);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void Voter_Stops_LosesItsVoteWithoutTheGracePeriod(bool isLeader, bool comesLater)
    {
        Start(3);
        NodeId spare = comesLater ? NodeId.None : Add(Spare("s"));
        TestMember stopping = isLeader ? Leader : Follower();

        Stop(stopping);

        AssertReplaced(stopping, comesLater ? Add(Spare("s")) : spare, voters: 3);
    }

    [Fact]
    public void SoleVoter_Stops_HandsOverToo()
    {
        Start(1);
        NodeId spare = Add(Spare("s"));
        TestMember stopping = Leader;

        Stop(stopping);

        AssertReplaced(stopping, spare, voters: 1);
    }

    [Fact]
    public void Voter_KeepsRestarting_GetsItsVoteBackOnlyOnceItIsSteady()
    {
        StartInThreeZones();
        Add(Spare("s") with { Placement = new Placement($"z{Leader.Id}") });
        TestMember flapping = Follower();
        for (int restart = 0; restart < 5; restart++)
        {
            Stop(flapping);
            Return(flapping);
            _cluster.Run(GraceMs - SlackMs);
            Assert.True(Members.IsLearner(flapping.Id));
        }

        _cluster.Run(SlackMs + Second);
        Assert.True(Members.IsVoter(flapping.Id));
    }

    // Defect: the new leader had never heard from the node, and took it for a new one.
    [Fact]
    public void Spare_IsDownWhileTheLeaderChanges_MustStillBecomeSteady()
    {
        StartInThreeZones();
        TestMember flapping = Follower();
        Add(Spare("s") with { Placement = new Placement($"z{Leader.Id}") });
        Stop(flapping);
        Return(flapping);
        _cluster.Crash(flapping);
        Assert.Equal(TransferStatus.Started, _cluster.Transfer(Leader, Follower().Id));
        _cluster.Run(SlackMs);

        _cluster.Restart(flapping);

        _cluster.Run(GraceMs - Second);
        Assert.True(Members.IsLearner(flapping.Id));
    }

    [Fact]
    public void Spare_WithAStoppedVotersName_ReplacesItWithoutTheGracePeriod()
    {
        Start(3);
        TestMember stopping = Follower();
        Stop(stopping);
        _cluster.Run(2 * Second);

        AssertReplaced(stopping, Add(Spare(Members.Find(stopping.Id)!.Name)), voters: 3);
    }

    [Fact]
    public void Quarantined_NeitherKeepsNorGetsAVote()
    {
        Start(3);
        NodeId unfit = Add(Spare("unfit"));
        _cluster[(int)unfit.Value].Raft!.ForbidLeading();
        TestMember quarantined = Follower();
        _cluster.Run(Second);
        quarantined.Raft!.ForbidLeading();
        _cluster.Run(Second);
        Assert.True(Members.IsVoter(quarantined.Id));

        AssertReplaced(quarantined, Add(Spare("s")), voters: 3);
    }

    // An empty directory under that name would otherwise get the id of a member whose votes it does not know.
    [Fact]
    public void InitialMember_BecomesASpare_CannotBeClaimed()
    {
        Start(3);
        Add(Spare("s"));
        TestMember stopping = Follower();
        Stop(stopping);

        MemberUpdate claim = new(stopping.Id, null, null, Instance: 7);

        Assert.Equal(MembershipStatus.ClaimedByAnother, _cluster.Change(Leader, claim).Status);
    }

    [Fact]
    public void Evicted_ListsThoseThatStayedDeadButNotAnOperatorsRemovals()
    {
        Start(3);
        NodeId removed = Add(Spare("removed"));
        Change(new MemberRemoval(removed, Force: false));
        Add(Spare("s"));
        TestMember stopping = Follower();
        Stop(stopping);

        _cluster.Run(GraceMs + SlackMs);
        Add(Spare("next"));

        Assert.Equal<NodeId>([stopping.Id], Members.Evicted);
    }

    /// <summary>
    /// Three voters in three zones, and a spare in the first. An event stops, kills or restarts one of them, unless
    /// that would end the quorum. A kill's grace period may end before the next event, or not.
    /// </summary>
    [Theory]
    [InlineData(Second)]
    [InlineData(GraceMs + Second)]
    public void Events_EverySequenceOfThree_SettlesInABestLayout(int pauseMs)
    {
        const int Events = 8;
        for (int sequence = 0; sequence < Events * Events * Events; sequence++)
        {
            StartInThreeZones();
            Add(Spare("s") with { Placement = new Placement("z1") });
            int[] events = [sequence % Events, sequence / Events % Events, sequence / Events / Events];
            if (!events.All(one => TryCause(_cluster[1 + (one / 2)], isKill: one % 2 == 0, pauseMs)))
            {
                continue;
            }

            // A new voter must see a silence for itself, which may take a second grace period.
            _cluster.Run((2 * GraceMs) + SlackMs);
            Member[] running = [.. Members.Members.Where(member => _cluster[(int)member.Id.Value].IsUp)];
            Member[] voting = [.. running.Where(member => Members.IsVoter(member.Id))];
            Assert.Equal((3, 3), Sizes());
            Assert.True(
                voting.Length == Math.Min(3, running.Length)
                    && voting.DistinctBy(one => one.Zone).Count() == running.DistinctBy(one => one.Zone).Count(),
                $"after the events {string.Join(' ', events)}, the voters are {string.Join(' ', Members.VoterIds)}"
            );
        }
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

        // Defect: it was removed as if by an operator, and could not come back at another address.
        _cluster.Run(GraceMs + SlackMs);
        Assert.Equal<NodeId>([gone.Id], Members.Evicted);
    }

    [Fact]
    public void Vacancies_InThreeZones_AreFilledFirstAndEvenedOutLater()
    {
        StartInThreeZones();
        Add(Spare("first") with { Placement = new Placement("z1") });
        Add(Spare("second") with { Placement = new Placement("z1") });

        Change(new WantedVotersChange(5));
        Assert.Equal((5, 5), Sizes());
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
        Assert.True(Members.Find(late)!.IsSpare);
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

    // As a node does on SIGTERM.
    private void Stop(TestMember member)
    {
        member.Raft!.Drain();
        Change(new MemberUpdate(member.Id, null, null, null) { IsStopped = true });
        _cluster.Run(Second);
        _cluster.Crash(member);
    }

    private void Return(TestMember member)
    {
        _cluster.Restart(member);
        if (Members.Find(member.Id) is { IsStopped: true })
        {
            Change(new MemberUpdate(member.Id, null, null, null) { IsStopped = false });
        }
    }

    /// <returns>False if the event is impossible, or repeats another.</returns>
    private bool TryCause(TestMember member, bool isKill, int pauseMs)
    {
        int runningVoters = Members.VoterIds.Count(voter => _cluster[(int)voter.Value].IsUp);
        bool isImpossible = member.IsUp ? Members.IsVoter(member.Id) && runningVoters < 3 : isKill;
        if (isImpossible || !Members.IsMember(member.Id))
        {
            return false;
        }

        if (!member.IsUp)
        {
            Return(member);
        }
        else if (isKill)
        {
            _cluster.Crash(member);
        }
        else
        {
            Stop(member);
        }

        _cluster.Run(pauseMs);
        return true;
    }

    private (int Voters, int Wanted) Sizes() => (Members.Voters.Length, Members.WantedVoters);

    private void AssertReplaced(TestMember dead, NodeId spare, int voters)
    {
        _cluster.Run(Second);
        Assert.Equal((false, true), (Members.IsVoter(dead.Id), Members.IsVoter(spare)));
        Assert.Equal((voters, voters), Sizes());
    }
}
