using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Node.Tests.Harness;

namespace RaftStore.Node.Tests.Jobs;

/// <summary>Leases end by themselves, on all nodes.</summary>
public sealed class LeaseExpirerTests
{
    private readonly ReplicaCluster _cluster = new(3);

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
            _ = leader
                .Replica.WriteAsync(
                    new GrantLeaseCommand(0, 3000).Encode(),
                    _cluster.NowMs + ReplicaCluster.WriteTimeoutMs
                )
                .AsTask();
        }

        _cluster.RunUntil(() => Count(leader) == Leases, "all are granted");
        (long beforeMs, long beforeIndex) = (_cluster.NowMs, leader.Status.AppliedIndex);

        _cluster.RunUntil(() => Count(leader) == 0, "all have ended");

        Assert.InRange(_cluster.NowMs - beforeMs, 2900, 4000);
        Assert.InRange(Leases / (leader.Status.AppliedIndex - beforeIndex), 10, 100);
    }

    [Theory]
    [InlineData("grant", 5000)]
    [InlineData("grant", 60_000)]
    [InlineData("renew", 1000)]
    [InlineData("renew", 5000)]
    [InlineData("lock", 2000)]
    [InlineData("put", 2000)]
    public void Lease_FollowersLogsHang_LivesItsTtlAfterTheResponse(string request, int ttlMs)
    {
        TestNode leader = _cluster.RunUntilLeader();
        Write(leader, new GrantLeaseCommand(1, request == "renew" ? ttlMs : 1000).Encode());
        Write(leader, new GrantLeaseCommand(2, 1000).Encode());
        StallFollowers(true);
        ValueTask<ProposalOutcome> response = Start(
            leader,
            request switch
            {
                "grant" => new GrantLeaseCommand(0, ttlMs).Encode(),
                "renew" => new RenewLeasesCommand([1]).Encode(),
                "lock" => new AcquireLockCommand("job"u8.ToArray(), "me", ttlMs, Waits: false).Encode(),
                _ => PutCommand.Encode("k"u8, "v"u8, lease: LeaseBinding.WithTtl(ttlMs)),
            }
        );
        _cluster.Run(1800);
        StallFollowers(false);

        Assert.Equal(WriteCertainty.Applied, _cluster.Await(response).Certainty);
        AssertAllEndAfter(leader, ttlMs);
    }

    [Fact]
    public void Lease_RenewedThroughALaggingFollower_LivesItsTtlAfterTheResponse()
    {
        TestNode leader = _cluster.RunUntilLeader();
        TestNode follower = _cluster.Followers[0];
        Write(leader, new GrantLeaseCommand(1, 2000).Encode());
        ValueTask<ProposalOutcome> response = Start(follower, new RenewLeasesCommand([1]).Encode());
        follower.Step();
        follower.IsPaused = true;
        _cluster.Run(3000);
        follower.IsPaused = false;

        Assert.Equal(KvStatus.Done, _cluster.Await(response).Result.Parts[0].Status);
        AssertAllEndAfter(leader, ttlMs: 2000);
    }

    [Fact]
    public void Lease_RenewedThroughAFollowerThatDies_StillEnds()
    {
        TestNode leader = _cluster.RunUntilLeader();
        TestNode follower = _cluster.Followers[0];
        Write(follower, new GrantLeaseCommand(1, 2000).Encode());
        follower.Kill();

        _cluster.RunUntil(() => Count(leader) == 0, "the lease has ended", limitMs: 7500);
    }

    [Fact]
    public void Lease_RenewalWaitsForAPausedLeader_IsRenewed()
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();
        cluster.Await(node.Replica.WriteAsync(new GrantLeaseCommand(1, 2000).Encode(), cluster.NowMs + 1000));
        cluster.Run(500);

        // After the pause, the event loop runs before the thread that reads the renewal from its socket.
        cluster.Elapse(3000);
        cluster.Run(100);

        ProposalOutcome renewed = cluster.Await(
            node.Replica.WriteAsync(new RenewLeasesCommand([1]).Encode(), cluster.NowMs + 1000)
        );
        Assert.Equal(KvStatus.Done, renewed.Result.Parts[0].Status);
    }

    // Leases end all the time, so the leader cannot wait for a moment at which none is held back.
    [Theory]
    [InlineData(0, 350)]
    [InlineData(300, 1200)]
    [InlineData(1200, 4000)]
    public void Leases_BusyCluster_EndAfterTheirTtlAndSoon(int syncMs, int maxLateMs)
    {
        TestNode leader = _cluster.RunUntilLeader();
        Dictionary<long, Task<ProposalOutcome>> waiting = [];
        Dictionary<long, long> respondedMs = [];
        int ended = 0;
        for (int id = 1; id <= 1200; id++)
        {
            waiting.Add(id, Start(_cluster.Nodes[id % 3], new GrantLeaseCommand(id, 1000).Encode()).AsTask());
            StallFollowers(syncMs > 0 && id % (syncMs / 10) != 0);
            _cluster.Run(10);
            foreach (long done in waiting.Keys.Where(lease => waiting[lease].IsCompleted).ToArray())
            {
                waiting.Remove(done);
                respondedMs.Add(done, _cluster.NowMs);
            }

            LeasesView leases = leader.Replica.View!.Table<LeasesView>();
            foreach (long gone in respondedMs.Keys.Where(lease => leases.Find(lease) is null).ToArray())
            {
                Assert.InRange(_cluster.NowMs - respondedMs[gone], 990, 1000 + maxLateMs);
                respondedMs.Remove(gone);
                ended++;
            }
        }

        Assert.InRange(ended, 600, 1200);
    }

    // Clients grant a lease, renew it once and leave. So each sync of the slow disks ends one checkpoint, and the next
    // begins at once.
    [Theory]
    [InlineData(1, 700)]
    [InlineData(1, 1500)]
    [InlineData(3, 300)]
    [InlineData(3, 700)]
    public void Lease_CheckpointsAreAlwaysPending_StillEnds(int nodes, int syncMs)
    {
        const int Abandoned = 900;
        ReplicaCluster cluster = new(nodes);
        TestNode leader = cluster.RunUntilLeader();
        long? grantedMs = null;
        for (int step = 1; grantedMs is null || IsAlive(); step++)
        {
            if (step % 20 == 0)
            {
                Send(new GrantLeaseCommand(step, step == Abandoned ? 2000 : 3000).Encode());
                Send(new RenewLeasesCommand([step == Abandoned ? -1 : step]).Encode());
            }

            cluster.Nodes.ForEach(node =>
                node.IsDiskStalled = step % (syncMs / 10) != 0 && (nodes == 1 || node != leader)
            );
            cluster.Run(10);
            grantedMs ??= IsAlive() ? cluster.NowMs : null;
            Assert.InRange(cluster.NowMs - (grantedMs ?? cluster.NowMs), 0, 2500 + (4 * syncMs));
        }

        Assert.True(cluster.NowMs - grantedMs >= 1990);

        bool IsAlive() => leader.Replica.View!.Table<LeasesView>().Find(Abandoned) is not null;

        void Send(ReadOnlyMemory<byte> command) =>
            _ = leader.Replica.WriteAsync(command, cluster.NowMs + ReplicaCluster.WriteTimeoutMs).AsTask();
    }

    // The TTL is longer than a new leader's grace period.
    [Fact]
    public void Lease_LeaderLostAfterALateResponse_LivesItsTtlAfterTheResponse()
    {
        TestNode old = _cluster.RunUntilLeader();
        StallFollowers(true);
        ValueTask<ProposalOutcome> response = Start(old, new GrantLeaseCommand(1, 20_000).Encode());
        _cluster.Run(3000);
        StallFollowers(false);
        _cluster.Await(response);
        long respondedMs = _cluster.NowMs;
        _cluster.Run(500);
        _cluster.Isolate(old);
        _cluster.RunUntil(() => Next(old) is not null, "another node leads");

        _cluster.RunUntil(() => Count(Next(old)!) == 0, "the lease has ended", limitMs: 30_000);

        Assert.InRange(_cluster.NowMs - respondedMs, 20_000, 23_000);
    }

    private static int Count(TestNode node) => node.Replica.View!.Table<LeasesView>().All.Count();

    private TestNode? Next(TestNode old) =>
        _cluster.Nodes.Find(node => node != old && node.Status.Role == Raft.RaftRole.Leader);

    private ValueTask<ProposalOutcome> Start(TestNode node, ReadOnlyMemory<byte> command) =>
        node.Replica.WriteAsync(command, _cluster.NowMs + ReplicaCluster.WriteTimeoutMs);

    private void Write(TestNode node, ReadOnlyMemory<byte> command) =>
        Assert.Equal(KvStatus.Done, _cluster.Await(Start(node, command)).Result.Status);

    private void StallFollowers(bool isStalled) =>
        _cluster.Nodes.ForEach(node => node.IsDiskStalled = isStalled && node.Status.Role != Raft.RaftRole.Leader);

    private void AssertAllEndAfter(TestNode leader, int ttlMs)
    {
        long respondedMs = _cluster.NowMs;
        _cluster.RunUntil(() => Count(leader) == 0, "the leases have ended", limitMs: ttlMs + 350);
        Assert.InRange(_cluster.NowMs - respondedMs, ttlMs - 10, ttlMs + 350);
    }

    private void Grant(TestNode node, long ttlMs)
    {
        ProposalOutcome outcome = _cluster.Await(
            node.Replica.WriteAsync(
                new GrantLeaseCommand(0, ttlMs).Encode(),
                _cluster.NowMs + ReplicaCluster.WriteTimeoutMs
            )
        );
        Assert.Equal(ttlMs, outcome.Result.Lease?.TtlMs);
        _cluster.RunUntil(() => _cluster.Nodes.TrueForAll(one => Count(one) == 1), "every node has the lease");
    }
}
