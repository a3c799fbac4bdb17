using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Contracts;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary>The API in a cluster of three: before the others start, with them, and after they are gone.</summary>
public sealed class ThreeNodesTests
{
    private readonly string[] _names = ["n1", "n2", "n3"];
    private readonly int[] _clientPorts = [Ports.Next(), Ports.Next(), Ports.Next()];
    private readonly int[] _peerPorts = [Ports.Next(), Ports.Next(), Ports.Next()];

    [Fact]
    public async Task Api_FormingReadyAndWithoutMajority_ReportsEachState()
    {
        await using TestServer first = Start(0);
        await SaysThatItIsFormingAsync(first);
        TestServer second = Start(1);
        TestServer third = Start(2);
        TestServer[] all = [first, second, third];
        await Task.WhenAll(all.Select(server => server.BecomesReadyAsync()));
        await ServesFromEveryNodeAsync(all);
        await TransactsFromEveryNodeAsync(all);
        await RenewsInMemoryThroughEveryNodeAsync(all);
        await RedirectsToTheLeaderAsync(all);
        using StreamReader watch = new(await first.Client.GetStreamAsync("/v1/watch?key=shared&progress=100ms"));
        await second.DisposeAsync();
        await third.DisposeAsync();
        await KeepsToStaleReadsAsync(first);

        // Defect: it reported progress for ever, so its client never moved to a node that gets changes.
        Assert.StartsWith("event: progress", await watch.ReadToEndAsync().WaitAsync(TimeSpan.FromMinutes(1)));
    }

    private static async Task SaysThatItIsFormingAsync(TestServer server)
    {
        await Eventually.HoldsAsync("the status names who is missing", async () =>
            ((string?)(await JsonAsync(server, "/v1/status"))["detail"])!.Contains("n2")
        );
        JsonObject status = await JsonAsync(server, "/v1/status");
        Assert.Equal(("n1", "forming"), ((string?)status["name"], (string?)status["phase"]));
        using HttpResponseMessage read = await server.Client.GetAsync("/v1/kv/x");
        await ProblemAssert.IsAsync(ProblemType.Forming, read);
        Assert.Equal(("1", "n1"), (read.Header("Retry-After"), read.Header("RaftStore-Node")));
        await ProblemAssert.IsAsync(ProblemType.Forming, await server.Client.PutAsync("/v1/kv/x", "x"));
        await ProblemAssert.IsAsync(ProblemType.Forming, await server.Client.GetAsync("/v1/kv?consistency=stale"));
        await ProblemAssert.IsAsync(ProblemType.Forming, await server.Client.GetAsync("/v1/cluster"));
        using HttpResponseMessage ready = await server.Client.GetAsync("/readyz?verbose");
        Assert.Equal(503, (int)ready.StatusCode);
        Assert.StartsWith(
            "[+]data_corruption ok\n[-]serializable_read failed: ",
            await ready.Content.ReadAsStringAsync()
        );
        await ProblemAssert.IsAsync(ProblemType.NotReady, await server.Client.GetAsync("/readyz"));
        Assert.Equal("ok\n", await server.Client.GetStringAsync("/livez"));
        Assert.Contains(
            "{check=\"serializable_read\",impact=\"out-of-service\"} 1\n",
            await server.Client.GetStringAsync("/metrics")
        );
    }

    // A slow machine may send any renewal through the log, and may leave any query without a response. So each must
    // succeed only once.
    private static async Task RenewsInMemoryThroughEveryNodeAsync(TestServer[] all)
    {
        using StringContent grant = new("""{"ttl":"1h","id":"7"}""", null, "application/json");
        (await all[0].Client.PostAsync("/v1/leases", grant)).EnsureSuccessStatusCode();
        foreach (TestServer server in all)
        {
            await Eventually.HoldsAsync("a renewal writes no entry", async () =>
            {
                long before = (long)(await JsonAsync(server, "/v1/status"))["appliedIndex"]!;
                using HttpResponseMessage renewed = await server.Client.PostAsync("/v1/leases/7/keepalive", null);
                return renewed.IsSuccessStatusCode
                    && (long)(await JsonAsync(server, "/v1/status"))["appliedIndex"]! == before;
            });
        }

        foreach (TestServer server in all)
        {
            await Eventually.HoldsAsync("the remaining time falls", async () =>
                ApiDuration.TryParse(
                    (string?)(await JsonAsync(server, "/v1/leases"))["leases"]?[0]!["remaining"],
                    out long ms
                )
                && ms < 3_600_000
            );
        }

        (await all[0].Client.DeleteAsync("/v1/leases/7")).EnsureSuccessStatusCode();
        await ProblemAssert.IsAsync(
            ProblemType.LeaseNotFound,
            await all[1].Client.PostAsync("/v1/leases/7/keepalive", null)
        );
    }

    private static async Task ServesFromEveryNodeAsync(TestServer[] all)
    {
        foreach (TestServer writer in all)
        {
            string value = $"{writer.BaseAddress}";
            using HttpResponseMessage put = await writer.Client.PutAsync("/v1/kv/shared", value);
            Assert.Equal(HttpStatusCode.OK, put.StatusCode);
            foreach (TestServer reader in all)
            {
                Assert.Equal(value, await reader.Client.GetStringAsync("/v1/kv/shared"));
                string revision = put.Header("RaftStore-Revision");
                Assert.Equal(
                    value,
                    await reader.Client.GetStringAsync($"/v1/kv/shared?consistency=stale&min_revision={revision}")
                );
            }
        }

        JsonObject[] clusters = await Task.WhenAll(all.Select(server => JsonAsync(server, "/v1/cluster")));
        Assert.All(clusters, cluster => Assert.Equal((string?)clusters[0]["leader"], (string?)cluster["leader"]));
        Assert.Equal(["n1", "n2", "n3"], clusters[0]["members"]!.AsArray().Select(member => (string?)member!["name"]));
        Assert.All(clusters[0]["members"]!.AsArray(), member =>
            Assert.StartsWith("http://127.0.0.1:", (string?)member!["client"])
        );
    }

    private static async Task TransactsFromEveryNodeAsync(TestServer[] all)
    {
        const string Body = """
            {"encoding":"utf8","compare":[{"key":"counted","target":"version","op":"<","value":2}],
             "success":[{"put":{"key":"counted","value":"x"}},{"txn":{"success":[{"get":{"key":"counted"}}]}}],"failure":[{"get":{"key":"counted"}}]}
            """;
        foreach ((TestServer server, int count) in all.Select((server, index) => (server, index + 1)))
        {
            using HttpResponseMessage response = await server.Client.PostAsync(
                "/v1/txn?explain=true",
                new StringContent(Body, Encoding.UTF8, "application/json")
            );
            Assert.Equal(HttpStatusCode.OK, response.StatusCode);
            JsonObject json = await response.JsonAsync();
            JsonNode responses = json["responses"]!;
            JsonNode read = count <= 2 ? responses[1]!["txn"]!["responses"]![0]! : responses[0]!;
            Assert.Equal(
                (count <= 2, Math.Min(count, 2)),
                ((bool)json["succeeded"]!, (int)read["get"]!["items"]![0]!["version"]!)
            );
            Assert.Equal(count <= 2 ? null : 2, (int?)json["explain"]?["saw"]!["version"]);
        }
    }

    private async Task RedirectsToTheLeaderAsync(TestServer[] all)
    {
        string leader = (string)(await JsonAsync(all[0], "/v1/cluster"))["leader"]!;
        int leaderIndex = Array.IndexOf(_names, leader);
        TestServer follower = all[(leaderIndex + 1) % all.Length];
        const string Target = "/v1/kv/a%252Fb?redirect=true&prev=true";

        using HttpResponseMessage redirect = await follower.Client.PutAsync(Target, "x");
        using HttpResponseMessage read = await follower.Client.GetAsync("/v1/kv/shared?redirect=true");
        using HttpResponseMessage list = await follower.Client.GetAsync("/v1/kv?prefix=s&redirect");

        Assert.Equal(HttpStatusCode.TemporaryRedirect, redirect.StatusCode);
        Assert.Equal(
            $"http://127.0.0.1:{_clientPorts[leaderIndex]}{Target}",
            redirect.Headers.Location?.OriginalString
        );
        Assert.Equal("not-applied", (string?)(await redirect.JsonAsync())["outcome"]);
        Assert.Equal(leader, redirect.Header("RaftStore-Leader"));
        Assert.Equal(
            (HttpStatusCode.TemporaryRedirect, HttpStatusCode.TemporaryRedirect),
            (read.StatusCode, list.StatusCode)
        );
        using HttpResponseMessage lease = await follower.Client.PostAsync("/v1/leases?redirect=true", "{}");
        using HttpResponseMessage watch = await follower.Client.GetAsync("/v1/watch?prefix=s&redirect");
        Assert.Equal(
            (HttpStatusCode.TemporaryRedirect, HttpStatusCode.TemporaryRedirect),
            (lease.StatusCode, watch.StatusCode)
        );
        using HttpResponseMessage followed = await follower.Client.PutAsync(redirect.Headers.Location, "x");
        Assert.Equal(HttpStatusCode.OK, followed.StatusCode);
    }

    private static async Task KeepsToStaleReadsAsync(TestServer last)
    {
        await Eventually.HoldsAsync("the node notices that nobody leads", async () =>
            (await JsonAsync(last, "/v1/status"))["leader"] is null
        );

        using HttpResponseMessage stale = await last.Client.GetAsync("/v1/kv/shared?consistency=stale");
        using HttpResponseMessage list = await last.Client.GetAsync("/v1/kv?consistency=stale&prefix=shared");
        using HttpResponseMessage tooStale = await last.Client.GetAsync(
            "/v1/kv/shared?consistency=stale&max_staleness=0ms"
        );
        using HttpResponseMessage read = await last.Client.GetAsync("/v1/kv/shared");
        using HttpResponseMessage write = await last.Client.PutAsync("/v1/kv/shared", "lost");

        Assert.Equal(HttpStatusCode.OK, stale.StatusCode);
        Assert.True(long.Parse(stale.Header("RaftStore-Staleness-Ms")) > 0);
        Assert.False(stale.Headers.Contains("RaftStore-Leader"));
        await ProblemAssert.IsAsync(ProblemType.TooStale, tooStale);
        Assert.Equal("1", tooStale.Header("Retry-After"));
        Assert.True(long.Parse(tooStale.Header("RaftStore-Staleness-Ms")) > 0);
        Assert.Equal(1, (int)(await list.JsonAsync())["count"]!);
        await ProblemAssert.IsAsync(
            read.StatusCode == HttpStatusCode.GatewayTimeout ? ProblemType.Timeout : ProblemType.NoLeader,
            read
        );
        Assert.Contains(write.StatusCode, new[] { HttpStatusCode.ServiceUnavailable, HttpStatusCode.GatewayTimeout });
        Assert.Equal(
            write.StatusCode == HttpStatusCode.GatewayTimeout ? "unknown" : "not-applied",
            (string?)(await write.JsonAsync())["outcome"]
        );
        await ProblemAssert.IsAsync(ProblemType.NotReady, await last.Client.GetAsync("/readyz"));
        Assert.Equal("ok\n", await last.Client.GetStringAsync("/livez"));
        JsonObject cluster = await JsonAsync(last, "/v1/cluster");
        Assert.Null(cluster["leader"]);
        Assert.Equal(3, cluster["members"]!.AsArray().Count);
    }

    private TestServer Start(int index) =>
        TestServer.Start(
            ("name", _names[index]),
            ("listen", $"http://127.0.0.1:{_clientPorts[index]}"),
            ("peer-listen", $"127.0.0.1:{_peerPorts[index]}"),
            ("cluster", string.Join(',', _names.Select((name, other) => $"{name}=127.0.0.1:{_peerPorts[other]}"))),
            ("heartbeat-interval", "50ms"),
            ("election-timeout-min", "500ms"),
            ("request-timeout", "3s")
        );

    private static async Task<JsonObject> JsonAsync(TestServer server, string target) =>
        await server.Client.GetAsync(target).JsonAsync();
}
