using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Etcd;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>etcd's JSON gateway, as Patroni and APISIX use it.</summary>
[Collection(OneNodeCollection.Name)]
public sealed class JsonGatewayTests(OneNode node)
{
    [Fact]
    public async Task Calls_SnakeAndCamelCase_AreAnsweredAsEtcdDoes()
    {
        string key = OneNode.Key();
        JsonObject put = await CallAsync("/v3/kv/put", $$"""{"key":"{{Base64(key)}}","value":"{{Base64("v")}}"}""");
        Assert.Equal(["cluster_id", "member_id", "raft_term", "revision"], put["header"]!.AsObject().Select(field => field.Key).Order());
        Assert.All(put["header"]!.AsObject(), field => Assert.Equal(System.Text.Json.JsonValueKind.String, field.Value!.GetValueKind()));

        foreach (string end in new[] { "range_end", "rangeEnd" })
        {
            JsonObject range = await CallAsync("/v3/kv/range", $$"""{"key":"{{Base64(key)}}","{{end}}":"{{Base64(key + "~")}}"}""");
            Assert.Equal(("1", Base64("v")), ((string?)range["count"], (string?)range["kvs"]![0]!["value"]));
            Assert.False(range.ContainsKey("more"));
        }

        string txn = $$$"""
            {"compare":[{"key":"{{{Base64(key)}}}","target":"CREATE","createRevision":"0"}],
             "failure":[{"requestDeleteRange":{"key":"{{{Base64(key)}}}"}}]}
            """;
        Assert.Equal("1", (string?)(await CallAsync("/v3beta/kv/txn", txn))["responses"]![0]!["response_delete_range"]!["deleted"]);
    }

    [Fact]
    public async Task Refusal_HasEtcdsFields()
    {
        using HttpResponseMessage answer = await node.Client.PostAsync("/v3/kv/put", new StringContent("{}"));

        JsonObject error = await OneNode.JsonAsync(answer);
        Assert.Equal((HttpStatusCode.BadRequest, "etcdserver: key is not provided", 3), (answer.StatusCode, (string?)error["error"], (int)error["code"]!));
        Assert.Equal((string?)error["error"], (string?)error["message"]);
    }

    [Fact]
    public async Task Resign_WithoutALeaderKey_IsRefusedInEtcdsWords()
    {
        using HttpResponseMessage answer = await node.Client.PostAsync("/v3/election/resign", new StringContent("{}"));

        Assert.Contains("""\"leader\" field must be provided""", await answer.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Watch_Stream_HasAnObjectForEachAnswer()
    {
        string key = OneNode.Key();
        using HttpRequestMessage request = new(HttpMethod.Post, "/v3/watch")
        {
            Content = new StringContent($$$"""{"create_request":{"key":"{{{Base64(key)}}}"}}"""),
        };
        using HttpResponseMessage answer = await node.Client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        using StreamReader lines = new(await answer.Content.ReadAsStreamAsync());
        Assert.True((bool)JsonNode.Parse((await lines.ReadLineAsync())!)!["result"]!["created"]!);

        await node.PutAsync(key, "v");

        JsonNode change = JsonNode.Parse((await lines.ReadLineAsync())!)!["result"]!["events"]![0]!;
        Assert.Equal((Base64("v"), false), ((string?)change["kv"]!["value"], change.AsObject().ContainsKey("type")));
    }

    [Fact]
    public async Task VersionAndHealth_AnswerLikeEtcd()
    {
        JsonNode version = JsonNode.Parse(await node.Client.GetStringAsync("/version"))!;
        Assert.All(["etcdserver", "etcdcluster"], name => Assert.InRange(Version.Parse((string)version[name]!), new Version(3, 5, 13), new Version(3, 6)));
        Assert.Equal("""{"health":"true"}""", await node.Client.GetStringAsync("/health"));
    }

    [Fact]
    public async Task Request_UnknownField_IsNamed()
    {
        using HttpResponseMessage answer = await node.Client.PostAsync("/v3/kv/range", new StringContent("{\"kye\":\"YQ==\"}"));

        Assert.Equal((400, "unknown field \"kye\""), ((int)answer.StatusCode, (string?)(await OneNode.JsonAsync(answer))["error"]));
    }

    [Fact]
    public async Task EveryMethod_EmptyRequest_IsUnderstood()
    {
        IEnumerable<string> paths = node.Server.Service<EtcdApi>().Routes.Where(route => route.Path.StartsWith("/v3/", StringComparison.Ordinal))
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
            using HttpResponseMessage answer = await node.Client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
            Assert.Equal((path, "application/json"), (path, answer.Content.Headers.ContentType?.MediaType));
        }
    }

    [Fact]
    public async Task EtcdApi_Off_IsNotServed()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("etcd-api", "off"));
        using EtcdCaller etcd = new(server.BaseAddress);

        Assert.Equal(HttpStatusCode.NotFound, (await server.Client.GetAsync("/version")).StatusCode);
        Assert.Equal(StatusCode.Unimplemented, (await etcd.RefusalAsync(EtcdMethods.Range, new RangeRequest { Key = EtcdCaller.Bytes("a") })).Code);
    }

    private static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    private async Task<JsonObject> CallAsync(string path, string body)
    {
        using HttpResponseMessage answer = await node.Client.PostAsync(path, new StringContent(body));
        Assert.True(answer.IsSuccessStatusCode, await answer.Content.ReadAsStringAsync());
        return await OneNode.JsonAsync(answer);
    }
}
