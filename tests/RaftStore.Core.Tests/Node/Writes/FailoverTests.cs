using RaftStore.Node.Codec;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Writes;

/// <summary>What happens to requests when their leader dies.</summary>
public sealed class FailoverTests
{
    [Fact]
    public void Requests_LeaderDiesBeforeItSeesThem_SucceedWithoutAnyTimePassing()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode[] followers = [.. cluster.Followers];
        leader.IsPaused = true;
        ValueTask<ProposalOutcome>[] writes =
        [
            .. followers.Select(node => cluster.Write(node, $"from {node.Id}", "v")),
        ];
        ValueTask<RefusalReason>[] reads = [.. followers.Select(node => cluster.Read(node))];
        cluster.Settle();

        Kill(cluster, leader);

        Assert.All(writes, write =>
            Assert.Equal((WriteCertainty.Applied, 1L), CertaintyAndVersion(ReplicaCluster.Result(write)))
        );
        Assert.All(reads, read => Assert.Equal(RefusalReason.None, ReplicaCluster.Result(read)));
        Assert.All(followers, node =>
            Assert.Equal((1L, 1L), (node.Status.LeaderFailures, node.Replica.Counters.ForwardedWritesRetried))
        );
    }

    // Defect: the retry waited for the next tick, unless other input woke the loop.
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Write_LeaderDiesWhileTheLoopsSleep_IsRetriedWithoutAnyTimePassing(int follower)
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode origin = cluster.Followers[follower];
        cluster.Nodes.ForEach(node => node.MaxSleepMs = 250);
        leader.IsPaused = true;
        ValueTask<ProposalOutcome> write = Settled(cluster, cluster.Write(origin, "a", "1"));

        Kill(cluster, leader);

        Assert.Equal((WriteCertainty.Applied, 1L), CertaintyAndVersion(ReplicaCluster.Result(write)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Write_LeaderDiesAfterReplicatingIt_GetsItsResultFromTheLog(bool reachedItsOrigin)
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode origin = cluster.Followers[0];
        cluster.Filter = (from, to, _, frame) =>
            from != leader.Id || (frame[12] == (byte)FrameKind.AppendEntries && (reachedItsOrigin || to != origin.Id));
        ValueTask<ProposalOutcome> write = cluster.Write(origin, "a", "1");
        cluster.Settle();
        Assert.False(write.IsCompleted);

        Kill(cluster, leader);

        Assert.Equal((WriteCertainty.Applied, 1L), CertaintyAndVersion(cluster.Await(write)));
        Assert.Equal(2, cluster.Await(cluster.Write(origin, "a", "2")).Result.Version);
        Assert.Equal(0, origin.Replica.Counters.ForwardedWritesRetried);
    }

    [Fact]
    public void Write_LeaderDiesAndTheLogCannotTell_IsUnknown()
    {
        ReplicaCluster cluster = new(3, options => options with { RecordsOrigins = false });
        TestNode leader = cluster.RunUntilLeader();
        TestNode origin = cluster.Followers[0];
        cluster.Filter = (from, _, _, frame) => from != leader.Id || frame[12] == (byte)FrameKind.AppendEntries;
        ValueTask<ProposalOutcome> write = cluster.Write(origin, "a", "1");
        cluster.Settle();

        Kill(cluster, leader);

        Assert.Equal(WriteCertainty.Unknown, ReplicaCluster.Result(write).Certainty);
        Assert.Equal(2, ReplicaCluster.Result(Settled(cluster, cluster.Write(origin, "a", "2"))).Result.Version);
    }

    [Fact]
    public void Write_HiddenInASnapshot_IsUnknownAndNotRepeated()
    {
        ReplicaCluster cluster = new(
            5,
            options =>
                options with
                {
                    SnapshotLogBytes = 16 << 10,
                    Raft = new RaftOptions
                    {
                        Id = options.Raft.Id,
                        Seed = options.Raft.Seed,
                        CatchUpBytes = 0,
                    },
                },
            segmentBytes: 128 << 10
        );
        TestNode leader = cluster.RunUntilLeader();
        TestNode origin = cluster.Followers[0];
        cluster.Filter = (_, to, _, _) => to != origin.Id;
        ValueTask<ProposalOutcome> write = origin.Replica.WriteAsync(
            ReplicaCluster.Put("a", "1"),
            cluster.NowMs + 60_000,
            waitsForLeader: true
        );
        cluster.Settle();
        Kill(cluster, leader);
        TestNode next = cluster.RunUntilLeader();
        for (int i = 0; i < 40; i++)
        {
            cluster.Commit(next, "filler", Incompressible.Text(20_000));
            cluster.Run(20);
        }

        cluster.Filter = null;
        cluster.RunUntil(() => origin.Replica.Counters.SnapshotsInstalled > 0, "a snapshot");

        Assert.Equal(2, cluster.Await(cluster.Write(origin, "a", "2")).Result.Version);
        Assert.Equal(WriteCertainty.Unknown, cluster.Await(write).Certainty);
    }

    [Fact]
    public void Writes_OfADeposedLeaderBeyondTheNewLog_AreRetried()
    {
        ReplicaCluster cluster = new(3);
        TestNode old = cluster.RunUntilLeader();
        cluster.Isolate(old);
        ValueTask<ProposalOutcome> first = Settled(cluster, cluster.Write(old, "a", "1", timeoutMs: 30_000));
        ValueTask<ProposalOutcome> abandoned = Settled(cluster, cluster.Write(old, "b", "1", timeoutMs: 100));
        ValueTask<ProposalOutcome> last = Settled(cluster, cluster.Write(old, "c", "1", timeoutMs: 30_000));
        cluster.RunUntilReplaced(old);

        cluster.Heal();
        cluster.Run(500);

        Assert.Equal(WriteCertainty.Unknown, ReplicaCluster.Result(abandoned).Certainty);
        Assert.All([first, last], write =>
            Assert.Equal((WriteCertainty.Applied, 1L), CertaintyAndVersion(ReplicaCluster.Result(write)))
        );
    }

    [Fact]
    public void Status_FailoverDoesNotSucceed_IsLeaderlessAfterAnElectionTimeout()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode[] followers = [.. cluster.Followers];
        followers[1].IsPaused = true;

        Kill(cluster, leader);
        Assert.Equal((NodeId.None, false), (followers[0].Status.Leader, followers[0].Status.IsLeaderless));

        cluster.Run(1100);
        Assert.True(followers[0].Status.IsLeaderless);
    }

    /// <summary>Kills a node, and gives the others the evidence that the transport would give them.</summary>
    private static void Kill(ReplicaCluster cluster, TestNode victim)
    {
        victim.IsPaused = false;
        victim.Kill();
        foreach (TestNode node in cluster.Nodes.Where(node => node.IsUp))
        {
            node.Replica.PeerDisconnected(victim.Id);
            node.Replica.PeerDown(victim.Id);
        }

        cluster.Settle();
    }

    private static ValueTask<ProposalOutcome> Settled(ReplicaCluster cluster, ValueTask<ProposalOutcome> write)
    {
        cluster.Settle();
        return write;
    }

    private static (WriteCertainty Certainty, long Version) CertaintyAndVersion(ProposalOutcome outcome) =>
        (outcome.Certainty, outcome.Result.Version);
}
