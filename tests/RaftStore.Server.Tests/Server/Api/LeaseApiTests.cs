using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Contracts;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary><c>/v1/leases</c>, and writes with <c>ttl</c> or <c>lease</c>.</summary>
public sealed class LeaseApiTests(OneNode node) : IClassFixture<OneNode>
{
    [Fact]
    public async Task Lease_GrantedUsedAndRevoked_DeletesItsKeys()
    {
        string key = OneNode.Key();
        string id = await GrantAsync("""{"ttl":"60s"}""");
        await SendAsync(HttpMethod.Put, $"/v1/kv/{key}?lease={id}", HttpStatusCode.OK);

        JsonNode lease = await SendAsync(HttpMethod.Get, $"/v1/leases/{id}?keys=true&encoding=utf8", HttpStatusCode.OK);
        Assert.Equal(
            (id, "1m", "utf8", key),
            ((string?)lease["id"], (string?)lease["ttl"], (string?)lease["encoding"], (string?)lease["keys"]![0])
        );
        Assert.True(
            ApiDuration.TryParse((string?)lease["remaining"], out long remainingMs) && remainingMs is > 0 and <= 60_000,
            $"{lease}"
        );
        Assert.Equal(id, (string?)(await ItemAsync(key))["lease"]);
        Assert.Contains(
            id,
            (await SendAsync(HttpMethod.Get, "/v1/leases", HttpStatusCode.OK))["leases"]!
                .AsArray()
                .Select(one => (string?)one!["id"])
        );
        Assert.Equal(
            """{"id":"ID","ttl":"1m"}""".Replace("ID", id),
            (await SendAsync(HttpMethod.Post, $"/v1/leases/{id}/keepalive", HttpStatusCode.OK)).ToJsonString()
        );

        Assert.Equal(1, (long)(await SendAsync(HttpMethod.Delete, $"/v1/leases/{id}", HttpStatusCode.OK))["deleted"]!);

        Assert.Equal(HttpStatusCode.NotFound, (await node.Client.GetAsync($"/v1/kv/{key}")).StatusCode);
        foreach (
            (HttpMethod method, string target) in new[]
            {
                (HttpMethod.Get, $"/v1/leases/{id}"),
                (HttpMethod.Delete, $"/v1/leases/{id}"),
                (HttpMethod.Post, $"/v1/leases/{id}/keepalive"),
                (HttpMethod.Put, $"/v1/kv/{key}?lease={id}"),
                (HttpMethod.Get, "/v1/leases/abc"),
            }
        )
        {
            using HttpRequestMessage request = new(method, target);
            await ProblemAssert.IsAsync(ProblemType.LeaseNotFound, await node.Client.SendAsync(request));
        }
    }

    [Fact]
    public async Task Grant_IdInUse_Is409()
    {
        string id = await GrantAsync("""{"ttl":"60s"}""");

        await ProblemAssert.IsAsync(ProblemType.LeaseExists, await PostAsync($$"""{"ttl":"60s","id":"{{id}}"}"""));
    }

    [Theory]
    [InlineData("{}", "'ttl' is missing")]
    [InlineData("""{"ttl":"999ms"}""", "from 1s")]
    [InlineData("""{"ttl":30}""", "'ttl'")]
    [InlineData("""{"ttl":"30s","id":5}""", "'id' must be a string")]
    [InlineData("""{"ttl":"30s","owner":"me"}""", "'owner'")]
    public async Task Grant_MalformedBody_Is400SayingWhy(string body, string why) =>
        Assert.Contains(why, await ProblemAssert.IsAsync(ProblemType.InvalidRequest, await PostAsync(body)));

    [Fact]
    public async Task Put_WithTtl_ExpiresAndWatchersAreTold()
    {
        string key = OneNode.Key();
        (HttpWatchReader watch, _) = await HttpWatchReader.StartAsync(node.Client, $"key={key}");
        using HttpWatchReader reader = watch;

        await SendAsync(HttpMethod.Put, $"/v1/kv/{key}?ttl=1s", HttpStatusCode.OK);

        Assert.Equal([$"put:{key}=1"], (await reader.ReadChangeAsync()).Changes);
        Assert.Equal([$"expire:{key}"], (await reader.ReadChangeAsync()).Changes);
        Assert.Equal(HttpStatusCode.NotFound, (await node.Client.GetAsync($"/v1/kv/{key}")).StatusCode);
    }

    [Fact]
    public async Task Transaction_WithLeases_AttachesAndCompares()
    {
        string key = OneNode.Key();
        string id = await GrantAsync("""{"ttl":"60s"}""");
        string body = $$$"""
            {"encoding":"utf8","compare":[{"key":"{{{key}}}","target":"lease","op":"=","value":"0"}],
             "success":[{"put":{"key":"{{{key}}}","value":"1","lease":"{{{id}}}"}},{"put":{"key":"{{{key}}}/2","value":"1","ttl":"30s"}}]}
            """;

        using StringContent content = new(body, Encoding.UTF8, "application/json");
        Assert.Contains(
            "\"succeeded\":true",
            await (await node.Client.PostAsync("/v1/txn", content)).Content.ReadAsStringAsync()
        );
        using StringContent again = new(body, Encoding.UTF8, "application/json");
        Assert.Contains(
            "\"succeeded\":false",
            await (await node.Client.PostAsync("/v1/txn", again)).Content.ReadAsStringAsync()
        );

        Assert.Equal(id, (string?)(await ItemAsync(key))["lease"]);
        Assert.NotEqual(id, (string?)(await ItemAsync(key + "/2"))["lease"]);
    }

    [Fact]
    public async Task KeepAlive_Many_AreAllRenewed()
    {
        string[] ids = await Concurrently.RunAsync(50, _ => GrantAsync("""{"ttl":"60s"}"""));

        JsonNode[] responses = await Task.WhenAll(
            ids.SelectMany(id => new[] { id, id, id })
                .Select(id => SendAsync(HttpMethod.Post, $"/v1/leases/{id}/keepalive", HttpStatusCode.OK))
        );

        Assert.Equal(ids.SelectMany(id => new[] { id, id, id }), responses.Select(response => (string?)response["id"]));
    }

    private async Task<JsonNode> ItemAsync(string key)
    {
        using HttpRequestMessage request = new(HttpMethod.Get, $"/v1/kv/{key}")
        {
            Headers = { { "Accept", "application/json" } },
        };
        return JsonNode.Parse(await (await node.Client.SendAsync(request)).Content.ReadAsStringAsync())!;
    }

    private async Task<string> GrantAsync(string body) =>
        (string)JsonNode.Parse(await (await PostAsync(body)).Content.ReadAsStringAsync())!["id"]!;

    private async Task<HttpResponseMessage> PostAsync(string body)
    {
        using StringContent content = new(body, Encoding.UTF8, "application/json");
        return await node.Client.PostAsync("/v1/leases", content);
    }

    private async Task<JsonNode> SendAsync(HttpMethod method, string target, HttpStatusCode expected)
    {
        using HttpRequestMessage request = new(method, target)
        {
            Content = method == HttpMethod.Put ? new StringContent("1") : null,
        };
        using HttpResponseMessage response = await node.Client.SendAsync(request);
        string text = await response.Content.ReadAsStringAsync();
        Assert.True(response.StatusCode == expected, text);
        return JsonNode.Parse(text)!;
    }
}
