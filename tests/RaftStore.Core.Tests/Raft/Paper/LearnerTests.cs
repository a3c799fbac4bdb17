using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;

namespace RaftStore.Raft.Tests.Paper;

/// <summary>Thesis §4.2.1, a test per statement, plus learner behaviour that the thesis leaves out.</summary>
public sealed class LearnerTests
{
    [Fact]
    public void Section4_2_1_Learner_ReceivesLogWithoutVoting()
    {
        Driver leader = MembershipTests.WithLearner();
        leader.Propose("x");
        leader.Sync();

        leader.Acknowledge(4, leader.Raft.LastEntry.Index);
        Assert.True(leader.Raft.CommitIndex < leader.Raft.LastEntry.Index);

        leader.Acknowledge(2, leader.Raft.LastEntry.Index);
        Assert.Equal(leader.Raft.LastEntry.Index, leader.Raft.CommitIndex);
    }

    // It may have the only log that can win, and an older one may need its vote. See the scenario
    // membership-half-promoted.txt.
    [Fact]
    public void Section4_2_1_Learner_LongWithoutLeader_Campaigns()
    {
        var learner = new Driver(id: 4);
        learner.Step(
            Driver.Append(
                1,
                4,
                1,
                EntryId.Zero,
                0,
                MembershipTests.ConfigurationBatch(1, 1, MembershipTests.WithLearner().Raft.Configuration)
            )
        );
        learner.Sync();
        learner.Forget();

        for (int i = 0; i < 400; i++)
        {
            learner.Elapse(10);
        }

        Assert.Empty(learner.Sent);
        learner.ElapseUntil(() => learner.Raft.Role == RaftRole.PreCandidate, withinMs: 2100);

        Assert.Equal([1, 2, 3], learner.Sent.OfType<PreVoteRequest>().Select(request => (int)request.To.Value));
        Assert.Equal(1, learner.Raft.Term);
    }

    [Fact]
    public void Section4_2_1_LearnerLeads_TransfersLeadershipAfterFirstCommit()
    {
        var learner = new Driver(id: 4, size: 3);
        learner.Step(
            Driver.Append(
                1,
                4,
                1,
                EntryId.Zero,
                0,
                MembershipTests.ConfigurationBatch(1, 1, MembershipTests.WithLearner().Raft.Configuration)
            )
        );
        learner.Sync();
        learner.Elapse(4001);
        learner.ElapseUntil(RaftRole.PreCandidate);
        void Vote(uint voter) =>
            learner.Step(
                learner.Raft.Role == RaftRole.PreCandidate
                    ? new PreVoteResponse(Driver.IdOf(voter), learner.Id, 2, true)
                    : new VoteResponse(Driver.IdOf(voter), learner.Id, 2, true)
            );

        Vote(1);
        Assert.Equal(RaftRole.PreCandidate, learner.Raft.Role);
        Vote(2);
        learner.Sync();
        Vote(1);
        Assert.Equal(RaftRole.Candidate, learner.Raft.Role);
        Vote(2);
        Assert.Equal(RaftRole.Leader, learner.Raft.Role);
        learner.Sync();
        learner.Acknowledge(1, 2);
        Assert.Equal((RaftRole.Leader, 0L), (learner.Raft.Role, learner.Raft.CommitIndex));
        learner.Acknowledge(2, 2);

        Assert.Equal((RaftRole.Follower, 2L), (learner.Raft.Role, learner.Raft.CommitIndex));
        Assert.Equal(N1, learner.Only<TimeoutNow>().To);
    }

    // No log has the members it was told when it joined, so there is nothing that others might lack.
    [Fact]
    public void Section4_2_1_LearnerWithoutOwnConfiguration_NeverCampaigns()
    {
        var learner = new Driver(id: 4, configuration: MembershipTests.WithLearner().Raft.Configuration);

        for (int i = 0; i < 1000; i++)
        {
            learner.Elapse(10);
        }

        learner.AssertRole(RaftRole.Follower, term: 0);
        Assert.Empty(learner.Sent);
    }

    [Fact]
    public void Section4_2_1_OnlyLearnersInContact_LeaderStepsDown()
    {
        Driver leader = MembershipTests.WithLearner();

        leader.KeepUp(1500, 4);

        Assert.Equal(RaftRole.Follower, leader.Raft.Role);
    }

    [Fact]
    public void Section4_2_1_LearnerNeverHeard_CannotBePromoted()
    {
        Driver leader = MembershipTests.WithLearner();

        leader.KeepUp(500, 2, 3);

        Assert.Equal(MembershipStatus.NotCaughtUp, leader.Change(new LearnerPromotion(N4)).Status);
    }

    [Fact]
    public void Section4_2_1_Learner_PromotedOnlyOnceCaughtUp()
    {
        Driver leader = MembershipTests.WithLearner(autoPromote: true);
        for (int i = 0; i < 30; i++)
        {
            leader.Propose("x");
            leader.KeepUp(50, 2, 3);
            leader.Step(new HeartbeatResponse(N4, leader.Id, leader.Raft.Term, 0, leader.NowMs, 0));
        }

        Assert.True(leader.Raft.Configuration.IsLearner(N4));
        Assert.False(leader.ProgressOf(4).IsCaughtUp);

        leader.KeepUp(1000, 2, 3, 4);

        Assert.True(leader.Raft.Configuration.KeepsVote(N4));
        Assert.False(leader.Raft.Configuration.IsJoint);
    }

    [Fact]
    public void Section4_2_1_LearnerFellSilent_CannotBePromoted()
    {
        Driver leader = MembershipTests.WithLearner();
        leader.KeepUp(500, 2, 3, 4);
        Assert.True(leader.ProgressOf(4).IsCaughtUp);

        leader.KeepUp(1000, 2, 3);

        Assert.Equal(MembershipStatus.NotCaughtUp, leader.Change(new LearnerPromotion(N4)).Status);
    }
}
