using System.Globalization;
using System.Text.Json;
using RaftStore.Simulation.Clients;

namespace RaftStore.EndToEnd.Tests.Chaos;

/// <summary>Concurrent clients on all nodes, while random nodes are killed, frozen and restarted.</summary>
/// <remarks>
/// <c>CHAOS_SECONDS</c> (20) and <c>CHAOS_SEED</c> change the run. The seed decides what happens to which node in which
/// order, but not the exact times, so it narrows a failure down without replaying it.
/// </remarks>
[Trait("Category", "Extended")]
public sealed class ChaosTests(ITestOutputHelper output)
{
    [Fact]
    public async Task RandomNodes_KilledPausedAndRestarted_LoseNothing()
    {
        int seconds = Setting("CHAOS_SECONDS", 20);
        int seed = Setting("CHAOS_SEED", 20_26);
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3, "--snapshot-log-size", "1048576");
        var history = new AcknowledgedHistory();
        using var load = new ClientLoad(cluster, history, seed, clients: 8, keys: 16);
        var nemesis = new Nemesis(cluster, new Random(seed));
        load.Start();

        long minDone = 20L * seconds;
        int minDeeds = seconds / 4;
        await nemesis.RunAsync(TimeSpan.FromSeconds(seconds), () => load.Done > minDone && nemesis.Deeds >= minDeeds);
        Assert.All(cluster.Nodes, node => Assert.True(node.IsRunning, $"{node.Name} ended by itself:\n{node.Output}"));
        await cluster.AllReadyAsync();
        await load.DoneAsync(100);

        // A node that has restarted has no state hash until it reaches the next index at which nodes record one.
        await cluster.HoldsAsync("every node has recorded a state hash", async () =>
            (await Task.WhenAll(cluster.Nodes.Select(StateHashAsync))).All(hash => hash is not null)
        );
        await load.StopAsync();
        output.WriteLine($"seed {seed}, {seconds} s: {load.Summary}; {nemesis.Summary}");

        await load.CheckAsync();
        await SameStateAsync(cluster);
        Assert.True(load.Done > minDone, $"the cluster hardly served: {load.Summary}");
        Assert.True(nemesis.Deeds >= minDeeds, $"the nemesis hardly did anything: {nemesis.Summary}");
    }

    /// <summary>
    /// Once idle, every node has applied the same entries, and all state hashes at equal indexes match.
    /// </summary>
    private static async Task SameStateAsync(LoopbackCluster cluster)
    {
        var hashes = new Dictionary<string, string>(StringComparer.Ordinal);
        await cluster.HoldsAsync("every node has recorded a state hash at the same index", async () =>
        {
            hashes.Clear();
            long? index = null;
            foreach (TestNode node in cluster.Nodes)
            {
                if (await StateHashAsync(node) is not { } hash)
                {
                    return false;
                }

                index ??= hash.Number("index");
                if (hash.Number("index") != index)
                {
                    return false;
                }

                hashes[node.Name] = hash.Text("hash")!;
            }

            return true;
        });
        Assert.True(
            hashes.Values.Distinct().Count() == 1,
            $"the states differ: {string.Join(", ", hashes.OrderBy(hash => hash.Key, StringComparer.Ordinal))}"
        );
    }

    /// <summary>The last state hash that a node recorded; null if it has none.</summary>
    private static async Task<JsonElement?> StateHashAsync(TestNode node) =>
        await node.Http.JsonAsync("/v1/status") is { } status
        && status.TryGetProperty("stateHash", out JsonElement hash)
        && hash.ValueKind == JsonValueKind.Object
            ? hash
            : null;

    private static int Setting(string name, int otherwise) =>
        int.TryParse(
            Environment.GetEnvironmentVariable(name),
            NumberStyles.None,
            CultureInfo.InvariantCulture,
            out int value
        )
            ? value
            : otherwise;
}
