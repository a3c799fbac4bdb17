using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Runtime;

/// <summary>
/// One node's disk hangs while its network works: what a majority has on disk is applied and acknowledged without it.
/// </summary>
public sealed class NodeHangingDiskTests
{
    [Fact]
    public void Write_OnTheLeader_CompletesWhileItsOwnDiskIsStalled()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        leader.IsDiskStalled = true;

        cluster.Commit(leader, "a", "1");

        Assert.Equal(2, cluster.Followers.Count(node => node.Status.DurableIndex > leader.Status.DurableIndex));
    }

    [Fact]
    public void Follower_DiskHangs_ServesReadsAndWrites()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        cluster.Run(500);
        long durable = follower.Status.DurableIndex;
        follower.IsDiskStalled = true;

        // More than the leader may have on the way at once, and more acknowledgements than the follower may hold back.
        for (int i = 1; i <= 400; i++)
        {
            string value = $"{i}";
            cluster.Commit(follower, "a", value);
            Assert.Equal(
                RefusalReason.None,
                cluster.Await(follower.Replica.ConfirmReadAsync(cluster.NowMs + ReplicaCluster.WriteTimeoutMs))
            );
            Assert.Equal(value, follower.Get("a"));
        }

        Assert.Equal(durable, follower.Status.DurableIndex);

        // After a crash it has less than readers had already seen, and gets the rest again.
        follower.Kill();
        follower.Start();
        Assert.Null(follower.Get("a"));
        follower.IsDiskStalled = false;
        Assert.Equal(
            RefusalReason.None,
            cluster.Await(follower.Replica.ConfirmReadAsync(cluster.NowMs + ReplicaCluster.WriteTimeoutMs))
        );
        Assert.Equal("400", follower.Get("a"));
    }

    // Defect: the leader then waited for an acknowledgement before it sent anything more, but the acknowledgement had
    // to wait for the disk.
    [Fact]
    public void Follower_DiskHangsAndEntriesAreLost_ServesReads()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        follower.IsDiskStalled = true;
        for (int i = 1; i <= 5; i++)
        {
            cluster.Filter = (_, to, channel, _) => to != follower.Id || channel != PeerChannel.Bulk;
            cluster.Commit(cluster.Leader, "lost", $"{i}");
            cluster.Filter = null;
            cluster.Commit(cluster.Leader, "a", $"{i}");

            Assert.Equal(
                RefusalReason.None,
                cluster.Await(follower.Replica.ConfirmReadAsync(cluster.NowMs + ReplicaCluster.WriteTimeoutMs))
            );
            Assert.Equal(($"{i}", $"{i}"), (follower.Get("lost"), follower.Get("a")));
        }
    }

    // Defect: the leader itself said that there was no leader.
    [Fact]
    public void Write_LeadersDiskIsBusy_IsNotRefusedForLackOfALeader()
    {
        ReplicaCluster cluster = new(1, NodeLimitsTests.WithFewUnappliedBytes);
        TestNode leader = cluster.RunUntilLeader();
        leader.IsDiskStalled = true;
        ValueTask<ProposalOutcome>[] writes =
        [
            .. Enumerable.Range(0, 10).Select(i => cluster.Write(leader, $"k{i}", new string('x', 900))),
        ];

        cluster.Run(2 * ReplicaCluster.WriteTimeoutMs);

        Assert.DoesNotContain(writes, write => ReplicaCluster.Result(write).Reason == RefusalReason.NoLeader);
        Assert.Equal(RaftRole.Leader, leader.Status.Role);
    }
}
