using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Node.Tests.Harness;

namespace RaftStore.Node.Tests.Jobs;

/// <summary>Leases that the leader renews in its memory.</summary>
public sealed class LeaseRenewalsTests
{
    private readonly ReplicaCluster _cluster = new(3);

    public LeaseRenewalsTests() => _cluster.RunUntilLeader();

    [Theory]
    [InlineData(1000)]
    [InlineData(10_000)]
    [InlineData(60_000)]
    public void Lease_RenewedThroughEveryNode_WritesNothingAndEndsOneTtlLater(int ttlMs)
    {
        Hold(1, ttlMs);
        _cluster.Run(200);
        long index = _cluster.Leader.Status.AppliedIndex;

        foreach (TestNode node in _cluster.Nodes)
        {
            Assert.Equal(new LeaseTime(Find(1)!.RenewedMs, ttlMs), Ask(node, renews: true));
            _cluster.Run(ttlMs / 2);
        }

        Assert.Equal(index, _cluster.Leader.Status.AppliedIndex);
        Assert.InRange(
            Ask(_cluster.Followers[0], renews: false)!.Value.RemainingMs,
            ttlMs / 2,
            (ttlMs / 2) + LeaseReport.ResponseTimeMs
        );
        Assert.InRange(
            TimeUntilGone(),
            (ttlMs / 2) + LeaseReport.ResponseTimeMs - 20,
            (ttlMs / 2) + LeaseReport.ResponseTimeMs + 100
        );
    }

    [Fact]
    public void Lease_NeverRenewedInTheLog_IsNotRenewedInMemory()
    {
        Write(new GrantLeaseCommand(1, 5000).Encode());

        Assert.Equal(new LeaseTime(-1, 5000), Ask(_cluster.Leader, renews: true));
        Assert.InRange(TimeUntilGone(), 4900, 5200);
    }

    [Fact]
    public void Renewal_WhileItsCheckpointIsInFlight_IsRefused()
    {
        Hold(1, 3000);
        _cluster.Followers.ToList().ForEach(follower => follower.IsDiskStalled = true);
        _cluster.Run(2600);

        Assert.Equal((true, -1L), (Find(1)!.IsRenewedInMemory, Ask(_cluster.Leader, renews: true)!.Value.LoggedMs));
    }

    [Fact]
    public void Lease_LeaderKilledAfterARenewal_LivesItsTtlAfterThatRenewal()
    {
        Hold(1, 60_000);
        _cluster.Run(30_000);
        Ask(_cluster.Leader, renews: true);
        long renewedMs = _cluster.NowMs;
        _cluster.Leader.Kill();
        _cluster.RunUntilLeader();

        TimeUntilGone();

        Assert.InRange(_cluster.NowMs - renewedMs, 60_000 + LeaseReport.ResponseTimeMs, 65_000);
    }

    [Theory]
    [InlineData(2000, 300)]
    [InlineData(2000, 1500)]
    [InlineData(20_000, 5000)]
    public void Lease_LeaderChangesAllTheTime_StillEnds(int ttlMs, int tenureMs)
    {
        Hold(1, ttlMs);
        long renewedMs = _cluster.NowMs;

        while (Find(1) is not null)
        {
            Assert.InRange(_cluster.NowMs - renewedMs, 0, 2 * (ttlMs + 10_000 + tenureMs));
            _cluster.Await(
                _cluster.Leader.Replica.TransferLeadershipAsync(default, _cluster.NowMs + ReplicaCluster.WriteTimeoutMs)
            );
            _cluster.Run(tenureMs);
        }

        Assert.InRange(_cluster.NowMs - renewedMs, ttlMs, long.MaxValue);
    }

    [Fact]
    public void NewLeader_InheritsMoreLeasesThanOneEntryHolds_EndsThemAll()
    {
        long[] ids =
        [
            .. Enumerable.Range(1, CheckpointLeasesCommand.MaxCount).Select(id => (long)id),
            long.MinValue,
            long.MaxValue,
        ];
        Task[] grants =
        [
            .. ids.Select(id =>
                _cluster
                    .Leader.Replica.WriteAsync(new GrantLeaseCommand(id, 3000).Encode(), _cluster.NowMs + 5000)
                    .AsTask()
            ),
        ];
        _cluster.RunUntil(() => grants.All(grant => grant.IsCompleted), "all are granted");
        Array.ForEach([.. ids.Chunk(RenewLeasesCommand.MaxCount)], batch =>
            Write(new RenewLeasesCommand(batch).Encode())
        );
        Assert.Equal(ids.Length, Leases().All.Count(lease => lease.IsRenewedInMemory));
        _cluster.Await(
            _cluster.Leader.Replica.TransferLeadershipAsync(default, _cluster.NowMs + ReplicaCluster.WriteTimeoutMs)
        );

        _cluster.RunUntil(() => Leases().LeaseCount == 0, "all have ended", limitMs: 5000);
    }

    // The old lease would have been looked at again only after five minutes.
    [Fact]
    public void Lease_RevokedAndGrantedAgainWithAShorterTtl_EndsOnTime()
    {
        Hold(1, 3_600_000);
        Write(new RevokeLeaseCommand(1).Encode());
        Hold(1, 2000);

        Assert.InRange(TimeUntilGone(), 1900, 2400);
    }

    [Fact]
    public void Request_LeaderUnreachable_EndsWithoutAReport()
    {
        Hold(1, 10_000);
        TestNode follower = _cluster.Followers[0];
        _cluster.Isolate(_cluster.Leader);

        Assert.Null(Ask(follower, renews: true));
    }

    private LeasesView Leases() => _cluster.Leader.Replica.View!.Table<LeasesView>();

    private KvLease? Find(long id) => Leases().Find(id);

    private void Write(ReadOnlyMemory<byte> command) =>
        Assert.Equal(
            KvStatus.Done,
            _cluster
                .Await(_cluster.Leader.Replica.WriteAsync(command, _cluster.NowMs + ReplicaCluster.WriteTimeoutMs))
                .Result.Status
        );

    private void Hold(long id, long ttlMs)
    {
        Write(new GrantLeaseCommand(id, ttlMs).Encode());
        Write(new RenewLeasesCommand([id]).Encode());
    }

    private LeaseTime? Ask(TestNode node, bool renews) =>
        _cluster
            .Await(node.Replica.AskAboutLeasesAsync([1], renews, _cluster.NowMs + LeaseReport.ResponseTimeMs))
            ?.Leases.Single();

    private long TimeUntilGone()
    {
        long beforeMs = _cluster.NowMs;
        _cluster.RunUntil(() => Find(1) is null, "the lease has ended", limitMs: 100_000);
        return _cluster.NowMs - beforeMs;
    }
}
