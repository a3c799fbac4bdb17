using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Node.Jobs;
using RaftStore.Node.Tests.Harness;

namespace RaftStore.Node.Tests.Jobs;

/// <summary>
/// A background job on the leader, such as the expiry of leases: it reads a table, and proposes a command that changes
/// it.
/// </summary>
public sealed class JobProposerTests
{
    private static readonly KvSetting Quota = KvSetting.Find("quotaBytes")!;

    [Fact]
    public void Job_OnLeader_ActsOnTheTableOnce()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        JobProposer job = leader.Replica.CreateProposer();
        cluster.RunUntil(() => job.IsFree, "the leader has applied its first entry");
        long before = leader.Status.AppliedIndex;

        int proposed = 0;
        cluster.RunUntil(
            () =>
            {
                proposed += QuotaOf(leader) == KvLimits.None && job.TryPropose(Change(2 << 20)) ? 1 : 0;
                return QuotaOf(leader) == 2 << 20;
            },
            "the job's command is applied"
        );

        Assert.Equal((1, before + 1), (proposed, leader.Status.AppliedIndex));
        Assert.True(job.IsFree);
        cluster.RunUntil(
            () => cluster.Nodes.TrueForAll(node => QuotaOf(node) == 2 << 20),
            "every member has applied it"
        );
    }

    [Fact]
    public void Job_OnFollower_ProposesNothing()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        JobProposer job = cluster.Followers[0].Replica.CreateProposer();

        Assert.False(job.IsFree);
        Assert.False(job.TryPropose(Change(2 << 20)));
        Assert.False(job.TryProposeEmpty(freesSpace: true));
    }

    [Fact]
    public void Job_LastCommandLost_IsFreeAgainInTheNextTerm()
    {
        ReplicaCluster cluster = new(3);
        TestNode old = cluster.RunUntilLeader();
        JobProposer job = old.Replica.CreateProposer();
        cluster.RunUntil(() => job.IsFree, "the leader has applied its first entry");
        cluster.Isolate(old);
        Assert.True(job.TryPropose(Change(2 << 20)));
        Assert.False(job.IsFree);
        cluster.RunUntil(
            () => cluster.Nodes.Exists(node => node != old && node.Status.Role == Raft.RaftRole.Leader),
            "another node leads"
        );
        cluster.Heal();
        cluster.RunUntil(() => !old.Status.Leader.IsNone && old.Status.Leader != old.Id, "it follows the new leader");

        ValueTask<AdminOutcome> transfer = old.Replica.TransferLeadershipAsync(old.Id, cluster.NowMs + 5_000);
        Assert.Equal(AdminResult.Done, cluster.Await(transfer).Result);
        cluster.RunUntil(() => job.IsFree, "it leads again");

        Assert.Equal(KvLimits.None, QuotaOf(old));
        Assert.True(job.TryPropose(Change(3 << 20)));
        cluster.RunUntil(() => QuotaOf(old) == 3 << 20, "the command is applied");
    }

    [Fact]
    public void Job_MemoryShort_ProposesOnlyWhatFreesSpace()
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();
        JobProposer job = node.Replica.CreateProposer();
        node.Replica.ReportMemory(isLow: true);
        cluster.RunUntil(() => job.IsFree && !node.Status.HasMemory, "the node knows that memory is short");

        Assert.False(job.TryPropose(new PutCommand("a"u8, "1"u8)));
        Assert.True(job.TryPropose(new DeleteCommand("a"u8)));
    }

    private static SettingsCommand Change(long quotaBytes) => new([new KvSettingChange(Quota, quotaBytes)]);

    private static long QuotaOf(TestNode node) => node.Replica.View!.Table<SettingsView>().Limits.QuotaBytes;
}
