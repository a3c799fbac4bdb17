using RaftStore.EndToEnd.Tests.Chaos;
using RaftStore.Simulation.Clients;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Nodes that crash, pause and come back during client traffic.</summary>
public sealed class FailoverTests
{
    [Fact]
    public async Task Leader_KilledDuringWrites_LosesNothing()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        var history = new AcknowledgedHistory();
        using var load = new ClientLoad(cluster, history, seed: 11, clients: 6, keys: 12);
        load.Start();
        await load.DoneAsync(200);
        TestNode leader = await cluster.LeaderAsync();

        leader.Kill();
        TestNode next = await cluster.LeaderAsync(otherThan: leader);
        await load.DoneAsync(200);
        leader.Start();
        await cluster.AllReadyAsync();
        await load.DoneAsync(200);
        await load.StopAsync();

        Assert.NotSame(leader, next);
        await load.CheckAsync();
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Leader_PausedAndResumed_ServesNoStaleReads()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        TestNode paused = await cluster.LeaderAsync();
        await cluster.PutAsync(paused, "k", "before the pause");

        long term = await cluster.TermAsync();
        paused.Pause();
        TestNode next = await cluster.LeaderAsync(otherThan: paused);
        NodeResponse written = await cluster.PutAsync(next, "k", "during the pause");
        // Sent while the leader is paused, so that it is the first thing it sees when it wakes up.
        Task<NodeResponse> asked = paused.Http.GetAsync("k");
        paused.Resume();
        NodeResponse response = await asked;

        Assert.True(
            response.Outcome != Outcome.Done
                || (response.Value == "during the pause" && response.Revision >= written.Revision),
            $"{response}"
        );
        Assert.Equal("during the pause", (await cluster.GetAsync(paused, "k")).Value);
        await cluster.HoldsAsync($"{paused.Name} follows, or was elected again", async () =>
            await paused.Http.JsonAsync("/v1/status") is { } status
            && (status.Text("role") == "follower" || status.Number("term") > term + 1)
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Majority_Stopped_OnlyStaleReadsWork(bool hasUser)
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        await cluster.HoldsAsync("the user is saved", async () =>
            !hasUser
            || (
                await cluster.Nodes[0].Http.SendJsonAsync(HttpMethod.Put, "/v1/auth/users/ada", """{"roles":[]}""")
            ).Status == 200
        );
        await cluster.PutAsync(cluster.Nodes[0], "k", "v");
        IReadOnlyList<TestNode> followers = await cluster.FollowersAsync();
        TestNode left = followers[0];
        await cluster.HoldsAsync($"{left.Name} has applied the write", async () =>
            (await left.Http.GetAsync("k", "stale")).Value == "v"
        );
        foreach (TestNode node in cluster.Nodes.Where(node => node != left))
        {
            node.Kill();
        }

        // It may have been elected between the two kills. Then it would accept the write, which could commit after the
        // restart.
        await LooksForALeaderAsync();
        await cluster.HoldsAsync("a write is refused as not applied", async () =>
            await left.Http.PutAsync("k", "lost") is { Outcome: Outcome.NotApplied, Status: 503 }
        );
        NodeResponse read = await left.Http.GetAsync("k");
        NodeResponse stale = await left.Http.GetAsync("k", "stale");

        Assert.NotEqual(Outcome.Done, read.Outcome);
        Assert.Equal((200, "v"), (stale.Status, stale.Value));

        // After a start, it does not know whether the others have turned on the permission checks. That matters once
        // there are users.
        left.Kill();
        left.Start();
        await LooksForALeaderAsync();

        // This read waits for a leader, so the node has then been alone for an election timeout.
        Assert.NotEqual(Outcome.Done, (await left.Http.GetAsync("k")).Outcome);
        Assert.Equal(hasUser, (await left.Http.GetAsync("k", "stale")).Outcome != Outcome.Done);

        foreach (TestNode node in cluster.Nodes.Where(node => node != left))
        {
            node.Start();
        }

        await cluster.AllReadyAsync();
        Assert.Equal("v", (await cluster.GetAsync(left, "k")).Value);

        Task LooksForALeaderAsync() =>
            cluster.HoldsAsync("it looks for a leader in vain", async () =>
                (await left.Http.JsonAsync("/v1/status"))
                    ?.ToString()
                    .Contains("candidate", StringComparison.OrdinalIgnoreCase) == true
            );
    }

    [Fact]
    public async Task Leader_WithoutFollowers_AcknowledgesNoWrite()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode leader = await cluster.LeaderAsync();
        foreach (TestNode follower in cluster.Nodes.Where(node => node != leader))
        {
            follower.Kill();
        }

        NodeResponse write = await leader.Http.PutAsync("k", "alone");
        Assert.NotEqual(Outcome.Done, write.Outcome);
        await cluster.HoldsAsync("it gives up leading", async () =>
            await leader.Http.JsonAsync("/v1/status") is { } status && status.Text("role") != "leader"
        );
        Assert.Equal(
            (Outcome.NotApplied, 503),
            await leader.Http.PutAsync("k", "still alone") is var refused ? (refused.Outcome, refused.Status) : default
        );
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task EveryNode_KilledDuringWrites_KeepsAcknowledgedWrites()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        var history = new AcknowledgedHistory();
        using var load = new ClientLoad(cluster, history, seed: 12, clients: 6, keys: 12);
        load.Start();
        await load.DoneAsync(300);

        foreach (TestNode node in cluster.Nodes)
        {
            node.Kill();
        }

        foreach (TestNode node in cluster.Nodes)
        {
            node.Start();
        }

        await cluster.AllReadyAsync();
        await load.DoneAsync(100);
        await load.StopAsync();
        await load.CheckAsync();
    }

    [Fact]
    public async Task Node_AskedToStop_ExitsWithZero()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode leader = await cluster.LeaderAsync();
        await cluster.PutAsync(leader, "k", "v");

        Assert.Equal(0, await leader.StopAsync());

        TestNode next = await cluster.LeaderAsync(otherThan: leader);
        Assert.Equal("v", (await cluster.GetAsync(next, "k")).Value);
    }
}
