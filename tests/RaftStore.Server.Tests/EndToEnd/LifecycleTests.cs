using System.Text.Json.Nodes;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Real processes that are frozen, stray or not yet caught up, and what they tell their clients.</summary>
[Trait("Category", "Processes")]
public sealed class LifecycleTests
{
    /// <summary>Longer than any freeze that a node need not notice, with the default timeouts.</summary>
    private static readonly TimeSpan Freeze = TimeSpan.FromSeconds(9);

    // The others probe the member that hangs for two seconds in every twelve.
    [Theory]
    [InlineData(1)]
    [InlineData(9)]
    [InlineData(11)]
    [Trait("Category", "Extended")]
    public async Task Voters_FrozenAtAnyMomentOfARecovery_AcknowledgeNothingAfterwards(int hangSeconds)
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        string lease = await GrantAsync(cluster, cluster.Nodes[0]);
        TestNode survivor = await cluster.FollowerAsync();
        TestNode[] old = [.. cluster.Nodes.Where(node => node != survivor)];
        survivor.Pause();
        await Eventually.PassAsync(TimeSpan.FromSeconds(hangSeconds));
        Array.ForEach(old, node => node.Pause());

        await RecoverAsync(cluster, survivor);

        await ThawAsync(cluster, old, lease);
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task SoleVoter_ThawsBesideItsRecoveredStandby_NeitherRenewsNorReads()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode voter = cluster.Nodes[0];
        string lease = await GrantAsync(cluster, voter);
        using TestNode standby = new(cluster, "r1") { Joins = voter.ClientAddress };
        using TestNode silent = new(cluster, "r2") { Joins = voter.ClientAddress };
        cluster.ExtraArguments = ["--read-replica"];
        foreach (TestNode replica in new[] { silent, standby })
        {
            replica.Start();
            await cluster.HoldsAsync("the replica is ready", replica.Http.IsReadyAsync);
        }

        voter.Pause();
        silent.Pause();
        cluster.ExtraArguments = [];

        await RecoverAsync(cluster, standby, "--from-read-replica");

        await ThawAsync(cluster, [voter], lease);
    }

    [Fact]
    public async Task Directory_FormedAloneAndGivenAList_ServesOnlyStaleReadsUntilAnotherNodeJoins()
    {
        using LoopbackCluster cluster = new(size: 3);
        TestNode stray = cluster.Nodes[0];
        using (ServerProcess.Start([.. stray.Arguments.TakeWhile(argument => argument != "--cluster")]))
        {
            await cluster.PutAsync(stray, "k", "alone");
        }

        stray.Start();
        await cluster.HoldsAsync("its data can be saved", async () =>
            (await stray.Http.GetAsync("k", "stale")).Value == "alone"
        );

        NodeResponse put = await stray.Http.PutAsync("k", "stray");
        Assert.Equal((503, Outcome.NotApplied), (put.Status, put.Outcome));
        Assert.Contains("move the directory away", put.Body);
        Assert.Equal(503, (await stray.Http.GetAsync("k")).Status);
        Assert.Contains("formed a cluster alone", (await ProbeAsync(stray, "/readyz")).Body);
        Assert.Equal(200, (await stray.Http.SendJsonAsync(HttpMethod.Post, "/v3/cluster/member/list", "{}")).Status);

        cluster.Nodes[1].Start();
        Assert.Equal("alone", (await cluster.GetAsync(stray, "k")).Value);
    }

    [Fact]
    public async Task StrayNode_LearnerThatNeverStartedIsRemoved_StaysStray()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode stray = cluster.Nodes[0];
        await cluster.PutAsync(stray, "k", "alone");
        await stray.Http.ExpectOkAsync(
            HttpMethod.Post,
            "/v3/cluster/member/add",
            """{"peerURLs":["http://127.0.0.1:1"],"isLearner":true}"""
        );
        await stray.StopAsync();
        string[] arguments =
        [
            .. stray.Arguments.TakeWhile(argument => argument != "--cluster"),
            "--join",
            "http://127.0.0.1:2",
        ];

        using (ServerProcess.Start(arguments))
        {
            await cluster.HoldsAsync("it runs", async () => (await stray.Http.GetAsync("k", "stale")).Value == "alone");
            Assert.Contains("formed a cluster alone", (await ProbeAsync(stray, "/readyz")).Body);
            await cluster.HoldsAsync("the learner is removed", async () =>
                (await stray.Http.SendJsonAsync(HttpMethod.Delete, "/v1/cluster/members/127.0.0.1:1", null)).Status
                == 200
            );

            Assert.Contains("formed a cluster alone", (await stray.Http.PutAsync("k", "stray")).Body);
        }
    }

    [Fact]
    public async Task Probes_NodeCannotKnowWhoMayRead_FailLikeItsStaleReads()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        TestNode alone = await cluster.LeaderAsync();
        await alone.Http.ExpectOkAsync(HttpMethod.Put, "/v1/auth/users/ann", """{"password":"a long password"}""");
        await cluster.PutAsync(alone, "k", "v");
        foreach (TestNode node in cluster.Nodes)
        {
            await node.StopAsync();
        }

        alone.Start();
        await cluster.HoldsAsync("it runs", async () =>
            (await alone.Http.GetAsync("k", "stale")).Body.Contains("not-caught-up")
        );

        Assert.Equal(503, (await alone.Http.GetAsync("k", "stale")).Status);
        Assert.Equal(503, (await ProbeAsync(alone, "/readyz/serializable_read")).Status);
        Assert.Equal(503, (await ProbeAsync(alone, "/health?serializable=true")).Status);
        Assert.Equal(200, (await ProbeAsync(alone, "/livez")).Status);
    }

    private static Task<(int Status, string Body)> ProbeAsync(TestNode node, string path) =>
        node.Http.SendJsonAsync(HttpMethod.Get, path, json: null);

    private static async Task<string> GrantAsync(LoopbackCluster cluster, TestNode node)
    {
        await cluster.PutAsync(node, "k", "old");
        (_, string body) = await node.Http.SendJsonAsync(HttpMethod.Post, "/v1/leases", """{"ttl":"10m"}""");
        return (string)JsonNode.Parse(body)!["id"]!;
    }

    private static async Task RecoverAsync(LoopbackCluster cluster, TestNode node, params string[] options)
    {
        Task frozen = Eventually.PassAsync(Freeze);
        node.Kill();
        using (IRunningProgram recovery = Launchers.Any.Start(["recover", "--data", node.DataPath, .. options]))
        {
            Assert.Equal(0, await recovery.ExitCodeAsync());
        }

        node.Start();
        await cluster.PutAsync(node, "k", "new");
        await frozen;
    }

    /// <summary>Asks the nodes from before they thaw until they are superseded.</summary>
    private static async Task ThawAsync(LoopbackCluster cluster, TestNode[] old, string lease)
    {
        Task[] asking = [.. old.Select(AskAsync)];
        Array.ForEach(old, node => node.Resume());
        await Task.WhenAll(asking);

        Task AskAsync(TestNode node) => cluster.HoldsAsync($"{node.Name} is superseded", async () =>
            {
                Task<NodeResponse> put = node.Http.PutAsync("k", "lost");
                Task<NodeResponse> read = node.Http.GetAsync("k");
                (int renewal, _) = await node.Http.SendJsonAsync(
                    HttpMethod.Post,
                    $"/v1/leases/{lease}/keepalive",
                    null
                );
                Assert.DoesNotContain(200, new[] { renewal, (await put).Status, (await read).Status });
                return (await ProbeAsync(node, "/readyz")).Body.Contains("superseded");
            });
    }
}
