using RaftStore.Node.Tests.Harness;

namespace RaftStore.Node.Tests.Writes;

public sealed class StalledCommitTests
{
    [Fact]
    public void Status_EntriesReachNoMajority_ShowsItOnEveryNodeUntilTheyDo()
    {
        ReplicaCluster cluster = new(2);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        cluster.Filter = (_, _, _, frame) => frame.Length <= 1450;

        cluster.Await(cluster.Write(leader, "k", Incompressible.Text(4000)));
        cluster.RunUntil(
            () => leader.Status.IsCommitStalled && follower.Status.IsCommitStalled,
            "both know of the stall",
            limitMs: 1000
        );
        cluster.Run(1000);
        ClusterView view = cluster.Await(follower.Replica.DescribeClusterAsync(cluster.NowMs + 1000));
        Assert.Equal([follower.Id], view.Members.Where(member => member.IsStalled).Select(member => member.Member.Id));

        cluster.Filter = null;
        cluster.RunUntil(
            () => !leader.Status.IsCommitStalled && !follower.Status.IsCommitStalled,
            "the stall has ended",
            limitMs: 3000
        );
    }
}
