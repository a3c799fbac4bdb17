using RaftStore.Node.Tests.Harness;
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
}
