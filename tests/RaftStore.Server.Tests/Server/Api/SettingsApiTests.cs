using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Kv.Commands;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;

namespace RaftStore.Server.Tests.Api;

/// <summary><c>/v1/cluster/settings</c>. Each test has its own server, because settings affect everybody.</summary>
public sealed class SettingsApiTests : IAsyncLifetime
{
    private const string Path = "/v1/cluster/settings";

    private TestServer _server = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartReadyAsync(("max-memory", "1GiB"));
        await _server.HasQuotaAsync();
    }

    public async ValueTask DisposeAsync() => await _server.DisposeAsync();

    [Fact]
    public async Task Get_NewCluster_ShowsAllSettings()
    {
        const string Fresh =
            """{"quotaBytes":704643072,"keyBytesMax":65536,"valueBytesMax":1572864,"requestCostMax":"""
            + """3000000,"historyAge":"none","historyPercent":25,"historyRevisionsMin":1000,"readOnly":0,"clientLeasesMax":0,"voters":1}""";

        Assert.Equal(Fresh, await _server.Client.GetStringAsync(Path));
        Assert.Equal(Fresh, await _server.Client.GetStringAsync(Path + "?consistency=stale"));
        using HttpResponseMessage response = await _server.Client.GetAsync(Path);
        Assert.Equal("application/json", response.Content.Headers.ContentType?.ToString());
        Assert.True(response.Headers.Contains("RaftStore-Revision"));
    }

    [Fact]
    public async Task Patch_SomeSettings_ChangesOnlyThose()
    {
        using HttpResponseMessage response = await PatchAsync("""{"historyAge":"90s","keyBytesMax":8}""");

        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        JsonObject settings = await response.JsonAsync();
        Assert.Equal(
            ("90s", 8, 25),
            ((string?)settings["historyAge"], (int)settings["keyBytesMax"]!, (int)settings["historyPercent"]!)
        );
        Assert.Equal(settings.ToJsonString(), await _server.Client.GetStringAsync(Path));
        Assert.Equal("1", response.Header("RaftStore-Revision"));
        await ProblemAssert.IsAsync(ProblemType.ValueTooLarge, await PutAsync("ninebytes", 1));
        Assert.Equal(HttpStatusCode.OK, (await PutAsync("eightbyt", 1)).StatusCode);
    }

    [Fact]
    public async Task Patch_Voters_ChangesOnlyAloneAndInItsRange()
    {
        string[] refused =
        [
            """{"voters":0}""",
            """{"voters":16}""",
            """{"voters":"3"}""",
            """{"voters":3,"keyBytesMax":8}""",
        ];
        foreach (string body in refused)
        {
            Assert.Contains(
                "'voters'",
                await ProblemAssert.IsAsync(ProblemType.InvalidSetting, await PatchAsync(body))
            );
        }

        using HttpResponseMessage response = await PatchAsync("""{"voters":3}""");

        JsonObject settings = await response.JsonAsync();
        Assert.Equal((3, 65536), ((int)settings["voters"]!, (int)settings["keyBytesMax"]!));
        Assert.Equal(settings.ToJsonString(), await _server.Client.GetStringAsync(Path));
    }

    [Fact]
    public async Task Patch_AfterACompaction_RespondsWithTheSettings()
    {
        await PutAsync("a", 1);
        await PutAsync("a", 1);
        (
            await _server.Client.PostAsync(
                "/v1/compact",
                new StringContent("""{"revision":2}""", Encoding.UTF8, "application/json")
            )
        ).EnsureSuccessStatusCode();

        using HttpResponseMessage response = await PatchAsync("""{"requestCostMax":6000}""");

        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
    }

    [Fact]
    public async Task Requests_OfAnotherFormOrMethod_AreRefused()
    {
        await ProblemAssert.IsAsync(
            ProblemType.UnsupportedMediaType,
            await PatchAsync("""{"keyBytesMax":8}""", "text/plain")
        );
        await ProblemAssert.IsAsync(
            ProblemType.UnsupportedMediaType,
            await PatchAsync("""{"keyBytesMax":8}""", mediaType: null)
        );
        Assert.Equal(
            HttpStatusCode.OK,
            (await PatchAsync("""{"keyBytesMax":8}""", "application/json; charset=utf-8")).StatusCode
        );
        using HttpResponseMessage put = await _server.Client.PutAsync(Path, "{}");
        await ProblemAssert.IsAsync(ProblemType.MethodNotAllowed, put);
        Assert.Equal(["GET", "HEAD", "PATCH"], put.Content.Headers.Allow);
        await ProblemAssert.IsAsync(
            ProblemType.InvalidParameter,
            await _server.Client.GetAsync(Path + "?consistency=often")
        );
        await ProblemAssert.IsAsync(ProblemType.InvalidParameter, await _server.Client.GetAsync(Path + "?limit=1"));
    }

    [Fact]
    public async Task ValueLimit_ChangedForTheCluster_TakesEffect()
    {
        await ProblemAssert.IsAsync(ProblemType.ValueTooLarge, await PutAsync("v", (3 << 19) + 1));
        Assert.Contains(
            "valueBytesMax",
            await ProblemAssert.IsAsync(ProblemType.ValueTooLarge, await PutAsync("v", (3 << 19) + 1, chunked: true))
        );
        await PatchAsync("""{"valueBytesMax":2097152}""");
        Assert.Equal(HttpStatusCode.OK, (await PutAsync("v", 2 << 20)).StatusCode);
        Assert.Equal(HttpStatusCode.OK, (await PutAsync("v", 2 << 20, chunked: true)).StatusCode);
        await PatchAsync("""{"valueBytesMax":10}""");
        await ProblemAssert.IsAsync(ProblemType.ValueTooLarge, await PutAsync("v", 11));
        Assert.Equal(2 << 20, (await _server.Client.GetByteArrayAsync("/v1/kv/v")).Length);
    }

    [Fact]
    public async Task LongestKey_WithTheLongestValue_IsRefusedAsTooLarge()
    {
        await PatchAsync("""{"valueBytesMax":16777216}""");

        using ChangeOutcome put = await _server
            .Service<KvService>()
            .WriteAsync(new(default, RequiredPermission.Keys), new PutCommand(new byte[64 << 10], new byte[16 << 20]));

        Assert.Equal(ProblemType.ValueTooLarge, put.Problem?.Type);
        Assert.Contains("log entry", put.Problem!.Detail);
    }

    [Fact]
    public async Task Quota_Reached_Is507AndDeletesStillWork()
    {
        await PatchAsync("""{"quotaBytes":1048576}""");
        Assert.Equal(HttpStatusCode.OK, (await PutAsync("a", 600_000)).StatusCode);
        await ProblemAssert.IsAsync(ProblemType.QuotaReached, await PutAsync("b", 600_000));
        string transaction =
            $$$"""{"encoding":"utf8","success":[{"put":{"key":"c","value":"1"}},"""
            + $$$"""{"put":{"key":"b","value":"{{{new string('x', 600_000)}}}"}}]}""";
        await ProblemAssert.IsAsync(
            ProblemType.QuotaReached,
            await _server.Client.PostAsync("/v1/txn", new StringContent(transaction, Encoding.UTF8, "application/json"))
        );
        Assert.Equal(HttpStatusCode.NotFound, (await _server.Client.GetAsync("/v1/kv/c")).StatusCode);
        Assert.Equal(HttpStatusCode.OK, (await _server.Client.DeleteAsync("/v1/kv/a")).StatusCode);

        // Its history gives way.
        Assert.Equal(HttpStatusCode.OK, (await PutAsync("b", 600_000)).StatusCode);
    }

    [Fact]
    public async Task RangeDelete_OverMoreKeysThanTheSetting_Is413()
    {
        await PatchAsync("""{"requestCostMax":1}""");
        await PutAsync("r1", 1);
        await PutAsync("r2", 1);
        await ProblemAssert.IsAsync(ProblemType.RangeTooLarge, await _server.Client.DeleteAsync("/v1/kv?prefix=r"));
    }

    private async Task<HttpResponseMessage> PatchAsync(string body, string? mediaType = "application/json")
    {
        StringContent content = new(body, Encoding.UTF8)
        {
            Headers = { ContentType = mediaType is null ? null : MediaTypeHeaderValue.Parse(mediaType) },
        };
        return await _server.Client.PatchAsync(Path, content);
    }

    private async Task<HttpResponseMessage> PutAsync(string key, int valueBytes, bool chunked = false)
    {
        using HttpRequestMessage request = new(HttpMethod.Put, "/v1/kv/" + key)
        {
            Content = new ByteArrayContent(new byte[valueBytes]),
        };
        request.Headers.TransferEncodingChunked = chunked;
        return await _server.Client.SendAsync(request);
    }
}
