using RaftStore.Kv;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Tests.Membership;

/// <summary>Members with less memory than the store needs.</summary>
public sealed class SmallMemberTests
{
    private const long Large = 1 << 20;
    private const long Small = 16 << 10;
    private const int StoreBytes = 60_000;

    // By member id.
    private readonly long[] _quotas = [0, Large, Large, Large, Small];
    private readonly ReplicaCluster _cluster;

    public SmallMemberTests()
    {
        _cluster = new ReplicaCluster(3, options => options with { MemoryQuotaBytes = _quotas[options.Raft.Id.Value] });
        _cluster.RunUntilLeader();
        Assert.Equal(KvStatus.Done, Put("first", StoreBytes));
    }

    private long Quota => _cluster.Leader.Replica.View!.Limits.MemoryQuotaBytes;

    [Fact]
    public void Learner_TooSmall_IsNamedAndPromotedOnlyWithMoreMemory()
    {
        TestNode follower = _cluster.Followers[0];
        TestNode learner = Join(autoPromote: true);
        _cluster.Run(3000);

        ClusterView view = _cluster.Await(follower.Replica.DescribeClusterAsync(_cluster.NowMs + 1000));
        ClusterMemberView listed = Assert.Single(view.Members, member => member.IsTooSmall);
        Assert.Equal((learner.Id, false), (listed.Member.Id, listed.IsVoter));
        Assert.Equal((Large, KvStatus.Done), (Quota, Put("second", 100)));

        Restart(learner, Large);
        _cluster.RunUntil(
            () => _cluster.Leader.Status.Configuration.IsVoter(learner.Id),
            "it is promoted",
            limitMs: 3000
        );
        Assert.Empty(_cluster.Leader.Status.SmallMembers);
    }

    // The second learner has room for the keys, but not for a third more.
    [Theory]
    [InlineData(Small)]
    [InlineData(StoreBytes / 8 * 9)]
    public void Promotion_ByHandThroughAFollower_NeedsForce(long quotaBytes)
    {
        _quotas[4] = quotaBytes;
        TestNode follower = _cluster.Followers[0];
        TestNode learner = Join(autoPromote: false);

        Assert.Equal(AdminResult.TooSmall, Change(follower, new LearnerPromotion(learner.Id)));
        Assert.Equal(AdminResult.Done, Change(follower, new LearnerPromotion(learner.Id, Force: true)));
        _cluster.Run(3000);
        Assert.Equal(KvStatus.Done, Put("second", 100));
    }

    [Fact]
    public void Learner_SmallerButLargeEnough_IsPromotedAndSetsTheQuota()
    {
        _quotas[4] = Large / 2;
        TestNode learner = Join(autoPromote: false);

        Assert.Equal(AdminResult.Done, Change(_cluster.Leader, new LearnerPromotion(learner.Id)));
        _cluster.RunUntil(() => Quota == Large / 2, "the quota is lower", limitMs: 3000);
    }

    [Fact]
    public void Voters_RestartedTooSmall_LowerTheQuotaOnlyAsAMajority()
    {
        IReadOnlyList<TestNode> followers = _cluster.Followers;
        Restart(followers[0], Small);
        _cluster.Run(3000);
        Assert.Equal(followers[0].Id, Assert.Single(_cluster.Leader.Status.SmallMembers).Id);
        Assert.Equal((Large, KvStatus.Done), (Quota, Put("second", 100)));

        Restart(followers[1], Small);
        _cluster.Run(3000);
        Assert.Equal(Small, Quota);
        Assert.Empty(_cluster.Leader.Status.SmallMembers);

        Restart(followers[1], Large);
        _cluster.Run(3000);
        Assert.Equal((Large, followers[0].Id), (Quota, Assert.Single(_cluster.Leader.Status.SmallMembers).Id));
    }

    [Theory]
    [InlineData(StoreBytes + 4000, Large)]
    [InlineData(2 * StoreBytes, 2 * StoreBytes)]
    public void SmallestVoter_DownForLong_HoldsTheQuotaOnlyWhileThereIsSpace(long smallest, long expected)
    {
        TestNode small = _cluster.Followers[0];
        Restart(small, smallest);
        _cluster.RunUntil(() => Quota == smallest, "the quota is lower", limitMs: 3000);
        small.Kill();

        _cluster.Run(25_000);
        Assert.Equal(smallest, Quota);
        _cluster.Run(8000);
        long index = _cluster.Leader.Status.CommitIndex;
        _cluster.Run(3000);
        Assert.Equal((expected, index), (Quota, _cluster.Leader.Status.CommitIndex));
    }

    private KvStatus Put(string key, int bytes) =>
        _cluster.Await(_cluster.Write(_cluster.Leader, key, Incompressible.Text(bytes))).Result.Status;

    private AdminResult Change(TestNode node, MembershipChange change) =>
        _cluster.Await(node.Replica.ChangeMembershipAsync(change, _cluster.NowMs + 5000)).Result;

    private void Restart(TestNode node, long quotaBytes)
    {
        _quotas[node.Id.Value] = quotaBytes;
        node.Kill();
        node.Start();
    }

    private TestNode Join(bool autoPromote)
    {
        Assert.Equal(
            AdminResult.Done,
            Change(_cluster.Leader, new LearnerAddition("n4", "peer4:1", "", autoPromote, NodeId.None, Instance: 4))
        );
        TestNode learner = new(_cluster, N4) { JoinedWith = _cluster.Leader.Status.Configuration };
        _cluster.Nodes.Add(learner);
        learner.Start();
        _cluster.RunUntil(
            () => _cluster.Leader.Replica.Core.Progress.Any(member => member.IsCaughtUp),
            "the learner has caught up"
        );
        return learner;
    }
}
