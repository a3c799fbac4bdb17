using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Node.Tests.Harness;

namespace RaftStore.Node.Tests.Jobs;

/// <summary>Leases end by themselves, on all nodes.</summary>
public sealed class LeaseExpirerTests
{
    private readonly TestCluster _cluster = new(3);

    [Fact]
    public void Lease_NotRenewed_EndsInTimeOnEveryNode()
    {
        Grant(_cluster.RunUntilLeader(), ttlMs: 3000);
        long before = _cluster.NowMs;

        _cluster.RunUntil(() => _cluster.Nodes.TrueForAll(node => Count(node) == 0), "the lease has ended everywhere");

        Assert.InRange(_cluster.NowMs - before, 2900, 3500);
    }

    [Fact]
    public void Lease_LeaderLost_LivesItsFullTimeUnderTheNextOne()
    {
        TestNode old = _cluster.RunUntilLeader();
        Grant(old, ttlMs: 10_000);
        _cluster.Run(8000);
        _cluster.Isolate(old);
        _cluster.RunUntil(() => Next(old) is not null, "another node leads");
        TestNode next = Next(old)!;
        long before = _cluster.NowMs;
        _cluster.Heal();

        _cluster.RunUntil(() => Count(next) == 0, "the lease has ended");

        Assert.InRange(_cluster.NowMs - before, 10_000, 11_500);
        _cluster.RunUntil(() => Count(old) == 0, "the earlier leader has applied that");
    }

    [Fact]
    public void Leases_ThousandsDueAtOnce_EndSoonAndInSmallEntries()
    {
        const int Leases = 2000;
        TestNode leader = _cluster.RunUntilLeader();
        for (int i = 0; i < Leases; i++)
        {
            _ = leader.Replica.WriteAsync(new GrantLeaseCommand(0, 3000).Encode(), _cluster.NowMs + TestCluster.WriteTimeoutMs).AsTask();
        }

        _cluster.RunUntil(() => Count(leader) == Leases, "all are granted");
        (long beforeMs, long beforeIndex) = (_cluster.NowMs, leader.Status.AppliedIndex);

        _cluster.RunUntil(() => Count(leader) == 0, "all have ended");

        Assert.InRange(_cluster.NowMs - beforeMs, 2900, 4000);
        Assert.InRange(Leases / (leader.Status.AppliedIndex - beforeIndex), 10, 100);
    }

    private static int Count(TestNode node) => node.Replica.View!.Table<LeasesView>().All.Count();

    private TestNode? Next(TestNode old) => _cluster.Nodes.Find(node => node != old && node.Status.Role == Raft.RaftRole.Leader);

    private void Grant(TestNode node, long ttlMs)
    {
        WriteOutcome outcome = _cluster.Await(node.Replica.WriteAsync(new GrantLeaseCommand(0, ttlMs).Encode(), _cluster.NowMs + TestCluster.WriteTimeoutMs));
        Assert.Equal(ttlMs, outcome.Result.Lease?.TtlMs);
        _cluster.RunUntil(() => _cluster.Nodes.TrueForAll(one => Count(one) == 1), "every node has the lease");
    }
}
