using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

public sealed class KeyReadTests(OneNode node) : IClassFixture<OneNode>
{
    [Fact]
    public async Task Get_ExistingKey_ReturnsBytesAndHeaders()
    {
        byte[] value = [.. Enumerable.Range(0, 256).Select(number => (byte)number)];
        string key = OneNode.Key();
        long created = await node.PutAsync(key, "first");
        await node.Client.PutAsync("/v1/kv/" + key, new ByteArrayContent(value));

        using HttpResponseMessage response = await node.Client.GetAsync("/v1/kv/" + key);

        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        Assert.Equal(value, await response.Content.ReadAsByteArrayAsync());
        Assert.Equal("application/octet-stream", response.Content.Headers.ContentType?.ToString());
        long modRevision = long.Parse(response.Header("RaftStore-Mod-Revision"));
        Assert.Equal($"\"{modRevision}\"", response.Headers.ETag?.ToString());
        Assert.Equal(created, long.Parse(response.Header("RaftStore-Create-Revision")));
        Assert.Equal("2", response.Header("RaftStore-Version"));
        Assert.False(response.Headers.Contains("RaftStore-Lease"));
        Assert.False(response.Headers.Contains("Server"));
    }

    [Fact]
    public async Task Get_AnyResponse_CarriesTheCommonHeaders()
    {
        await node.PutAsync(OneNode.Key(), "x");
        foreach (
            string target in new[]
            {
                "/v1/kv/" + OneNode.Key(),
                "/v1/kv/none",
                "/v1/kv?limit=x",
                "/v1/kv",
                "/v1/cluster",
                "/v1/status",
                "/livez",
                "/readyz",
                "/metrics",
                "/nowhere",
            }
        )
        {
            using HttpResponseMessage response = await node.Client.GetAsync(target);
            Assert.True(long.Parse(response.Header("RaftStore-Revision")) > 0, target);
            Assert.Equal("solo", response.Header("RaftStore-Node"));
            Assert.Equal("solo", response.Header("RaftStore-Leader"));
            Assert.True(long.Parse(response.Header("RaftStore-Term")) > 0, target);
        }
    }

    [Fact]
    public async Task Get_MissingKey_Is404WithoutOutcome()
    {
        using HttpResponseMessage response = await node.Client.GetAsync("/v1/kv/" + OneNode.Key());

        await ProblemAssert.IsAsync(ProblemType.KeyNotFound, response);
        Assert.Null((await response.JsonAsync())["outcome"]);
        Assert.Equal("solo", (string?)(await response.JsonAsync())["leader"]);
    }

    [Fact]
    public async Task Get_EmptyValue_IsAnEmptyBody()
    {
        await node.PutAsync(OneNode.Key(), "");

        using HttpResponseMessage response = await node.Client.GetAsync("/v1/kv/" + OneNode.Key());

        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        Assert.Equal(0, response.Content.Headers.ContentLength);
    }

    [Theory]
    [InlineData("application/json")]
    [InlineData("text/html, APPLICATION/JSON;q=0.5")]
    public async Task Get_AcceptingJson_ReturnsTheItem(string accept)
    {
        string key = OneNode.Key();
        long revision = await node.PutAsync(key, "grüße");

        using HttpResponseMessage response = await node.SendAsync(HttpMethod.Get, "/v1/kv/" + key, ("Accept", accept));

        JsonObject item = await response.JsonAsync();
        Assert.Equal("application/json", response.Content.Headers.ContentType?.ToString());
        Assert.Equal(Convert.ToBase64String(Encoding.UTF8.GetBytes(key)), (string?)item["key"]);
        Assert.Equal(Convert.ToBase64String(Encoding.UTF8.GetBytes("grüße")), (string?)item["value"]);
        Assert.Equal(revision, (long)item["modRevision"]!);
        Assert.False(item.ContainsKey("encoding"));
        Assert.False(item.ContainsKey("lease"));
    }

    [Theory]
    [InlineData("application/json;q=0")]
    [InlineData("*/*")]
    [InlineData("application/*")]
    public async Task Get_NotAcceptingJson_ReturnsBytes(string accept)
    {
        await node.PutAsync(OneNode.Key(), "raw");

        using HttpResponseMessage response = await node.SendAsync(
            HttpMethod.Get,
            "/v1/kv/" + OneNode.Key(),
            ("Accept", accept)
        );

        Assert.Equal("raw", await response.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task Get_JsonAsUtf8_IsPlainIfValid()
    {
        string key = OneNode.Key();
        const string Value = "a \"quoted\" \\ line\n\u0001 and grüße 🙂";
        await node.PutAsync(key, Value);
        await node.Client.PutAsync($"/v1/kv/{key}-binary", new ByteArrayContent([0xFF, 0x00]));

        JsonObject plain = await node.SendAsync(
                HttpMethod.Get,
                $"/v1/kv/{key}?encoding=utf8",
                ("Accept", "application/json")
            )
            .JsonAsync();
        JsonObject binary = await node.SendAsync(
                HttpMethod.Get,
                $"/v1/kv/{key}-binary?encoding=utf8",
                ("Accept", "application/json")
            )
            .JsonAsync();

        Assert.Equal(
            (key, Value, "utf8"),
            ((string?)plain["key"], (string?)plain["value"], (string?)plain["encoding"])
        );
        Assert.Equal(
            (Convert.ToBase64String(Encoding.UTF8.GetBytes(key + "-binary")), "/wA=", "base64"),
            ((string?)binary["key"], (string?)binary["value"], (string?)binary["encoding"])
        );
    }

    [Fact]
    public async Task Get_LongValues_AreCompleteInEveryFormat()
    {
        string key = OneNode.Key();
        string value = string.Concat(
            Enumerable
                .Range(0, 9000)
                .Select(number =>
                    (number % 7) switch
                    {
                        0 => "🙂",
                        1 => "ü",
                        2 => "\"",
                        3 => "\n",
                        _ => "a",
                    }
                )
        );
        await node.PutAsync(key, value);

        string raw = await node.Client.GetStringAsync("/v1/kv/" + key);
        JsonObject plain = await node.SendAsync(
                HttpMethod.Get,
                $"/v1/kv/{key}?encoding=utf8",
                ("Accept", "application/json")
            )
            .JsonAsync();
        JsonObject base64 = await node.SendAsync(HttpMethod.Get, $"/v1/kv/{key}", ("Accept", "application/json"))
            .JsonAsync();

        Assert.Equal(value, raw);
        Assert.Equal(value, (string?)plain["value"]);
        Assert.Equal(value, Encoding.UTF8.GetString(Convert.FromBase64String((string)base64["value"]!)));
    }

    [Fact]
    public async Task Head_Key_HasTheHeadersAndNoBody()
    {
        await node.PutAsync(OneNode.Key(), "12345");

        RawResponse response = await node.RawTargetAsync("HEAD", "/v1/kv/" + OneNode.Key());
        RawResponse missing = await node.RawTargetAsync("HEAD", "/v1/kv/none");

        Assert.Equal((200, "5", 0), (response.Status, response.Headers["Content-Length"], response.Body.Length));
        Assert.StartsWith("\"", response.Headers["ETag"]);
        Assert.Equal((404, 0), (missing.Status, missing.Body.Length));
    }

    [Fact]
    public async Task Get_IfNoneMatch_Is304OnlyIfUnchanged()
    {
        string target = "/v1/kv/" + OneNode.Key();
        long revision = await node.PutAsync(OneNode.Key(), "x");

        using HttpResponseMessage same = await node.SendAsync(
            HttpMethod.Get,
            target,
            ("If-None-Match", $"\"{revision}\"")
        );
        using HttpResponseMessage any = await node.SendAsync(HttpMethod.Get, target, ("If-None-Match", "*"));
        using HttpResponseMessage other = await node.SendAsync(
            HttpMethod.Get,
            target,
            ("If-None-Match", $"\"{revision + 1}\"")
        );
        using HttpResponseMessage missing = await node.SendAsync(
            HttpMethod.Get,
            target + "-none",
            ("If-None-Match", "*")
        );

        Assert.Equal((HttpStatusCode.NotModified, $"\"{revision}\""), (same.StatusCode, same.Headers.ETag?.ToString()));
        Assert.Empty(await same.Content.ReadAsByteArrayAsync());
        Assert.Equal(HttpStatusCode.NotModified, any.StatusCode);
        Assert.Equal(HttpStatusCode.OK, other.StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, missing.StatusCode);
    }

    [Fact]
    public async Task Get_IfMatchFails_Is412()
    {
        string target = "/v1/kv/" + OneNode.Key();
        long revision = await node.PutAsync(OneNode.Key(), "x");

        using HttpResponseMessage same = await node.SendAsync(HttpMethod.Get, target, ("If-Match", $"\"{revision}\""));
        using HttpResponseMessage other = await node.SendAsync(
            HttpMethod.Get,
            target,
            ("If-Match", $"\"{revision + 1}\"")
        );
        using HttpResponseMessage missing = await node.SendAsync(HttpMethod.Get, target + "-none", ("If-Match", "*"));

        Assert.Equal(HttpStatusCode.OK, same.StatusCode);
        await ProblemAssert.IsAsync(ProblemType.ConditionFailed, other);
        Assert.Equal($"\"{revision}\"", other.Headers.ETag?.ToString());
        await ProblemAssert.IsAsync(ProblemType.ConditionFailed, missing);
        Assert.Equal("\"0\"", missing.Headers.ETag?.ToString());
    }

    [Fact]
    public async Task Get_Stale_ReportsItsAge()
    {
        await node.PutAsync(OneNode.Key(), "x");

        using HttpResponseMessage stale = await node.Client.GetAsync($"/v1/kv/{OneNode.Key()}?consistency=stale");
        using HttpResponseMessage linearizable = await node.Client.GetAsync(
            $"/v1/kv/{OneNode.Key()}?consistency=linearizable"
        );

        Assert.Equal("x", await stale.Content.ReadAsStringAsync());
        Assert.InRange(long.Parse(stale.Header("RaftStore-Staleness-Ms")), 0, 60_000);
        Assert.False(linearizable.Headers.Contains("RaftStore-Staleness-Ms"));
    }
}
