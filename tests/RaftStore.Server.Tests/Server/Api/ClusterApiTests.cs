using System.Net;
using System.Net.Http.Headers;
using System.Text.Json.Nodes;
using RaftStore.Server.Telemetry;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

public sealed class ClusterApiTests(OneNode node) : IClassFixture<OneNode>
{
    [Fact]
    public async Task Cluster_OneMember_DescribesIt()
    {
        JsonObject cluster = await node.Client.GetAsync("/v1/cluster").JsonAsync();

        Assert.Equal(["clusterId", "leader", "term", "commitIndex", "members"], cluster.Select(member => member.Key));
        Assert.Matches("^[0-9a-f]{16}$", (string)cluster["clusterId"]!);
        Assert.Equal("solo", (string?)cluster["leader"]);
        JsonObject member = Assert.Single(cluster["members"]!.AsArray())!.AsObject();
        Assert.Equal(
            [
                "id",
                "name",
                "role",
                "peer",
                "client",
                "matchIndex",
                "appliedIndex",
                "lag",
                "healthy",
                "lastContactMs",
                "hasLogSpace",
                "hasMemory",
                "version",
            ],
            member.Select(field => field.Key)
        );
        Assert.Equal(
            ("1", "solo", "voter", true),
            ((string?)member["id"], (string?)member["name"], (string?)member["role"], (bool)member["healthy"]!)
        );
        Assert.True((long)member["matchIndex"]! >= (long)cluster["commitIndex"]! - (long)member["lag"]!);
    }

    [Fact]
    public async Task ClusterHeader_OfAnotherCluster_Is421()
    {
        string key = OneNode.Key();
        string id = (string)(await node.Client.GetAsync("/v1/cluster").JsonAsync())["clusterId"]!;

        RawResponse refused = await PutAsync("00000000000000aa");
        Assert.Contains(id, ProblemAssert.Is(ProblemType.WrongCluster, refused, isWrite: true));
        Assert.Equal(id, refused.Headers["RaftStore-Cluster"]);
        Assert.Equal(HttpStatusCode.NotFound, (await node.Client.GetAsync($"/v1/kv/{key}")).StatusCode);

        RawResponse taken = await PutAsync(id);
        Assert.Equal((200, id), (taken.Status, taken.Headers["RaftStore-Cluster"]));

        Task<RawResponse> PutAsync(string cluster) =>
            node.RawAsync(
                $"PUT /v1/kv/{key} HTTP/1.1\r\nHost: localhost\r\nRaftStore-Cluster: {cluster}\r\nContent-Length: 1\r\nConnection: close\r\n\r\nx"
            );
    }

    [Fact]
    public async Task Status_Node_ShowsItsState()
    {
        long revision = await node.PutAsync(OneNode.Key(), "x");

        JsonObject status = await node.Client.GetAsync("/v1/status").JsonAsync();

        Assert.Equal(
            ("1", "solo", "running", "leader", "solo"),
            (
                (string?)status["id"],
                (string?)status["name"],
                (string?)status["phase"],
                (string?)status["role"],
                (string?)status["leader"]
            )
        );
        Assert.True((long)status["revision"]! >= revision);
        Assert.True((long)status["appliedIndex"]! >= revision);
        Assert.True((long)status["keys"]! > 0);
        Assert.True((long)status["bytes"]! > 0);
        Assert.True((bool)status["hasLogSpace"]!);
        Assert.True((bool)status["hasMemory"]!);
        Assert.False((bool)status["quota"]!["alarm"]!);
        Assert.InRange((long)status["quota"]!["usedBytes"]!, 1, (long)status["quota"]!["limitBytes"]!);
        Assert.InRange((long)status["memory"]!["usedBytes"]!, 1, (long)status["memory"]!["limitBytes"]!);
        foreach (
            string name in new[]
            {
                "term",
                "commitIndex",
                "durableIndex",
                "firstIndex",
                "snapshotIndex",
                "compactedRevision",
                "uptimeMs",
            }
        )
        {
            Assert.True((long)status[name]! >= 0, name);
        }

        Assert.NotEmpty((string)status["version"]!);
        Assert.Equal(["p50Us", "p99Us", "maxUs"], status["syncLatency"]!.AsObject().Select(member => member.Key));
    }

    [Fact]
    public async Task Status_StateHash_IsShownAtARecordedIndex()
    {
        string prefix = OneNode.Key();
        foreach (int[] some in Enumerable.Range(0, 1000).Chunk(100))
        {
            await Task.WhenAll(some.Select(number => node.PutAsync($"{prefix}{number}", "")));
        }

        JsonObject status = await node.Client.GetAsync("/v1/status").JsonAsync();
        long index = (long)status["stateHash"]!["index"]!;
        JsonObject same = await node.Client.GetAsync($"/v1/status?at={index}").JsonAsync();

        Assert.True(index > 0 && index % 1000 == 0);
        Assert.Matches("^[0-9a-f]{32}$", (string)status["stateHash"]!["hash"]!);
        Assert.Equal((string)status["stateHash"]!["hash"]!, (string)same["stateHash"]!["hash"]!);
        await ProblemAssert.IsAsync(ProblemType.HashNotRecorded, await node.Client.GetAsync("/v1/status?at=1"));
    }

    // Defect: the response said that no node responds at that address.
    [Fact]
    public async Task MemberAdded_NameTakenAndNobodyThere_SaysThatTheNameIsTaken()
    {
        using HttpResponseMessage response = await node.Client.PostAsync(
            "/v1/cluster/members",
            new StringContent("""{"name":"solo","peer":"127.0.0.1:1"}""", new MediaTypeHeaderValue("application/json"))
        );

        string detail = await ProblemAssert.IsAsync(ProblemType.MemberConflict, response);
        Assert.StartsWith("The name solo is taken", detail);
    }

    [Theory]
    [InlineData("/livez")]
    [InlineData("/readyz")]
    public async Task Health_OfAReadyNode_IsOk(string path)
    {
        Assert.Equal("ok\n", await node.Client.GetStringAsync(path));
        Assert.Matches(@"^(\[\+\]\w+ ok\n)+ok\n$", await node.Client.GetStringAsync(path + "?verbose"));

        // etcd 3.5.30 has these paths and parameters, and manifests use them.
        Assert.Equal("ok\n", await node.Client.GetStringAsync(path + "/serializable_read"));
        Assert.DoesNotContain(
            "serializable",
            await node.Client.GetStringAsync(path + "?verbose&exclude=serializable_read&x=1")
        );
        Assert.Equal(HttpStatusCode.OK, (await node.SendAsync(HttpMethod.Head, path)).StatusCode);
    }

    [Fact]
    public async Task Root_Get_SaysWhatThisIsAndWhereToLook()
    {
        using HttpResponseMessage response = await node.Client.GetAsync("/");

        Assert.Equal("text/plain", response.Content.Headers.ContentType?.MediaType);
        Assert.Matches("(?s)^RaftStore .*/v1/kv.*/v1/status", await response.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task Metrics_Scrape_IsPrometheusText()
    {
        await node.PutAsync(OneNode.Key(), "x");
        await node.Client.GetAsync("/v1/kv/none");

        using HttpResponseMessage response = await node.Client.GetAsync("/metrics");
        string text = await response.Content.ReadAsStringAsync();

        Assert.Equal(PrometheusExporter.MediaType, response.Content.Headers.ContentType?.ToString());
        Assert.All(text.Split('\n', StringSplitOptions.RemoveEmptyEntries), line =>
            Assert.Matches(
                @"^(# (HELP|TYPE) [a-z_]+ .+|[a-z_]+(\{[a-z_]+=""[^""]*""(,[a-z_]+=""[^""]*"")*\})? (\+Inf|[0-9.E+-]+))$",
                line
            )
        );
        Assert.Contains("raftstore_raft_role{role=\"leader\"} 1\n", text);
        Assert.Matches("raftstore_http_requests_total\\{route=\"key\",method=\"PUT\",status=\"200\"\\} [1-9]", text);
        Assert.Matches("raftstore_http_requests_total\\{route=\"key\",method=\"GET\",status=\"404\"\\} [1-9]", text);
        Assert.Matches(
            "raftstore_http_request_duration_seconds_bucket\\{route=\"key\",method=\"PUT\",le=\"\\+Inf\"\\} [1-9]",
            text
        );
        Assert.Matches("raftstore_raft_proposals_total [1-9]", text);
        Assert.Matches("raftstore_store_revision [1-9]", text);
        Assert.Matches("process_resident_memory_bytes [1-9]", text);
    }
}
