using RaftStore.Raft.Tests.Cluster;

namespace RaftStore.Raft.Tests.Roles;

/// <summary>
/// An election ends even if its two syncs outlast the election timeout. With syncs of 1.2 s, 45 elections in a row had
/// failed (https://github.com/etcd-io/etcd/issues/9544).
/// </summary>
public sealed class SlowElectionTests
{
    [Theory]
    [InlineData(3, 1200, 15_000)]
    [InlineData(3, 2400, 30_000)]
    [InlineData(5, 2400, 30_000)]
    [InlineData(3, 8000, 200_000)]
    public void Election_AllDisksSlow_EndsAndSoDoesTheNext(int size, int syncMs, int withinMs)
    {
        for (ulong seed = 1; seed <= 20; seed++)
        {
            InMemoryCluster cluster = new(size, seed) { DiskMs = syncMs, MeasuresRoundTrips = true };
            cluster.Crash(cluster.WaitForLeader(withinMs));
            TestMember leader = cluster.WaitForLeader(withinMs);
            long term = leader.Raft!.Term;

            cluster.Agree("x", size - 1, withinMs);

            Assert.Equal(term, cluster.HighestTerm);
        }
    }

    [Fact]
    public void Timeout_AfterSlowElections_ShrinksAgain()
    {
        InMemoryCluster cluster = new(size: 3, seed: 1) { DiskMs = 10_000, MeasuresRoundTrips = true };
        cluster.WaitForLeader(withinMs: 300_000);
        Assert.InRange(cluster.HighestTerm, 3, long.MaxValue);
        cluster.DiskMs = 1;
        cluster.Agree("x", 3, withinMs: 60_000);
        cluster.Agree("y", 3);

        // No vote arrives, so the next election fails, and only its timeout starts another.
        cluster.Filter = message => message is not Protocol.VoteResponse;
        long term = cluster.HighestTerm;
        cluster.Crash(cluster.WaitForLeader());
        cluster.RunUntil(() => cluster.Present.Any(member => member.Raft?.Term > term), withinMs: 5000);

        cluster.RunUntil(() => cluster.Present.Any(member => member.Raft?.Term > term + 1), withinMs: 2200);
    }
}
