using RaftStore.Kv.Commands;
using RaftStore.Node.Runtime;
using RaftStore.Node.Tests.Harness;

namespace RaftStore.Node.Tests.Runtime;

/// <summary>An idle event loop sleeps, and its timers fire at the same tick as if it did not.</summary>
public sealed class IdleLoopTests
{
    [Fact]
    public void Loop_Idle_SkipsMostTicks()
    {
        ReplicaCluster cluster = Idle(sleeps: true);
        (TestNode follower, long term) = (cluster.Followers[0], cluster.Leader.Status.Term);
        int before = follower.Iterations;

        cluster.Run(10_000);

        Assert.InRange(follower.Iterations - before, 100, 300);
        Assert.Equal(term, cluster.Leader.Status.Term);
    }

    [Fact]
    public void Election_LeaderSilent_StartsAtTheSameTick() =>
        AssertSameDuration(cluster =>
        {
            TestNode old = cluster.Leader;
            old.IsPaused = true;
            cluster.RunUntil(
                () => cluster.Nodes.Exists(node => node.Status.Term > old.Status.Term),
                "a new term begins"
            );
        });

    [Fact]
    public void Leader_FollowersSilent_StepsDownAtTheSameTick() =>
        AssertSameDuration(cluster =>
        {
            TestNode old = cluster.Leader;
            cluster.Isolate(old);
            cluster.RunUntil(() => old.Status.Leader.IsNone, "the leader steps down");
        });

    [Fact]
    public void Lease_NotRenewed_EndsAtTheSameTick() =>
        AssertSameDuration(cluster =>
        {
            Replica leader = cluster.Leader.Replica;
            cluster.Await(
                leader.WriteAsync(
                    new GrantLeaseCommand(0, 2345).Encode(),
                    cluster.NowMs + ReplicaCluster.WriteTimeoutMs
                )
            );
            Assert.True(leader.Store!.HasExpiringLeases);
            cluster.RunUntil(() => !leader.Store.HasExpiringLeases, "the lease ends");
        });

    [Fact]
    public void WaitForRevision_NeverReached_TimesOutAtTheSameTick() =>
        AssertSameDuration(cluster =>
            cluster.Await(cluster.Followers[0].Replica.WaitForRevisionAsync(1000, cluster.NowMs + 1234))
        );

    [Fact]
    public void Follower_PausedBeyondItsSleep_KeepsItsLeader()
    {
        ReplicaCluster cluster = Idle(sleeps: true);
        TestNode follower = cluster.Followers[0];
        follower.IsPaused = true;
        cluster.Run(5000);

        follower.IsPaused = false;
        long term = follower.Status.Term;
        cluster.Run(3000);

        Assert.Equal((term, cluster.Leader.Id), (follower.Status.Term, follower.Status.Leader));
    }

    private static void AssertSameDuration(Action<ReplicaCluster> scenario) =>
        Assert.Equal(Measure(scenario, sleeps: false), Measure(scenario, sleeps: true));

    private static long Measure(Action<ReplicaCluster> scenario, bool sleeps)
    {
        ReplicaCluster cluster = Idle(sleeps);
        long beforeMs = cluster.NowMs;
        scenario(cluster);
        return cluster.NowMs - beforeMs;
    }

    private static ReplicaCluster Idle(bool sleeps)
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        cluster.Nodes.ForEach(node => node.MaxSleepMs = sleeps ? int.MaxValue : 10);
        cluster.Run(2030);
        return cluster;
    }
}
