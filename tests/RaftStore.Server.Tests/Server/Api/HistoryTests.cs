using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary>
/// Reads of past revisions, and compaction. They need their own server, because compaction affects everybody.
/// </summary>
public sealed class HistoryTests : IAsyncLifetime
{
    private static readonly string LongValue = new('v', 1 << 20);

    private TestServer _server = null!;

    private HttpClient Client => _server.Client;

    public async ValueTask InitializeAsync() => _server = await TestServer.StartReadyAsync(("max-memory", "256MiB"));

    public async ValueTask DisposeAsync() => await _server.DisposeAsync();

    [Fact]
    public async Task Get_PastRevision_ReturnsTheOldValue()
    {
        long one = await PutAsync("k", "one");
        long two = await PutAsync("k", "two");
        long gone = await RevisionOfAsync(await Client.DeleteAsync("/v1/kv/k"));
        long three = await PutAsync("k", "three");
        await PutAsync("other", "x");

        foreach (
            (long revision, string? value) in new[]
            {
                (one - 1, null),
                (one, "one"),
                (two, "two"),
                (gone, null),
                (three, "three"),
                (three + 1, (string?)"three"),
            }
        )
        {
            using HttpResponseMessage response = await Client.GetAsync($"/v1/kv/k?revision={revision}");
            if (value is null)
            {
                await ProblemAssert.IsAsync(ProblemType.KeyNotFound, response);
                Assert.Equal(
                    revision == gone,
                    response.Headers.TryGetValues("RaftStore-Deleted-Revision", out IEnumerable<string>? deleted)
                );
                Assert.Equal(revision == gone ? gone.ToString() : null, deleted?.Single());
                continue;
            }

            Assert.Equal(value, await response.Content.ReadAsStringAsync());
            Assert.Equal((three + 1).ToString(), response.Header("RaftStore-Revision"));
        }

        using HttpResponseMessage second = await Client.GetAsync($"/v1/kv/k?revision={two}&consistency=stale");
        Assert.Equal($"\"{two}\"", second.Headers.ETag?.Tag);
        Assert.Equal((one, 2L), (Header(second, "RaftStore-Create-Revision"), Header(second, "RaftStore-Version")));
        using HttpRequestMessage unchanged = new(HttpMethod.Get, $"/v1/kv/k?revision={two}")
        {
            Headers = { IfNoneMatch = { new EntityTagHeaderValue($"\"{two}\"") } },
        };
        Assert.Equal(HttpStatusCode.NotModified, (await Client.SendAsync(unchanged)).StatusCode);
        using HttpRequestMessage head = new(HttpMethod.Head, $"/v1/kv/k?revision={one}");
        Assert.Equal(3, (await Client.SendAsync(head)).Content.Headers.ContentLength);
    }

    [Fact]
    public async Task Get_FutureRevision_Is400()
    {
        long now = await PutAsync("k", "v");

        await ProblemAssert.IsAsync(ProblemType.FutureRevision, await Client.GetAsync($"/v1/kv/k?revision={now + 1}"));
        await ProblemAssert.IsAsync(
            ProblemType.FutureRevision,
            await Client.GetAsync($"/v1/kv/k?revision={now + 1}&consistency=stale")
        );
        await ProblemAssert.IsAsync(ProblemType.FutureRevision, await Client.GetAsync($"/v1/kv?revision={now + 1}"));
        Task<HttpResponseMessage> waiting = Client.GetAsync(
            $"/v1/kv/k?revision={now + 1}&min_revision={now + 1}&consistency=stale"
        );
        await PutAsync("k", "later");
        Assert.Equal("later", await (await waiting).Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task List_PastRevision_WorksForPagesCountsAndStreams()
    {
        for (int i = 0; i < 5; i++)
        {
            await PutAsync($"l{i}", "old");
        }

        long then = await PutAsync("other", "x");
        await PutAsync("l1", "new");
        await PutAsync("l9", "new");
        await Client.DeleteAsync("/v1/kv/l3");

        string query = $"/v1/kv?prefix=l&encoding=utf8&revision={then}";
        JsonObject first = await JsonAsync(query + "&limit=3");
        string cursor = (string)first["cursor"]!;
        JsonObject second = await JsonAsync($"{query}&cursor={cursor}");
        JsonObject bare = await JsonAsync($"/v1/kv?prefix=l&encoding=utf8&cursor={cursor}");
        Assert.Equal(["l0", "l1", "l2", "l3", "l4"], [.. Keys(first), .. Keys(second)]);
        Assert.Equal(["l3", "l4"], Keys(bare));
        Assert.All([.. first["items"]!.AsArray(), .. second["items"]!.AsArray()], item =>
            Assert.Equal("old", (string)item!["value"]!)
        );
        Assert.Equal((then, then), ((long)first["revision"]!, (long)second["revision"]!));
        await ProblemAssert.IsAsync(
            ProblemType.InvalidCursor,
            await Client.GetAsync($"/v1/kv?prefix=l&revision={then + 1}&cursor={cursor}")
        );

        JsonObject count = await JsonAsync($"/v1/kv?prefix=l&count_only&revision={then}");
        Assert.Equal((then, 5), ((long)count["revision"]!, (int)count["count"]!));
        string stream = await StreamAsync(query);
        Assert.Equal(
            ["l0", "l1", "l2", "l3", "l4"],
            stream
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(line => (string)JsonNode.Parse(line)!["key"]!)
        );
    }

    [Fact]
    public async Task Compact_Revision_OnlyOlderOnesBecomeUnreadable()
    {
        await PutAsync("a", "1");
        await PutAsync("b", "1");
        JsonObject page = await JsonAsync("/v1/kv?limit=1");
        string cursor = (string)page["cursor"]!;
        long target = await PutAsync("a", "2");
        long last = await PutAsync("a", "3");

        JsonObject response = await CompactAsync($$"""{"revision":{{target}}}""").JsonAsync();
        Assert.Equal((last, target), ((long)response["revision"]!, (long)response["compactedRevision"]!));
        Assert.Equal(target, (long)(await JsonAsync("/v1/status"))["compactedRevision"]!);
        Assert.Equal("2", await Client.GetStringAsync($"/v1/kv/a?revision={target}"));
        Assert.Equal("3", await Client.GetStringAsync("/v1/kv/a"));
        foreach (
            string query in new[]
            {
                $"/a?revision={target - 1}",
                $"?revision={target - 1}",
                $"?count_only&revision={target - 1}",
                $"?cursor={cursor}",
            }
        )
        {
            await ProblemAssert.IsAsync(ProblemType.Compacted, await Client.GetAsync("/v1/kv" + query));
        }

        await ProblemAssert.IsAsync(ProblemType.Compacted, await CompactAsync($$"""{"revision":{{target}}}"""));
        string future = await ProblemAssert.IsAsync(
            ProblemType.FutureRevision,
            await CompactAsync($$"""{"revision":{{last + 1}}}""")
        );
        Assert.Contains($"revision {last}", future);
        await Eventually.HoldsAsync("what cannot be read any more is dropped while nobody writes", async () =>
            (long)(await JsonAsync("/v1/status"))["bytes"]! == 2 + 2 + 2
        );
    }

    [Fact]
    public async Task Compact_MalformedBody_Is400()
    {
        string[] bodies =
        [
            "",
            "{}",
            "5",
            """{"revision":"5"}""",
            """{"revision":-1}""",
            """{"revision":1.5}""",
            """{"revision":99999999999999999999}""",
            """{"revision":1,"revision":2}""",
            """{"revision":1,"physical":true}""",
            """{"revision":1} {}""",
            """[{"revision":1}]""",
            """{"revision":1""",
        ];
        foreach (string body in bodies)
        {
            await ProblemAssert.IsAsync(ProblemType.InvalidRequest, await CompactAsync(body));
        }
    }

    [Fact]
    public async Task Compact_NotJsonOrTooLong_IsRefused()
    {
        await ProblemAssert.IsAsync(
            ProblemType.UnsupportedMediaType,
            await Client.PostAsync("/v1/compact", new StringContent("""{"revision":1}""", Encoding.UTF8, "text/plain"))
        );
        await ProblemAssert.IsAsync(
            ProblemType.InvalidRequest,
            await CompactAsync(new string(' ', 70_000) + """{"revision":1}""")
        );
    }

    [Fact]
    public async Task List_AtRevision0_IsEmpty()
    {
        await PutAsync("k", "v");

        Assert.Equal(
            """{"revision":0,"count":0,"more":false,"items":[]}""",
            await Client.GetStringAsync("/v1/kv?prefix=k&revision=0")
        );
        Assert.Equal(
            """{"revision":0,"count":0}""",
            await Client.GetStringAsync("/v1/kv?prefix=k&revision=0&count_only=true")
        );
    }

    // Defect: the stream ended after a pause of two seconds.
    [Fact]
    public async Task Stream_PausedAndCompactedMeanwhile_IsWhole()
    {
        using HttpResponseMessage response = await OpenCompactedStreamAsync();
        await Eventually.PassAsync(TimeSpan.FromSeconds(3));

        string[] lines = (await response.Content.ReadAsStringAsync()).TrimEnd().Split('\n');
        Assert.Equal(40, lines.Length);
    }

    [Fact]
    public async Task Stream_PausedUntilItsMemoryIsNeeded_EndsWithAnErrorLine()
    {
        using HttpResponseMessage response = await OpenCompactedStreamAsync();
        for (int i = 0; i < 160; i++)
        {
            await PutAsync("other", LongValue);
        }

        string[] lines = (await response.Content.ReadAsStringAsync()).TrimEnd().Split('\n');
        Assert.InRange(lines.Length, 2, 40);
        Assert.Equal(1 << 20, Convert.FromBase64String((string)JsonNode.Parse(lines[0])!["value"]!).Length);
        JsonNode error = JsonNode.Parse(lines[^1])!["error"]!;
        Assert.Equal(("urn:raftstore:error:compacted", 410), ((string)error["type"]!, (int)error["status"]!));
    }

    private static string[] Keys(JsonObject page) =>
        [.. page["items"]!.AsArray().Select(item => (string)item!["key"]!)];

    private static long Header(HttpResponseMessage response, string name) =>
        long.Parse(response.Headers.GetValues(name).Single());

    private static async Task<long> RevisionOfAsync(HttpResponseMessage response) =>
        (long)(await response.JsonAsync())["revision"]!;

    private async Task<long> PutAsync(string key, string value) =>
        await RevisionOfAsync(await Client.PutAsync("/v1/kv/" + key, value));

    private Task<HttpResponseMessage> CompactAsync(string body) =>
        Client.PostAsync("/v1/compact", new StringContent(body, Encoding.UTF8, "application/json"));

    private async Task<JsonObject> JsonAsync(string target)
    {
        using HttpResponseMessage response = await Client.GetAsync(target);
        await response.AssertSuccessAsync();
        return await response.JsonAsync();
    }

    private async Task<string> StreamAsync(string target)
    {
        using HttpResponseMessage response = await OpenStreamAsync(target);
        return await response.Content.ReadAsStringAsync();
    }

    private async Task<HttpResponseMessage> OpenStreamAsync(string target)
    {
        using HttpRequestMessage request = new(HttpMethod.Get, target);
        request.Headers.Accept.Add(new MediaTypeWithQualityHeaderValue("application/x-ndjson"));
        return await Client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
    }

    /// <summary>
    /// Begins a list that is longer than all buffers between the store and a client, and then deletes and compacts its
    /// keys.
    /// </summary>
    private async Task<HttpResponseMessage> OpenCompactedStreamAsync()
    {
        for (int i = 0; i < 40; i++)
        {
            await PutAsync($"k{i:D2}", LongValue);
        }

        HttpResponseMessage response = await OpenStreamAsync("/v1/kv?prefix=k");
        await Client.DeleteAsync("/v1/kv?prefix=k");
        long revision = await PutAsync("other", "v");
        Assert.True((await CompactAsync($$"""{"revision":{{revision}}}""")).IsSuccessStatusCode);
        return response;
    }
}
