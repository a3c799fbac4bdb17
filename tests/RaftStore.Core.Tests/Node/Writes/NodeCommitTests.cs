using RaftStore.Kv;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Writes;

/// <summary>When followers learn of a commit, and which rules the cluster applies.</summary>
public sealed class NodeCommitTests
{
    private const byte AppendEntries = 5,
        Heartbeat = 7;

    [Fact]
    public void Write_Alone_IsAppliedEverywhereBeforeTheNextHeartbeat()
    {
        ReplicaCluster cluster = new(3);
        ValueTask<ProposalOutcome> write = cluster.Write(cluster.RunUntilLeader(), "k", "v");

        cluster.Settle();

        Assert.Equal(WriteCertainty.Applied, ReplicaCluster.Result(write).Certainty);
        Assert.All(cluster.Nodes, node => Assert.Equal("v", node.Get("k")));
    }

    [Fact]
    public void ForwardedWrite_WithoutAnyHeartbeat_IsAppliedHereWhenItEnds()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        cluster.Filter = (_, _, _, frame) => frame[12] != Heartbeat;
        ValueTask<ProposalOutcome> write = cluster.Write(follower, "k", "v");

        cluster.Settle();

        Assert.Equal((WriteCertainty.Applied, "v"), (ReplicaCluster.Result(write).Certainty, follower.Get("k")));
    }

    [Fact]
    public void ForwardedWrite_ResponseCarriesTheCommit_OnlyTheOtherFollowerGetsAHeartbeat()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        cluster.Run(1000);
        List<TestNode> receivers = [];
        cluster.Filter = (_, to, _, frame) =>
        {
            receivers.AddRange(cluster.Nodes.Where(node => node.Id == to && frame[12] == Heartbeat));
            return true;
        };

        ValueTask<ProposalOutcome> write = cluster.Write(cluster.Followers[0], "k", "v");
        cluster.Settle();

        Assert.Equal(WriteCertainty.Applied, ReplicaCluster.Result(write).Certainty);
        Assert.Same(cluster.Followers[1], Assert.Single(receivers));
    }

    [Theory]
    [InlineData(1000, WriteCertainty.Applied)]
    [InlineData(ReplicaCluster.WriteTimeoutMs + 100, WriteCertainty.Unknown)]
    public void ForwardedWrite_FollowerLacksItsEntry_WaitsForIt(int lacksMs, WriteCertainty certainty)
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        cluster.Filter = (_, to, _, frame) => to != follower.Id || frame[12] != AppendEntries;
        ValueTask<ProposalOutcome> write = cluster.Write(follower, "k", "v");

        cluster.Run(lacksMs);
        Assert.Equal(("v", certainty == WriteCertainty.Unknown), (leader.Get("k"), write.IsCompleted));
        cluster.Filter = null;

        Assert.Equal(certainty, cluster.Await(write).Certainty);
    }

    [Fact]
    public void Rules_NewClusterWithAMemberDown_PrecedeTheFirstWrite()
    {
        ReplicaCluster cluster = new(3);
        cluster[3].Kill();
        cluster.CreepUntil(() => cluster.LeaderOrNull is not null);

        cluster.Commit(cluster.Leader, "a", "1");
        Assert.Equal(RulesVersion.Latest, cluster.Leader.Replica.View!.Rules);
    }

    // The first leader dies before the others learn that anything is committed. If its command survives, they return
    // with a newer build. They would stop at a command that named that build's rules, which this store cannot apply.
    [Theory]
    [InlineData(true, RulesVersion.Latest + 1)]
    [InlineData(false, RulesVersion.Latest)]
    public void Rules_FirstLeaderLost_AreNamedAgainOnlyIfItsCommandIsLost(bool survives, RulesVersion laterBuild)
    {
        RulesVersion build = RulesVersion.Latest;
        ReplicaCluster cluster = new(3, options => options with { MaxRulesVersion = build });
        cluster.CreepUntil(() => cluster.Nodes.Exists(node => node.Status.Role == RaftRole.Leader));
        TestNode first = cluster.Nodes.Single(node => node.Status.Role == RaftRole.Leader);
        List<TestNode> others = cluster.Nodes.FindAll(node => node != first);
        if (survives)
        {
            cluster.CreepUntil(() => others.Exists(node => node.Status.DurableIndex == 2));
        }

        cluster.Nodes.ForEach(node => node.Kill());

        build = laterBuild;
        others.ForEach(node => node.Start());
        Assert.All(others, node => Assert.Equal(RulesVersion.None, node.Replica.View!.Rules));
        TestNode next = cluster.RunUntilLeader();

        cluster.Commit(next, "a", "1");
        Assert.Equal(RulesVersion.Latest, next.Replica.View!.Rules);
    }

    [Fact]
    public void Rules_MembersOfANewerBuild_StayAndAnyMemberCanPoll()
    {
        const RulesVersion Newer = RulesVersion.Latest + 1;
        RulesVersion build = RulesVersion.Latest;
        ReplicaCluster cluster = new(3, options => options with { MaxRulesVersion = build });
        cluster.Commit(cluster.RunUntilLeader(), "a", "1");
        build = Newer;
        cluster.Nodes.ForEach(node => node.Kill());
        cluster.Nodes.ForEach(node => node.Start());
        cluster.RunUntilLeader();
        cluster.Run(10_000);
        Assert.Equal(RulesVersion.Latest, cluster.Leader.Replica.View!.Rules);
        IReadOnlyList<TestNode> followers = cluster.Followers;
        followers[1].Kill();

        var supported = cluster.Await(followers[0].Replica.PollRulesAsync())!;

        Assert.Equal([Newer, Newer], supported.Values);
    }
}
