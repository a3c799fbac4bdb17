using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>etcd's JSON gateway, as Patroni and APISIX use it.</summary>
public sealed class JsonGatewayTests(OneNode node) : IClassFixture<OneNode>
{
    [Fact]
    public async Task Calls_SnakeAndCamelCase_GetTheSameResponsesAsFromEtcd()
    {
        string key = OneNode.Key();
        JsonObject put = await CallAsync("/v3/kv/put", $$"""{"key":"{{Base64(key)}}","value":"{{Base64("v")}}"}""");
        Assert.Equal(
            ["cluster_id", "member_id", "raft_term", "revision"],
            put["header"]!.AsObject().Select(field => field.Key).Order()
        );
        Assert.All(put["header"]!.AsObject(), field => Assert.Equal(JsonValueKind.String, field.Value!.GetValueKind()));

        foreach (string end in new[] { "range_end", "rangeEnd" })
        {
            JsonObject range = await CallAsync(
                "/v3/kv/range",
                $$"""{"key":"{{Base64(key)}}","{{end}}":"{{Base64(key + "~")}}"}"""
            );
            Assert.Equal(("1", Base64("v")), ((string?)range["count"], (string?)range["kvs"]![0]!["value"]));
            Assert.False(range.ContainsKey("more"));
        }

        string txn = $$$"""
            {"compare":[{"key":"{{{Base64(key)}}}","target":"CREATE","createRevision":"0"}],
             "failure":[{"requestDeleteRange":{"key":"{{{Base64(key)}}}"}}]}
            """;
        Assert.Equal(
            "1",
            (string?)(await CallAsync("/v3beta/kv/txn", txn))["responses"]![0]!["response_delete_range"]!["deleted"]
        );
    }

    [Fact]
    public async Task Refusal_HasEtcdsFields()
    {
        using HttpResponseMessage response = await node.Client.PostAsync("/v3/kv/put", "{}");

        JsonObject error = await response.JsonAsync();
        Assert.Equal(
            (HttpStatusCode.BadRequest, "etcdserver: key is not provided", 3),
            (response.StatusCode, (string?)error["error"], (int)error["code"]!)
        );
        Assert.Equal((string?)error["error"], (string?)error["message"]);
    }

    [Fact]
    public async Task Resign_WithoutALeaderKey_IsRefusedInEtcdsWords()
    {
        using HttpResponseMessage response = await node.Client.PostAsync("/v3/election/resign", "{}");

        Assert.Contains("""\"leader\" field must be provided""", await response.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task Watch_Stream_HasAnObjectForEachResponse()
    {
        string key = OneNode.Key();
        using HttpRequestMessage request = new(HttpMethod.Post, "/v3/watch")
        {
            Content = new StringContent($$$"""{"create_request":{"key":"{{{Base64(key)}}}"}}"""),
        };
        using HttpResponseMessage response = await node.Client.SendAsync(
            request,
            HttpCompletionOption.ResponseHeadersRead
        );
        using StreamReader lines = new(await response.Content.ReadAsStreamAsync());
        Assert.True((bool)JsonNode.Parse((await lines.ReadLineAsync())!)!["result"]!["created"]!);

        await node.PutAsync(key, "v");

        JsonNode change = JsonNode.Parse((await lines.ReadLineAsync())!)!["result"]!["events"]![0]!;
        Assert.Equal((Base64("v"), false), ((string?)change["kv"]!["value"], change.AsObject().ContainsKey("type")));
    }

    [Fact]
    public async Task VersionAndHealth_RespondLikeEtcd()
    {
        // With RejectOldCluster, the Go client 3.7.1 wants 3.6.0 or later in Status (checkVersion in
        // client/v3/client.go). kubeadm 1.34.3 wants 3.5.24.
        JsonNode version = JsonNode.Parse(await node.Client.GetStringAsync("/version"))!;
        Assert.Equal(("3.6.5", "3.6.0"), ((string?)version["etcdserver"], (string?)version["etcdcluster"]));
        Assert.Equal(
            "3.6.5",
            (string?)(await node.Client.PostAsync("/v3/maintenance/status", content: null).JsonAsync())["version"]
        );
        Assert.Equal("""{"health":"true","reason":""}""", await node.Client.GetStringAsync("/health"));

        await using TestServer later = await TestServer.StartReadyAsync(("etcd-version", "3.7.1"));
        Assert.Equal(
            """{"etcdserver":"3.7.1","etcdcluster":"3.7.0","storage":"3.7.0"}""",
            await later.Client.GetStringAsync("/version")
        );
        Assert.Equal(
            "3.7.1",
            (string?)(await later.Client.PostAsync("/v3/maintenance/status", content: null).JsonAsync())["version"]
        );
    }

    // All of this is valid by protobuf's JSON mapping, and etcd 3.5.30 takes it.
    [Theory]
    [InlineData("""{"key":"bWFwcGluZw==","rangeEnd":"bWFwcGluaA==","keys_only":true}""")]
    [InlineData("""{"key":"bWFwcGluZw==","other":{"a":[1]},"keysOnly":true}""")]
    [InlineData(
        """{"key":"bWFwcGluZw==","limit":null,"sort_order":null,"count_only":null,"range_end":null,"keys_only":true}"""
    )]
    [InlineData(
        """{"key":"bWFwcGluZw==","limit":"5","revision":0,"sort_order":1,"sortTarget":"KEY","keys_only":true}"""
    )]
    [InlineData("""{"key":"bWFwcGluZw==","keys_only":true} and more""")]
    public async Task Request_AnyFormOfTheMapping_IsRead(string body)
    {
        await node.Client.PutAsync("/v1/kv/mapping", "v");

        JsonNode key = Assert.Single(
            (await node.Client.PostAsync("/v3/kv/range", body).JsonAsync())["kvs"]!.AsArray()
        )!;

        Assert.Equal(("bWFwcGluZw==", null), ((string?)key["key"], key["value"]));
    }

    // APISIX's client lists leases so.
    [Theory]
    [InlineData("maintenance/status", "dbSizeQuota")]
    [InlineData("maintenance/hashkv", "hash_revision")]
    [InlineData("maintenance/hash", "hash")]
    [InlineData("cluster/member/list", "members")]
    [InlineData("lease/leases", "header")]
    public async Task Request_NoBody_IsOneWithoutFields(string path, string field) =>
        Assert.NotNull((await node.Client.PostAsync("/v3/" + path, content: null).JsonAsync())[field]);

    // Net::Etcd 0.022 takes the first HTTP chunk for the whole body.
    [Theory]
    [InlineData(10)]
    [InlineData(5000)]
    [InlineData(OneNode.MaxValueBytes)]
    public async Task Response_OfAnyLength_IsNotChunked(int valueBytes)
    {
        string key = OneNode.Key();
        await node.Client.PutAsync($"/v1/kv/{key}", new ByteArrayContent(new byte[valueBytes]));
        string range = $$"""{"request_range":{"key":"{{Base64(key)}}"} }""";

        using HttpResponseMessage response = await node.Client.PostAsync(
            "/v3/kv/txn",
            new StringContent($$"""{"success":[{{range}},{{range}}]}""")
        );

        Assert.Null(response.Headers.TransferEncodingChunked);
        JsonNode last = JsonNode.Parse(await response.Content.ReadAsStringAsync())!["responses"]![1]!;
        Assert.Equal(
            valueBytes,
            Convert.FromBase64String((string)last["response_range"]!["kvs"]![0]!["value"]!).Length
        );
    }

    // lua-resty-etcd counts any status from 500 against the endpoint's health.
    [Fact]
    public async Task Path_Unknown_Is404AsInEtcd()
    {
        using HttpResponseMessage response = await node.Client.PostAsync("/v3/kv/rag", new StringContent("{}"));

        JsonNode error = JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
        Assert.Equal(HttpStatusCode.NotFound, response.StatusCode);
        Assert.Equal((5, "Not Found"), ((int)error["code"]!, (string?)error["message"]));
    }

    // etcd3gw 2.4.2 parses each HTTP chunk as one document. APISIX's client compares error.http_code with a number.
    [Fact]
    public async Task Watch_UntilTheNodeStops_IsOneChunkForEachMessage()
    {
        TestServer server = await TestServer.StartReadyAsync();
        const string Body = """{"create_request":{"key":"aw=="}}""";
        using TcpClient client = new("127.0.0.1", server.BaseAddress.Port) { ReceiveTimeout = 60_000 };
        await client
            .GetStream()
            .WriteAsync(
                Encoding.ASCII.GetBytes(
                    $"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: {Body.Length}\r\n\r\n{Body}"
                )
            );
        using StreamReader response = new(client.GetStream());
        Assert.Contains(
            "X-Accel-Buffering: no",
            Enumerable.InfiniteSequence(0, 1).Select(_ => response.ReadLine()).TakeWhile(line => line != "").ToList()
        );
        Assert.True((bool)NextChunk()["result"]!["created"]!);

        foreach (int bytes in new[] { 10, 3500, 1_000_000 })
        {
            await server.Client.PutAsync("/v1/kv/k", new ByteArrayContent(new byte[bytes]));
            Assert.Equal(
                bytes,
                Convert.FromBase64String((string)NextChunk()["result"]!["events"]![0]!["kv"]!["value"]!).Length
            );
        }

        await server.DisposeAsync();
        JsonNode error = NextChunk()["error"]!;
        Assert.Equal((14, 14, 503), ((int)error["code"]!, (int)error["grpc_code"]!, (int)error["http_code"]!));
        Assert.All(["message", "http_status"], name => Assert.NotEmpty((string)error[name]!));

        JsonNode NextChunk()
        {
            char[] chunk = new char[Convert.ToInt32(response.ReadLine(), 16) + 2];
            response.ReadBlock(chunk);
            return JsonNode.Parse(new string(chunk))!;
        }
    }

    [Fact]
    public async Task EveryMethod_EmptyRequest_IsUnderstood()
    {
        IEnumerable<string> paths = MappedRoute
            .Of(node.Server)
            .Where(route => route.Path.StartsWith("/v3/"))
            .Select(route => route.Path);
        Assert.NotEmpty(paths);

        foreach (string path in paths)
        {
            if (path.Split('/')[^1] is "lock" or "campaign" or "observe" or "watch")
            {
                // These wait for something.
                continue;
            }

            using HttpRequestMessage request = new(HttpMethod.Post, path) { Content = new StringContent("{}") };
            using HttpResponseMessage response = await node.Client.SendAsync(
                request,
                HttpCompletionOption.ResponseHeadersRead
            );
            Assert.Equal((path, "application/json"), (path, response.Content.Headers.ContentType?.MediaType));
        }
    }

    [Fact]
    public async Task EtcdApi_Off_IsNotServed()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("etcd-api", "off"));
        using EtcdCaller etcd = new(server.BaseAddress);

        Assert.Equal(HttpStatusCode.NotFound, (await server.Client.GetAsync("/version")).StatusCode);
        Assert.Equal(
            StatusCode.Unimplemented,
            (await etcd.RefusalAsync(EtcdMethods.Range, new RangeRequest { Key = EtcdCaller.Bytes("a") })).Code
        );
    }

    private static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    private async Task<JsonObject> CallAsync(string path, string body)
    {
        using HttpResponseMessage response = await node.Client.PostAsync(path, body);
        await response.AssertSuccessAsync();
        return await response.JsonAsync();
    }
}
