using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Runtime;

/// <summary>What a node does while its files are not at their paths. Source: bitnami/charts issue 36480.</summary>
public sealed class LostFilesTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void AllFiles_DeletedOnEveryNodeUnderWrites_SurviveARestart(int nodes)
    {
        ReplicaCluster cluster = new(nodes);
        cluster.Commit(cluster.RunUntilLeader(), "before", "1");

        cluster.Nodes.ForEach(node => node.Disk.Paths.ToList().ForEach(node.Disk.Delete));
        for (int i = 0; i < 20; i++)
        {
            cluster.Commit(cluster.Leader, $"after{i}", "2");
            cluster.Run(10);
        }

        Assert.All(cluster.Nodes, node => Assert.NotNull(node.Status.RepairedFiles));
        cluster.Nodes.ForEach(node => node.Kill());
        cluster.Nodes.ForEach(node => node.Start());
        TestNode leader = cluster.RunUntilLeader();
        Assert.Equal("1", leader.Get("before"));
        Assert.Equal("2", leader.Get("after19"));
    }

    [Fact]
    public void Leader_DirectoryIsGone_NeitherLeadsNorVotesUntilItIsBack()
    {
        ReplicaCluster cluster = new(3);
        TestNode lost = cluster.RunUntilLeader();
        cluster.Commit(lost, "a", "1");

        MoveAway(cluster, lost);

        Assert.Equal(StepDownReason.FilesLost, lost.Status.StepDownReason);
        Assert.Equal(RefusalReason.FilesLost, cluster.Await(cluster.Write(lost, "a", "2")).Reason);
        Assert.Equal(RefusalReason.FilesLost, cluster.Await(cluster.Read(lost)));
        cluster.RunUntilReplaced(lost);
        TestNode second = cluster.Leader;
        cluster.Commit(second, "a", "3");

        second.Kill();
        cluster.Run(10_000);
        Assert.Null(cluster.LeaderOrNull);

        lost.Disk.Rename("away", "data");
        cluster.Commit(cluster.RunUntilLeader(), "a", "4");
        cluster.RunUntilCaughtUp(lost);
        Assert.Null(lost.Status.LostFiles);
    }

    [Fact]
    public void Followers_DirectoriesAreGone_NothingIsAcknowledgedButTheStateCanBeSaved()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        IReadOnlyList<TestNode> followers = cluster.Followers;
        cluster.Commit(leader, "a", "1");

        MoveAway(cluster, followers[0]);
        MoveAway(cluster, followers[1]);

        Assert.NotEqual(WriteCertainty.Applied, cluster.Await(cluster.Write(leader, "a", "2")).Certainty);
        Assert.Null(cluster.LeaderOrNull);
        using CapturedState? state = cluster.Await(followers[0].Replica.CaptureAsync());
        Assert.Equal(leader.Replica.View!.Hash, state!.View.Hash);
    }

    private static void MoveAway(ReplicaCluster cluster, TestNode node)
    {
        node.Disk.Rename("data", "away");
        cluster.Run(200);

        // The log's thread wakes up regularly, even without work.
        node.Log.RunOnce();
        cluster.Settle();
        Assert.Contains("is gone", node.Status.LostFiles!.Obstacle);
        Assert.True(node.Status.Leader.IsNone);
    }
}
