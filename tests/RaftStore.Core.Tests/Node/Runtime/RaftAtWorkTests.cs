using RaftStore.Node.Tests.Harness;
using RaftStore.Node.Tests.Snapshots;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Runtime;

/// <summary>What a node publishes for the timeline and the picture of the logs.</summary>
public sealed class RaftAtWorkTests
{
    [Fact]
    public void Leader_CutOffAndWrittenTo_ShowsTheEntryAndThenItsDiscard()
    {
        ReplicaCluster cluster = new(3);
        TestNode old = cluster.RunUntilLeader();
        cluster.Commit(old, "a", "1");
        cluster.Run(2000);
        Assert.Empty(old.Status.SilentMembers);

        cluster.Isolate(old);
        _ = cluster.Write(old, "lost", "1").AsTask();
        cluster.RunUntilReplaced(old);
        cluster.Run(2000);
        LogEnd diverged = cluster.Await(old.Replica.ReadLogEndAsync(2))!;
        Assert.True(diverged.Entries[^1].Index > diverged.CommitIndex);
        Assert.Equal([old.Id], cluster.Leader.Status.SilentMembers);
        Assert.Equal(2, old.Status.SilentMembers.Length);
        Assert.Null(old.Status.LastDiscard);

        cluster.Heal();
        cluster.RunUntilCaughtUp(old);
        cluster.Run(500);
        Assert.Equal(
            new DiscardedEntries(diverged.CommitIndex + 1, diverged.Entries[^1], IsForSnapshot: false),
            old.Status.LastDiscard
        );
        Assert.Empty(cluster.Leader.Status.SilentMembers);
    }

    [Fact]
    public void Follower_CatchesUpByASnapshotOfTheSameTerm_ReportsNoDiscard()
    {
        ReplicaCluster cluster = new(3, NodeSnapshotTests.Small, segmentBytes: 64 << 10);
        TestNode leader = cluster.RunUntilLeader();
        TestNode behind = cluster.Followers[0];
        cluster.Run(100);
        long durable = behind.Status.DurableIndex;

        // The follower stores an entry, but never hears that it is committed.
        _ = cluster.Write(leader, "a", "1").AsTask();
        cluster.Filter = (_, to, _, _) => to != behind.Id || behind.Replica.Core.LastEntry.Index == durable;
        cluster.Run(100);
        Assert.True(behind.Status.DurableIndex > behind.Status.CommitIndex);
        cluster.Isolate(behind);
        cluster.Filter = null;
        NodeSnapshotTests.FillUpToSnapshot(cluster);
        cluster.Heal();
        cluster.RunUntilCaughtUp(behind);

        Assert.Equal(1, behind.Replica.Counters.SnapshotsInstalled);
        Assert.Null(behind.Status.LastDiscard);
    }
}
