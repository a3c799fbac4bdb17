namespace RaftStore.EndToEnd.Tests;

/// <summary>Nodes with less memory than their data need.</summary>
[Collection(ExclusiveCollection.Name)]
public sealed class MemoryTests
{
    private const int ValueBytes = 1_000_000;

    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(4);

    // Long elections, because this tests memory and not the speed of the machine.
    private static readonly string[] LongElections =
    [
        "--request-timeout",
        "30s",
        "--heartbeat-interval",
        "200ms",
        "--election-timeout-min",
        "8s",
        "--election-timeout-max",
        "10s",
    ];

    // Defect: a follower with less memory than its leader ran out, and exited.
    [Fact]
    [Trait("Category", "Extended")]
    public async Task EndlessWrites_OneVoterHasLessMemory_AreRefusedAndNoNodeDies()
    {
        using var cluster = new LoopbackCluster(3, LongElections);
        TestNode poor = cluster.Nodes[0];
        poor.Start(["env", "RAFTSTORE_MAX_MEMORY=256MiB"]);
        cluster.Nodes[1].Start();
        cluster.Nodes[2].Start();
        await cluster.AllReadyAsync();
        await cluster.HoldsAsync("the quota follows it", async () =>
            (await poor.Http.JsonAsync("/v1/status"))!.Value.GetProperty("quota").Number("limitBytes") == 96 << 20
        );
        var load = new Filling();

        await cluster.HoldsAsync("nothing but refusals", async () => await load.WriteAsync(cluster, 8) == 0, Deadline);

        Assert.Equal(100, load.Acknowledged.Count);
        Assert.All(load.Refused, response =>
            Assert.True(response.Status == 507 && response.Body.Contains("--max-memory"), $"{response}")
        );
        Assert.Equal(
            256 << 20,
            (await poor.Http.JsonAsync("/v1/status"))!.Value.GetProperty("memory").Number("limitBytes")
        );
        await load.IsReadAsync(cluster, poor);

        // Do what the refusal suggests. No compaction is needed.
        (int code, string body) = await poor.Http.SendJsonAsync(HttpMethod.Delete, "/v1/kv?prefix=fill/", null);
        Assert.True(code == 200, body);
        Assert.Equal(8, await load.WriteAsync(cluster, 8));
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Node_RestartedWithTooLittleMemory_RefusesPutsUntilKeysAreDeleted()
    {
        using var cluster = new LoopbackCluster(1, LongElections);
        TestNode node = cluster.Nodes[0];
        node.Start();
        await cluster.AllReadyAsync();
        var load = new Filling();
        await cluster.HoldsAsync(
            "it is filled",
            async () => await load.WriteAsync(cluster, 8) == 8 && load.Acknowledged.Count > 140,
            Deadline
        );
        Assert.Equal(0, await node.StopAsync());

        node.Start(["env", "RAFTSTORE_MAX_MEMORY=256MiB"]);
        await cluster.HoldsAsync(
            "it refuses",
            async () => await node.Http.IsReadyAsync() && await load.WriteAsync(cluster, 1) == 0,
            Deadline
        );

        await load.IsReadAsync(cluster, node);
        await node.Http.ExpectOkAsync(HttpMethod.Delete, "/v1/kv?prefix=fill/");
        await cluster.HoldsAsync(
            "it takes puts again",
            async () => (await node.Http.PutAsync("after", "v")).Outcome == Outcome.Done,
            Deadline
        );
    }

    /// <summary>Large values under different keys, so that all of them stay in memory.</summary>
    private sealed class Filling
    {
        private readonly string _value = new('x', ValueBytes);
        private int _begun;

        public List<string> Acknowledged { get; } = [];

        /// <summary>The responses to writes that were certainly not applied.</summary>
        public List<NodeResponse> Refused { get; } = [];

        /// <summary>Writes several values at a time, through each node in turn.</summary>
        /// <returns>How many were not refused.</returns>
        public async Task<int> WriteAsync(LoopbackCluster cluster, int count)
        {
            TestNode[] asked = [.. cluster.Nodes];
            string[] keys = [.. Enumerable.Range(_begun, count).Select(number => $"fill/{number}")];
            NodeResponse[] responses = await Task.WhenAll(
                keys.Select((key, i) => asked[(_begun + i) % asked.Length].Http.PutAsync(key, key + _value))
            );
            _begun += count;
            Acknowledged.AddRange(keys.Where((_, i) => responses[i].Outcome == Outcome.Done));
            NodeResponse[] refused = [.. responses.Where(response => response.Outcome == Outcome.NotApplied)];
            Refused.AddRange(refused);
            return count - refused.Length;
        }

        /// <summary>Checks that a node has everything that was acknowledged.</summary>
        public async Task IsReadAsync(LoopbackCluster cluster, TestNode node)
        {
            foreach (string key in Acknowledged)
            {
                Assert.Equal(key + _value, (await cluster.GetAsync(node, key)).Value);
            }
        }
    }
}
