using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;
using RaftStore.Raft.Tests.Paper;

namespace RaftStore.Raft.Tests.Roles;

/// <summary>Three voters, and member 4 as a read replica.</summary>
public sealed class ReadReplicaTests
{
    private const long TimeoutMs = 5000;

    private static readonly LearnerAddition Addition = MembershipTests.Newcomer with
    {
        AutoPromote = true,
        IsReadReplica = true,
    };
    private static readonly NodeId Replica = N4;

    [Fact]
    public void ReadReplica_CaughtUp_IsNeitherPromotedNorMadeLeader()
    {
        Driver leader = Leader();
        leader.KeepUp(2000, 2, 3, 4);

        Assert.Equal(MembershipStatus.NotALearner, leader.Change(new LearnerPromotion(Replica)).Status);
        Assert.Equal(TransferStatus.NoSuchVoter, leader.Transfer(4));
        Assert.True(leader.Raft.Configuration.IsReadReplica(Replica));
    }

    [Fact]
    public void ReadReplica_LongWithoutLeader_ForgetsItAndNeitherCampaignsNorVotes()
    {
        var replica = new Driver(id: 4);
        replica.Step(
            Driver.Append(
                1,
                4,
                1,
                EntryId.Zero,
                0,
                MembershipTests.ConfigurationBatch(1, 1, Leader().Raft.Configuration)
            )
        );
        replica.Sync();
        replica.Forget();

        for (int i = 0; i < 200; i++)
        {
            replica.Elapse(100);
        }

        replica.Step(new VoteRequest(N2, Replica, 2, new EntryId(1, 1), IsTransfer: false));
        replica.Sync();
        Assert.Empty(replica.Sent);
        Assert.Equal((NodeId.None, 1), (replica.Raft.Leader, replica.Raft.Term));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ReadReplica_SilentOrShortOfMemory_GetsOnlyHeartbeatsUntilItRecovers(bool isSilent)
    {
        Driver leader = Leader();
        leader.KeepUp(isSilent ? 1500 : 100, 2, 3);
        if (!isSilent)
        {
            Report(leader, new Capacity(InLog: true, InMemory: false));
        }

        leader.Forget();
        leader.Propose("x");
        leader.KeepUp(200, 2, 3);
        Assert.Empty(leader.SentTo<AppendEntries>(4));
        Assert.NotEmpty(leader.SentTo<Heartbeat>(4));

        Report(leader, Capacity.Enough);
        Assert.Contains(leader.SentTo<AppendEntries>(4), append => !append.Batches.IsEmpty);
    }

    [Fact]
    public void ReadReplica_DiskFullWhileTheVotersAreLate_DoesNotStopWrites()
    {
        Driver leader = Leader();
        leader.Elapse(500);
        Report(leader, new Capacity(InLog: false, InMemory: true));
        leader.Elapse(10);

        Assert.True(leader.Raft.HasCapacityOnMajority);
    }

    [Fact]
    public void ReadReplica_Silent_HoldsNoEntriesInMemory()
    {
        Driver leader = Leader();
        leader.KeepUp(1500, 2, 3);
        for (int i = 0; i < 16; i++)
        {
            leader.Propose(new string('x', 512 << 10));
            leader.KeepUp(50, 2, 3);
        }

        Assert.InRange(leader.Raft.LogMemoryBytes, 0, 3 << 20);
    }

    [Fact]
    public void ReadRound_WithAReadReplica_GoesOnlyToTheVoters()
    {
        Driver leader = Leader();
        leader.KeepUp(100, 2, 3, 4);
        leader.Forget();

        leader.ReadIndex();

        Assert.Equal([2u, 3u], leader.Sent.OfType<Heartbeat>().Select(heartbeat => heartbeat.To.Value));
    }

    [Fact]
    public void ReadReplica_SilentForTheTimeout_IsRemoved()
    {
        Driver leader = Leader();
        leader.KeepUp(TimeoutMs, 2, 3);
        leader.KeepUp(100, 2, 3, 4);
        leader.KeepUp(TimeoutMs, 2, 3);
        Assert.True(leader.Raft.Configuration.IsMember(Replica));

        leader.KeepUp(1500, 2, 3);
        Assert.True(leader.Raft.AppliedConfiguration.WasRemoved(Replica));
    }

    // A replica that applies its own removal stops for good, as an operator would want. This one must be refused
    // instead, so that it joins again.
    [Fact]
    public void ReadReplica_ReturnsJustAfterItsTimeout_DoesNotGetItsRemoval()
    {
        Driver leader = Leader();
        leader.KeepUp(TimeoutMs + 1500, 2, 3);
        Assert.True(leader.Raft.AppliedConfiguration.WasRemoved(Replica));
        leader.Forget();

        Report(leader, Capacity.Enough);
        leader.KeepUp(200, 2, 3);

        Assert.Empty(leader.SentTo<AppendEntries>(4));
    }

    [Fact]
    public void SoleVoter_FrozenForTheTimeout_KeepsItsReadReplica()
    {
        Driver leader = new(size: 1, options: Options());
        leader.Elapse(10);
        leader.Sync();
        leader.Sync();
        NodeId replica = leader.Change(Addition).Member;
        leader.Sync();

        leader.Elapse(10 * TimeoutMs);

        Assert.True(leader.Raft.Configuration.IsReadReplica(replica));
    }

    [Fact]
    public void ReadReplica_OneTooMany_IsRefused()
    {
        Driver leader = Leader();
        MembershipStatus status = MembershipStatus.Appended;
        for (int i = 0; status == MembershipStatus.Appended; i++)
        {
            status = leader.Change(Addition with { Name = $"r{i}", PeerAddress = $"r{i}:1" }).Status;
            leader.Sync();
            leader.Acknowledge(2, leader.Raft.LastEntry.Index);
        }

        Assert.Equal(
            (MembershipStatus.TooManyMembers, Configuration.MaxReadReplicas),
            (status, leader.Raft.Configuration.Learners.Length)
        );
    }

    private static RaftOptions Options() =>
        new()
        {
            Id = N1,
            Seed = 1,
            ReadReplicaTimeoutMs = TimeoutMs,
        };

    private static Driver Leader()
    {
        Driver leader = new Driver(options: Options()).Elected();
        leader.Change(Addition);
        leader.KeepUp(100, 2, 3, 4);
        return leader;
    }

    private static void Report(Driver leader, Capacity capacity) =>
        leader.Step(
            new HeartbeatResponse(Replica, leader.Id, leader.Raft.Term, 1, leader.NowMs, 0) { Capacity = capacity }
        );
}
