using System.Reflection;
using System.Text.Json.Nodes;
using RaftStore.Cluster.Hosting;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary>The API of a node whose state differs from the others'.</summary>
public sealed class DivergenceApiTests
{
    [Fact]
    public async Task Api_QuarantinedNode_RefusesWithReason()
    {
        TestServer[] all = StartThree();
        try
        {
            await Task.WhenAll(all.Select(server => server.BecomesReadyAsync()));
            TestServer wrong = all[1];
            await QuarantineAsync(all, wrong);

            JsonObject divergence = (await StatusAsync(wrong))["divergence"]!.AsObject();
            Assert.NotEqual((string?)divergence["ownHash"], (string?)divergence["otherHash"]);
            Assert.True((bool)divergence["hasMajority"]!);
            await ProblemAssert.IsAsync(ProblemType.Diverged, await wrong.Client.GetAsync("/v1/kv/a"));
            await ProblemAssert.IsAsync(
                ProblemType.Diverged,
                await wrong.Client.GetAsync("/v1/kv/a?consistency=stale")
            );
            await ProblemAssert.IsAsync(ProblemType.Diverged, await wrong.Client.PutAsync("/v1/kv/a", "3"));
            await ProblemAssert.IsAsync(ProblemType.Diverged, await wrong.Client.GetAsync("/v1/snapshot"));
            await ProblemAssert.IsAsync(ProblemType.Diverged, await wrong.Client.GetAsync("/v1/cluster/settings"));
            Assert.Contains(
                "state",
                await ProblemAssert.IsAsync(ProblemType.NotReady, await wrong.Client.GetAsync("/readyz"))
            );
            Assert.Contains(
                "{check=\"data_corruption\",impact=\"out-of-service\"} 1\n",
                await wrong.Client.GetStringAsync("/metrics")
            );
            Assert.Equal("ok\n", await wrong.Client.GetStringAsync("/livez"));
            foreach (TestServer right in (TestServer[])[all[0], all[2]])
            {
                await right.BecomesReadyAsync();
                Assert.Equal("running", (string?)(await StatusAsync(right))["phase"]);
                Assert.Equal("2", await right.Client.GetStringAsync("/v1/kv/a"));
            }

            StringContent disarm = new("""{"action":"DEACTIVATE","alarm":"CORRUPT"}""");
            HttpResponseMessage refusal = await wrong.Client.PostAsync("/v3/maintenance/alarm", disarm);
            Assert.False(refusal.IsSuccessStatusCode);
            Assert.Contains("kvctl member replace", await refusal.Content.ReadAsStringAsync());
        }
        finally
        {
            foreach (TestServer server in all)
            {
                await server.DisposeAsync();
            }
        }
    }

    private static TestServer[] StartThree()
    {
        int[] clientPorts = [Ports.Next(), Ports.Next(), Ports.Next()];
        int[] peerPorts = [Ports.Next(), Ports.Next(), Ports.Next()];
        string initialMembers = string.Join(
            ',',
            Enumerable.Range(0, 3).Select(i => $"n{i + 1}=127.0.0.1:{peerPorts[i]}")
        );
        return
        [
            .. Enumerable
                .Range(0, 3)
                .Select(i =>
                    TestServer.Start(
                        ("name", $"n{i + 1}"),
                        ("listen", $"http://127.0.0.1:{clientPorts[i]}"),
                        ("peer-listen", $"127.0.0.1:{peerPorts[i]}"),
                        ("cluster", initialMembers),
                        ("heartbeat-interval", "100ms"),
                        ("election-timeout-min", "1s"),
                        ("request-timeout", "30s")
                    )
                ),
        ];
    }

    private static async Task QuarantineAsync(TestServer[] all, TestServer wrong)
    {
        await Eventually.HoldsAsync("it is written", async () =>
            (await all[0].Client.PutAsync("/v1/kv/a", "1")).IsSuccessStatusCode
        );
        await Eventually.HoldsAsync("it has the key", async () =>
            (await wrong.Client.GetAsync("/v1/kv/a?consistency=stale")).IsSuccessStatusCode
        );
        Corrupt(wrong);
        await Eventually.HoldsAsync("it is written again", async () =>
            (await all[0].Client.PutAsync("/v1/kv/a", "2")).IsSuccessStatusCode
        );
        await Eventually.HoldsAsync("the wrong node is quarantined", async () =>
            (string?)(await StatusAsync(wrong))["phase"] == "quarantined"
        );
    }

    /// <summary>
    /// Corrupts a node's state as no entry could: adds a revision that no write made, which the next entry reveals.
    /// </summary>
    private static void Corrupt(TestServer server)
    {
        const BindingFlags Hidden = BindingFlags.Instance | BindingFlags.NonPublic | BindingFlags.Public;
        object node = server.Service<LocalNode>().Replica!;
        object store = node.GetType().GetProperty("Store", Hidden)!.GetValue(node)!;
        object state = store.GetType().GetField("_state", Hidden)!.GetValue(store)!;
        PropertyInfo revision = state.GetType().GetProperty("Revision", Hidden)!;
        revision.SetValue(state, (long)revision.GetValue(state)! + 1);
    }

    private static async Task<JsonObject> StatusAsync(TestServer server) =>
        JsonNode.Parse(await server.Client.GetStringAsync("/v1/status"))!.AsObject();
}
