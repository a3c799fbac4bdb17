using RaftStore.Raft.Core;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;
using RaftStore.Raft.Tests.Cluster;

namespace RaftStore.Raft.Tests.Paper;

/// <summary>Thesis chapter 4 without its section 4.3, a test per statement.</summary>
public sealed class MembershipTests
{
    internal static readonly LearnerAddition Newcomer = new(
        "n4",
        "127.0.0.1:7504",
        "",
        AutoPromote: false,
        NodeId.None,
        Instance: 44
    );

    [Fact]
    public void Section4_1_Configuration_TakesEffectWhenAppended()
    {
        Driver leader = new Driver().Elected();

        MembershipResult result = leader.Change(Newcomer);

        Assert.Equal((MembershipStatus.Appended, N4), (result.Status, result.Member));
        Assert.True(leader.Raft.CommitIndex < result.Index);
        Assert.True(leader.Raft.Configuration.IsLearner(N4));
        Assert.NotEmpty(leader.SentTo<AppendEntries>(4));
    }

    [Fact]
    public void Section4_1_ConfigurationTruncated_RevertsToPreviousOne()
    {
        Configuration four = Driver.ConfigurationOf(4);
        var follower = new Driver(term: 1, id: 2);
        follower.Step(Driver.Append(1, 2, 1, EntryId.Zero, 0, ConfigurationBatch(1, 1, four)));
        follower.Sync();
        Assert.True(follower.Raft.Configuration.IsVoter(N4));

        follower.Step(Driver.Append(3, 2, 2, EntryId.Zero, 0, Driver.Batch(1, 2)));

        Assert.False(follower.Raft.Configuration.IsMember(N4));
    }

    [Fact]
    public void Section4_1_UncommittedConfiguration_SurvivesRestartAndReverts()
    {
        Configuration four = Driver.ConfigurationOf(4);
        var raft = new RaftNode(
            new RaftOptions { Id = N2, Seed = 2 },
            new RaftInitialState
            {
                Configuration = Driver.ConfigurationOf(3),
                HardState = new HardState(1, NodeId.None),
                Batches = [Driver.Batch(1, 1), ConfigurationBatch(2, 1, four)],
            }
        );
        Assert.Equal(4, raft.Configuration.Voters.Length);

        raft.Step(Driver.Append(3, 2, 2, new EntryId(1, 1), 0, Driver.Batch(2, 2)));

        Assert.Equal(3, raft.Configuration.Voters.Length);
    }

    [Fact]
    public void Section4_1_NoEntryOfTheTermCommitted_ChangeIsRefused()
    {
        Driver leader = new Driver().Elected(noOpCommitted: false);

        Assert.Equal(MembershipStatus.TermNotCommitted, leader.Change(Newcomer).Status);
        Assert.Equal(3, leader.Raft.Configuration.Members.Length);
    }

    [Fact]
    public void Section4_1_AnotherChangeUncommitted_ChangeIsRefused()
    {
        Driver leader = new Driver().Elected();
        leader.Change(Newcomer);

        Assert.Equal(
            MembershipStatus.ChangePending,
            leader.Change(new MemberUpdate(N2, null, "http://x", null)).Status
        );

        leader.Sync();
        leader.Acknowledge(2, leader.Raft.LastEntry.Index);
        Assert.Equal(MembershipStatus.Appended, leader.Change(new MemberUpdate(N2, null, "http://x", null)).Status);
    }

    [Fact]
    public void Section4_1_NotTheLeader_ChangeIsRefused() =>
        Assert.Equal(MembershipStatus.NotLeader, new Driver().Following(2, 1).Change(Newcomer).Status);

    [Fact]
    public void Section4_2_2_LeaderRemovesItself_StepsDownOnceCommitted()
    {
        Driver leader = new Driver().Elected();
        leader.KeepUp(200, 2, 3);
        MembershipResult result = leader.Change(new MemberRemoval(leader.Id, Force: false));
        Assert.Equal(MembershipStatus.Appended, result.Status);
        leader.Sync();
        leader.Acknowledge(2, result.Index);
        Assert.True(leader.Raft.Configuration.IsJoint);
        leader.Acknowledge(3, result.Index);
        Assert.False(leader.Raft.Configuration.IsJoint);
        long left = leader.Raft.ConfigurationIndex;
        leader.Sync();

        // Durable here and on one of the two remaining voters: that is not a majority of them.
        leader.Acknowledge(2, left);
        Assert.Equal(RaftRole.Leader, leader.Raft.Role);
        leader.Forget();
        leader.Acknowledge(3, left);

        Assert.Equal(RaftRole.Follower, leader.Raft.Role);
        Assert.Equal(left, leader.Raft.CommitIndex);
        Assert.Single(leader.Sent.OfType<TimeoutNow>());
        Assert.True(leader.Raft.AppliedConfiguration.WasRemoved(leader.Id));
    }

    // It may have the only log that can win. See the scenario membership-last-log.txt.
    [Fact]
    public void Section4_2_2_RemovalNotCommitted_ServerStillCampaigns()
    {
        Configuration two = Driver.ConfigurationOf(2);
        Configuration joint = two.Enter([N2]);
        RaftNode Restarted(long commitIndex)
        {
            EntryBatch[] batches = [ConfigurationBatch(1, 1, joint), ConfigurationBatch(2, 1, joint.Leave())];
            var initial = new RaftInitialState
            {
                Configuration = two,
                HardState = new HardState(1, NodeId.None),
                Batches = batches,
                CommitIndex = commitIndex,
            };
            var raft = new RaftNode(new RaftOptions { Id = N1, Seed = 1 }, initial);
            raft.Tick(5000);
            return raft;
        }

        Assert.Equal(
            N2,
            Assert.IsType<PreVoteRequest>(Assert.Single(Restarted(commitIndex: 1).TakeReady().Messages)).To
        );
        Assert.Equal(RaftRole.Follower, Restarted(commitIndex: 2).Role);
    }

    [Fact]
    public void Section4_2_3_RemovedServer_IsToldAndThenDropped()
    {
        Driver leader = new Driver(5).Elected();
        leader.KeepUp(200, 2, 3, 4, 5);
        leader.Change(new MemberRemoval(N5, Force: false));
        leader.KeepUp(100, 2, 3, 4);
        Assert.False(leader.Raft.Configuration.IsMember(N5));
        long left = leader.Raft.ConfigurationIndex;
        leader.Acknowledge(5, left);

        leader.Forget();
        leader.KeepUp(150, 2, 3, 4);
        Assert.Contains(leader.SentTo<Heartbeat>(5), heartbeat => heartbeat.LeaderCommit >= left);

        leader.Step(new HeartbeatResponse(N5, leader.Id, leader.Raft.Term, 0, leader.NowMs, left));
        leader.KeepUp(100, 2, 3, 4);
        leader.Forget();
        leader.KeepUp(300, 2, 3, 4);
        Assert.Empty(leader.SentTo<Message>(5));
    }

    [Fact]
    public void Section4_2_3_RemovedServerSilent_DroppedAfterTwoElectionTimeouts()
    {
        Driver leader = new Driver(5).Elected();
        leader.KeepUp(200, 2, 3, 4, 5);
        leader.Change(new MemberRemoval(N5, Force: false));

        leader.KeepUp(4500, 2, 3, 4);
        leader.Forget();
        leader.KeepUp(300, 2, 3, 4);

        Assert.Empty(leader.SentTo<Message>(5));
    }

    [Fact]
    public void Section4_2_3_RemovedServerCampaigns_Ignored()
    {
        Driver follower = new Driver(
            id: 2,
            configuration: new Configuration([.. Driver.ConfigurationOf(3).Voters], [], [], Driver.IdOf(6))
        ).Following(1, 1);
        for (int i = 0; i < 99; i++)
        {
            follower.Elapse(10);
        }

        follower.Elapse(5000 - 990);
        follower.Forget();
        long term = follower.Raft.Term;
        follower.Step(new VoteRequest(N5, follower.Id, term + 9, new EntryId(100, term + 8)));
        follower.Step(new PreVoteRequest(N5, follower.Id, term + 9, new EntryId(100, term + 8)));

        Assert.Equal(term, follower.Raft.Term);
        Assert.Empty(follower.Sent);
    }

    [Fact]
    public void Section4_1_LeaderNotMemberHere_HeardAfterLongWithoutLeader()
    {
        Driver follower = new Driver(id: 2).Following(1, 1);
        AppendEntries append = Driver.Append(7, 2, 3, EntryId.Zero, 0, Driver.Batch(1, 3));

        follower.Elapse(4000);
        follower.Step(append);
        Assert.Equal((1L, EntryId.Zero), (follower.Raft.Term, follower.Raft.LastEntry));
        follower.Elapse(1);
        follower.Step(append);
        follower.Sync();

        Assert.Equal(Driver.IdOf(7), follower.Raft.Leader);
        Assert.Equal(1, follower.Only<AppendEntriesResponse>().MatchIndex);

        // From now on it is heard like a member, in later terms too.
        follower.Step(Driver.Append(7, 2, 4, new EntryId(1, 3), 0));
        Assert.Equal(4, follower.Raft.Term);
    }

    // It may have joined through entries that this node lacks, and have the only log that can win.
    [Fact]
    public void Section4_1_CandidateNotMemberHere_GetsVoteAfterLongWithoutLeader()
    {
        var follower = new Driver(id: 2);
        var request = new VoteRequest(N4, follower.Id, 1, new EntryId(5, 1));

        follower.Step(request);
        Assert.Empty(follower.Writes);
        follower.Elapse(4001);
        follower.Step(request);
        follower.Sync();

        Assert.True(follower.Only<VoteResponse>().VoteGranted);
    }

    [Fact]
    public void Replacement_OneJointChange_SwapsMembers()
    {
        Driver leader = new Driver().Elected();
        leader.KeepUp(200, 2);

        // Member 3 is dead; its replacement has its name and address.
        MembershipResult added = leader.Change(
            new LearnerAddition("n3", "127.0.0.1:7503", "", AutoPromote: true, N3, Instance: 7)
        );
        Assert.Equal((MembershipStatus.Appended, N4), (added.Status, added.Member));
        leader.KeepUp(1500, 2, 4);

        Assert.Equal([1, 2, 4], leader.Raft.Configuration.VoterIds.Select(id => (int)id.Value));
        Assert.False(leader.Raft.Configuration.IsJoint);
        Assert.True(leader.Raft.Configuration.WasRemoved(N3));
    }

    [Fact]
    public void Removal_TooFewWouldRemain_RefusedUnlessForced()
    {
        Driver leader = new Driver().Elected();
        leader.KeepUp(1200, 2);

        Assert.Equal(MembershipStatus.WouldLoseQuorum, leader.Change(new MemberRemoval(N2, Force: false)).Status);
        Assert.Equal(MembershipStatus.Appended, leader.Change(new MemberRemoval(N3, Force: false)).Status);
    }

    [Fact]
    public void Removal_RemainingVoterHasJustDisconnected_RefusedUntilItIsBack()
    {
        Driver leader = new Driver().Elected();
        leader.KeepUp(200, 2, 3);
        leader.Raft.PeerDisconnected(N3);

        Assert.Equal(MembershipStatus.WouldLoseQuorum, leader.Change(new MemberRemoval(N2, Force: false)).Status);
        leader.KeepUp(200, 2, 3);
        Assert.Equal(MembershipStatus.Appended, leader.Change(new MemberRemoval(N2, Force: false)).Status);
    }

    [Fact]
    public void Removal_RemainingVotersDiskIsFull_IsRefused()
    {
        Driver leader = new Driver().Elected();
        leader.KeepUp(200, 2, 3);
        leader.Raft.Capacity = new Capacity(InLog: false, InMemory: true);

        Assert.Equal(MembershipStatus.WouldLoseQuorum, leader.Change(new MemberRemoval(N2, Force: false)).Status);
    }

    [Fact]
    public void Promotion_LearnersDiskIsFull_IsRefused()
    {
        Driver leader = WithLearner();
        leader.KeepUp(1500, 2, 3, 4);
        leader.Step(
            new HeartbeatResponse(N4, leader.Id, leader.Raft.Term, 1, leader.NowMs, 0)
            {
                Capacity = new Capacity(InLog: false, InMemory: true),
            }
        );

        Assert.Equal(MembershipStatus.TooSmall, leader.Change(new LearnerPromotion(N4)).Status);
    }

    [Fact]
    public void Removal_OneOfTwo_RefusedUnlessForced()
    {
        Driver leader = new Driver(2).Elected();
        leader.KeepUp(200, 2);

        Assert.Equal(MembershipStatus.WouldLoseQuorum, leader.Change(new MemberRemoval(N2, Force: false)).Status);
        Assert.Equal(MembershipStatus.Appended, leader.Change(new MemberRemoval(N2, Force: true)).Status);
    }

    [Fact]
    public void Removal_LastVoter_RefusedEvenIfForced()
    {
        var leader = new Driver(1);
        leader.ElapseUntil(RaftRole.Candidate);
        leader.Sync();
        leader.Sync();

        Assert.Equal(MembershipStatus.NoVoterLeft, leader.Change(new MemberRemoval(leader.Id, Force: true)).Status);
    }

    [Fact]
    public void Ids_OfRemovedMembers_AreNeverReused()
    {
        Driver leader = WithLearner();
        leader.KeepUp(200, 2, 3);
        leader.Change(new MemberRemoval(N4, Force: false));
        leader.KeepUp(100, 2, 3);

        Assert.Equal(N5, leader.Change(Newcomer).Member);
    }

    [Fact]
    public void Addition_NameOrAddressOfAMember_Refused()
    {
        Driver leader = new Driver().Elected();

        Assert.Equal(MembershipStatus.NameOrAddressTaken, leader.Change(Newcomer with { Name = "n2" }).Status);
        Assert.Equal(
            MembershipStatus.NameOrAddressTaken,
            leader.Change(Newcomer with { PeerAddress = "127.0.0.1:7502" }).Status
        );
        Assert.Equal(MembershipStatus.NoSuchMember, leader.Change(Newcomer with { Replaces = Driver.IdOf(9) }).Status);
    }

    [Fact]
    public void Claim_ByASecondDirectory_Refused()
    {
        Driver leader = WithLearner();

        Assert.Equal(
            MembershipStatus.ClaimedByAnother,
            leader.Change(new MemberUpdate(N4, null, null, Instance: 45)).Status
        );
        Assert.Equal(MembershipStatus.Unchanged, leader.Change(new MemberUpdate(N4, null, null, Instance: 44)).Status);
        Assert.Equal(MembershipStatus.Appended, leader.Change(new MemberUpdate(N3, null, null, Instance: 33)).Status);
    }

    // A snapshot contains the applied configuration, here the one from the previous snapshot.
    [Fact]
    public void Snapshot_Installed_NextSnapshotHasItsConfiguration()
    {
        Configuration configuration = WithLearner().Raft.Configuration,
            handedOn = configuration;
        foreach (uint id in (uint[])[2, 3])
        {
            var node = new Driver(id: id);
            Assert.True(node.Raft.InstallSnapshot(new SnapshotMetadata(new EntryId(10, 2), 0, handedOn, 100)));
            node.Take();
            node.Sync();
            handedOn = node.Raft.AppliedConfiguration;
            Assert.Equal(ConfigurationCodec.Encode(configuration), ConfigurationCodec.Encode(handedOn));
        }
    }

    [Fact]
    public void Snapshot_OfAppliedState_HasConfigurationOfThatEntry()
    {
        Driver leader = new Driver().Elected();

        leader.Change(Newcomer);

        Assert.True(leader.Raft.Configuration.IsMember(N4));
        Assert.False(leader.Raft.AppliedConfiguration.IsMember(N4));
    }

    internal static Driver WithLearner(bool autoPromote = false)
    {
        Driver leader = new Driver().Elected();
        leader.Change(Newcomer with { AutoPromote = autoPromote });
        leader.Sync();
        leader.Acknowledge(2, leader.Raft.LastEntry.Index);
        leader.Forget();
        return leader;
    }

    internal static EntryBatch ConfigurationBatch(long index, long term, Configuration configuration) =>
        EntryBatch.Seal(
            new EntryId(index, term),
            0,
            EntryKind.Configuration,
            [ConfigurationCodec.Encode(configuration)]
        );
}
