using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftStore.Cluster.Hosting;
using RaftStore.Contracts;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary>
/// Times and authors, the list of changes, diffs and reverts. Each test has a server with the users root and ada, who
/// may use <c>app/</c>.
/// </summary>
public sealed class ChangeApiTests : IAsyncLifetime
{
    private const string Root = "root";
    private const string Ada = "ada";

    private TestServer _server = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartReadyAsync();
        await _server.SetAsync("requestCostMax", 50);
        await DoneAsync("PUT /v1/kv/before-auth", "1", user: null);
        await DoneAsync(
            "PUT /v1/auth/roles/app",
            """{"permissions":[{"prefix":"app/","access":"read"},{"prefix":"app/own/","access":"write"}]}""",
            user: null
        );
        await DoneAsync("PUT /v1/auth/users/root", """{"password":"secret","roles":["root"]}""", user: null);
        await DoneAsync("PUT /v1/auth/users/ada", """{"password":"secret","roles":["app"]}""", user: null);
        await DoneAsync("POST /v1/auth/enable", user: null);
    }

    public async ValueTask DisposeAsync() => await _server.DisposeAsync();

    [Fact]
    public async Task Get_AfterCompactionAndTheAuthorsDeletion_HasTheTimeAndTheAuthor()
    {
        DateTimeOffset before = DateTimeOffset.UtcNow;
        long revision = await PutAsync("app/own/k", "1", Ada);
        DateTimeOffset after = DateTimeOffset.UtcNow;
        await DoneAsync("POST /v1/compact", $$"""{"revision":{{await PutAsync("other", "1")}}}""");
        await DoneAsync("DELETE /v1/auth/users/ada");
        await DoneAsync("PUT /v1/auth/users/bob", """{"password":"secret"}""");

        using HttpResponseMessage plain = await SendAsync("GET /v1/kv/app/own/k");
        _server.Client.DefaultRequestHeaders.Add("Prefer", "author");
        using HttpResponseMessage response = await SendAsync("GET /v1/kv/app/own/k");

        DateTimeOffset time = DateTimeOffset.Parse(response.Header("RaftStore-Time"), null);
        Assert.InRange(time, before.AddSeconds(-1), after.AddSeconds(1));
        Assert.InRange(plain.Content.Headers.LastModified!.Value, time.AddSeconds(-2), plain.Headers.Date!.Value);
        Assert.False(plain.Headers.Contains("RaftStore-Author"));
        Assert.Equal(
            ("user:ada", $"\"{revision}\""),
            (response.Header("RaftStore-Author"), response.Headers.ETag?.Tag)
        );

        // With Last-Modified alone, a browser or a proxy may serve the value again without asking.
        Assert.True(plain.Headers.CacheControl?.NoCache);
    }

    // RFC 9110 §8.8.2.1: Last-Modified must not be later than Date.
    [Fact]
    public async Task Get_WrittenUnderAClockThatIsAhead_IsNotLastModifiedInTheFuture()
    {
        LocalNode host = _server.Service<LocalNode>();
        DateTimeOffset tomorrow = DateTimeOffset.UtcNow.AddDays(1);
        _server.Client.DefaultRequestHeaders.Add("Prefer", "author");

        // The leader corrects the time only if its own clock steps.
        await host.StartedReplica.WriteAsync(
            new Kv.Commands.SetClockCommand(tomorrow.ToUnixTimeMilliseconds(), null).Encode(),
            host.Clock.NowMs + 120_000
        );
        await PutAsync("k", "1");
        using HttpResponseMessage response = await SendAsync("GET /v1/kv/k");

        Assert.True(DateTimeOffset.Parse(response.Header("RaftStore-Time"), null) > tomorrow.AddHours(-1));
        Assert.Equal(response.Headers.Date, response.Content.Headers.LastModified);
    }

    [Fact]
    public async Task Changes_OfEveryKindOfAuthor_AreListedNewestFirst()
    {
        await DoneAsync("POST /v3/kv/put", """{"key":"YXBwL293bi9r","value":"MQ=="}""", Ada);
        await PutAsync("app/short?ttl=1s", "1");
        await Eventually.HoldsAsync("the lease expires", async () =>
            !(await SendAsync("GET /v1/kv/app/short")).IsSuccessStatusCode
        );
        await DoneAsync("DELETE /v1/kv?prefix=app/");

        ChangeLogResponse log = await GetAsync<ChangeLogResponse>("/v1/changes");

        Assert.Equal(
            [
                "root (user): delete app/own/k",
                "lease expiry (lease-expiry): expire app/short",
                "root (user): put app/short",
                "ada (user): put app/own/k",
                "anonymous (anonymous): put before-auth",
            ],
            log.Revisions.Select(one =>
                $"{one.Author} ({one.AuthorKind}): {one.Changes.Single().Type} {Text(one.Changes[0].Key)}"
            )
        );
        Assert.All(log.Revisions, one => Assert.NotNull(one.Time));
        Assert.Null(log.Next);
    }

    [Fact]
    public async Task Changes_PageByPage_CountLargeRevisionsAndHideUnreadableKeys()
    {
        long first = await PutAsync("app/first", "1");
        await PutAsync("hidden", "1");
        await PutManyAsync(["a", "app/1", "app/2", "app/3", "z"]);
        List<RevisionChanges> listed = [];

        for (string? more = ""; more is not null; )
        {
            ChangeLogResponse page = await GetAsync<ChangeLogResponse>($"/v1/changes?limit=1&changes=2{more}", Ada);
            listed.AddRange(page.Revisions);
            more = page.Next is { } next ? $"&until={next}" : null;
        }

        Assert.Equal(
            [(first + 2, 3, "app/1 app/2"), (first, 1, "app/first")],
            listed.Select(one =>
                (one.Revision, one.Puts, string.Join(' ', one.Changes.Select(change => Text(change.Key))))
            )
        );
        Assert.Equal(
            first + 2,
            Assert.Single((await GetAsync<ChangeLogResponse>($"/v1/changes?since={first}", Ada)).Revisions).Revision
        );
        await ProblemAssert.IsAsync(ProblemType.Forbidden, await SendAsync("GET /v1/changes?key=hidden", user: Ada));
    }

    [Fact]
    public async Task Read_AtTheTimeOfAChange_SeesThatChangeAndNoLaterOne()
    {
        await PutAsync("k", "one");
        DateTimeOffset time = (await GetAsync<ChangeLogResponse>("/v1/changes?key=k")).Revisions.Single().Time!.Value;
        await Eventually.HoldsAsync("a later change has a later time", async () =>
        {
            await PutAsync("later", "");
            return (await GetAsync<ChangeLogResponse>("/v1/changes?limit=1")).Revisions[0].Time > time;
        });
        long last = await PutAsync("k", "two");
        string at = Uri.EscapeDataString(time.ToOffset(TimeSpan.FromHours(2)).ToString("o"));

        Assert.Equal("one", await DoneAsync($"GET /v1/kv/k?at={at}"));
        Assert.Equal("one", Text((await GetAsync<ListResponse>($"/v1/kv?prefix=k&at={at}")).Items!.Single().Value));
        await ProblemAssert.IsAsync(ProblemType.KeyNotFound, await SendAsync("GET /v1/kv/k?at=7d"));

        await DoneAsync("POST /v1/compact", $$"""{"revision":{{last}}}""");
        Assert.Contains(
            $"The oldest revision left is {last}",
            await ProblemAssert.IsAsync(ProblemType.Compacted, await SendAsync($"GET /v1/kv/k?at={at}"))
        );
        Assert.Equal(last, (await GetAsync<MomentResponse>("/v1/revision?at=9999-01-01T00:00:00Z")).Revision);
    }

    [Fact]
    public async Task Diff_PageByPage_HasOnlyReadableKeysWithOtherValues()
    {
        long from = await PutManyAsync(["app/changed", "app/deleted", "app/same", "hidden"]);
        await PutAsync("app/changed", "new");
        await PutAsync("app/created", "new");
        await PutAsync("hidden", "new");
        await PutManyAsync(["app/same", "app/temporary"]);
        await DoneAsync("DELETE /v1/kv/app/deleted");
        await DoneAsync("DELETE /v1/kv/app/temporary");
        List<KeyDifference> changes = [];

        for (string? more = ""; more is not null; )
        {
            DiffResponse page = await GetAsync<DiffResponse>($"/v1/diff?from={from}&limit=1{more}", Ada);
            changes.Add(Assert.Single(page.Changes));
            more = page.Cursor is null ? null : $"&to={page.To}&cursor={page.Cursor}";
            await PutAsync("app/zzz", "after the first page");
        }

        Assert.Equal(
            ["app/changed: v -> new", "app/created:  -> new", "app/deleted: v -> "],
            changes.Select(one =>
                $"{Text((one.Before ?? one.After)!.Key)}: {Text(one.Before?.Value ?? default)} -> {Text(one.After?.Value ?? default)}"
            )
        );
    }

    [Fact]
    public async Task Revert_AfterAPreview_IsOneRevisionThatCanBeReverted()
    {
        await PutAsync("app/leased?ttl=1h", "1");
        long to = await PutManyAsync(["app/a", "app/b"]);
        await DoneAsync("DELETE /v1/kv?prefix=app/");
        await PutAsync("app/new", "1");
        RevertResponse preview = await GetAsync<RevertResponse>($"/v1/revert?prefix=app/&to={to}");
        await PutAsync("elsewhere", "1");
        long before = await PutAsync("app/registration?ttl=1h", "1");

        RevertResponse done = Parse<RevertResponse>(
            await DoneAsync(
                "POST /v1/revert?prefix=app/",
                $$"""{"to":"{{to}}","unchangedSince":{{preview.Revision}}}"""
            )
        );

        Assert.Equal((2, 1, "app/leased"), (preview.Puts, preview.Deletes, Text(preview.LeasedKeys.Single())));
        Assert.Equal((before + 1, 2, 1, 2), (done.Revision, done.Puts, done.Deletes, done.Leased));
        Assert.Equal(["app/a", "app/b", "app/registration", "before-auth", "elsewhere"], await KeysAsync());
        await DoneAsync("POST /v1/revert?prefix=app/", $$"""{"to":"{{before}}"}""");
        Assert.Equal(["app/new", "app/registration", "before-auth", "elsewhere"], await KeysAsync());
    }

    [Fact]
    public async Task Revert_ThatCannotBe_ChangesNothing()
    {
        long to = await PutManyAsync(["app/own/a", "app/roots"]);
        await DoneAsync("DELETE /v1/kv?prefix=app/");
        long last = await PutManyAsync(Enumerable.Range(0, 51).Select(number => $"many/{number}"));
        string body = $$"""{"to":"{{to}}"}""";

        await ProblemAssert.IsAsync(
            ProblemType.ConditionFailed,
            await SendAsync("POST /v1/revert?prefix=app/", $$"""{"to":"{{to}}","unchangedSince":{{to}}}""")
        );
        await ProblemAssert.IsAsync(ProblemType.Forbidden, await SendAsync("POST /v1/revert?prefix=app/", body, Ada));
        await ProblemAssert.IsAsync(ProblemType.RangeTooLarge, await SendAsync("POST /v1/revert?prefix=", body));
        await DoneAsync("PUT /v1/quotas?prefix=app/", """{"maxKeys":1}""");
        await ProblemAssert.IsAsync(
            ProblemType.PrefixQuotaReached,
            await SendAsync("POST /v1/revert?prefix=app/", body)
        );

        Assert.Equal(
            last + 1,
            Parse<RevertResponse>(await DoneAsync("POST /v1/revert?prefix=app/own/", body, Ada)).Revision
        );
    }

    [Fact]
    public async Task Undo_NeedsPermissionForTheRevisionsKeys_AndPaysOnlyForThem()
    {
        long own = await PutAsync("app/own/a", "1");
        long mixed = await PutManyAsync(["app/own/b", "secret"]);
        long many = await PutManyAsync(Enumerable.Range(0, 51).Select(number => $"app/own/{number}"));

        await ProblemAssert.IsAsync(ProblemType.Forbidden, await SendAsync($"GET /v1/revert?undo={mixed}", user: Ada));
        await ProblemAssert.IsAsync(
            ProblemType.Forbidden,
            await SendAsync($"GET /v1/revert?undo={mixed}&prefix=wrong-guess", user: Ada)
        );
        await ProblemAssert.IsAsync(
            ProblemType.Forbidden,
            await SendAsync("POST /v1/revert", $$"""{"undo":{{mixed}}}""", Ada)
        );
        await ProblemAssert.IsAsync(
            ProblemType.RangeTooLarge,
            await SendAsync("POST /v1/revert?prefix=none", $$"""{"undo":{{many}}}""")
        );
        Assert.Equal(
            1,
            Parse<RevertResponse>(
                await DoneAsync("POST /v1/revert?prefix=app/", $$"""{"undo":{{mixed}}}""", Ada)
            ).Deletes
        );

        // The retry finds the key changed by its own first attempt.
        for (int attempt = 0; attempt < 2; attempt++)
        {
            using HttpResponseMessage response = await SendAsync(
                "POST /v1/revert",
                $$"""{"undo":{{own}}}""",
                Ada,
                idempotencyKey: "once"
            );
            Assert.Equal(many + 2, Parse<RevertResponse>(await response.Content.ReadAsStringAsync()).Revision);
        }
    }

    [Fact]
    public async Task Revert_RetriedAfterItsTargetWasCompacted_GetsItsFirstResult()
    {
        string body = $$"""{"to":"{{await PutAsync("app/k", "old")}}"}""";
        await PutAsync("app/k", "new");
        using HttpResponseMessage first = await SendAsync("POST /v1/revert?prefix=app/", body, idempotencyKey: "once");
        await DoneAsync("POST /v1/compact", $$"""{"revision":{{await PutAsync("app/k", "newer")}}}""");

        using HttpResponseMessage retry = await SendAsync("POST /v1/revert?prefix=app/", body, idempotencyKey: "once");

        Assert.Equal(
            await first.EnsureSuccessStatusCode().Content.ReadAsStringAsync(),
            await retry.Content.ReadAsStringAsync()
        );
        Assert.Contains(
            "The oldest one left",
            await ProblemAssert.IsAsync(
                ProblemType.Compacted,
                await SendAsync("POST /v1/revert?prefix=app/", body, idempotencyKey: "other")
            )
        );
        await ProblemAssert.IsAsync(
            ProblemType.InvalidRequest,
            await SendAsync("POST /v1/revert?prefix=app/", """{"to":"1s"}""", idempotencyKey: "age")
        );
        Assert.Equal("newer", await DoneAsync("GET /v1/kv/app/k"));
    }

    [Fact]
    public async Task Request_Malformed_IsRefused()
    {
        foreach (
            (string request, string? body, ProblemType type) in new (string, string?, ProblemType)[]
            {
                ("GET /v1/kv/k?at=2026-03-01T12:00:00", null, ProblemType.InvalidParameter),
                ("GET /v1/kv/k?at=1&revision=1", null, ProblemType.InvalidParameter),
                ("GET /v1/revision?at=99", null, ProblemType.FutureRevision),
                ("GET /v1/changes?since=yesterday", null, ProblemType.InvalidParameter),
                ("GET /v1/changes?cursor=1", null, ProblemType.InvalidParameter),
                ("GET /v1/diff", null, ProblemType.InvalidParameter),
                ("GET /v1/diff?from=1&cursor=x", null, ProblemType.InvalidCursor),
                ("GET /v1/diff?from=1&cursor=2.5", null, ProblemType.InvalidCursor),
                ("POST /v1/revert", """{"undo":0}""", ProblemType.InvalidRequest),
                ("POST /v1/revert", """{"undo":9223372036854775807}""", ProblemType.FutureRevision),
                ("POST /v1/revert?prefix=a", """{"undo":2,"to":"1"}""", ProblemType.InvalidParameter),
                ("GET /v1/revert?to=1", null, ProblemType.InvalidParameter),
                ("POST /v1/revert", """{"to":"1"}""", ProblemType.InvalidParameter),
                ("POST /v1/revert?prefix=a", """{"to":"soon"}""", ProblemType.InvalidRequest),
                ("POST /v1/revert?prefix=a", """{"to":"2","unchangedSince":1}""", ProblemType.InvalidRequest),
                ("POST /v1/revert?prefix=a", """{"to":"2","unchangedSince":99}""", ProblemType.FutureRevision),
            }
        )
        {
            await ProblemAssert.IsAsync(type, await SendAsync(request, body));
        }
    }

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    private static T Parse<T>(string json) => (T)JsonSerializer.Deserialize(json, typeof(T), ApiJson.Default)!;

    private async Task<IEnumerable<string>> KeysAsync() =>
        (await GetAsync<ListResponse>("/v1/kv")).Items!.Select(item => Text(item.Key));

    private async Task<T> GetAsync<T>(string target, string user = Root) =>
        Parse<T>(await DoneAsync($"GET {target}", user: user));

    private async Task<long> PutAsync(string key, string value, string user = Root) =>
        Parse<PutKeyResponse>(await DoneAsync($"PUT /v1/kv/{key}", value, user)).Revision;

    private async Task<long> PutManyAsync(IEnumerable<string> keys) =>
        (long)
            JsonNode.Parse(
                await DoneAsync(
                    "POST /v1/txn",
                    $$"""{"encoding":"utf8","success":[{{string.Join(',', keys.Select(key => $$"""{"put":{"key":"{{key}}","value":"v"} }"""))}}]}"""
                )
            )!["revision"]!;

    private async Task<string> DoneAsync(string request, string? body = null, string? user = Root)
    {
        using HttpResponseMessage response = await SendAsync(request, body, user);
        string said = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, $"{request}: {said}");
        return said;
    }

    private async Task<HttpResponseMessage> SendAsync(
        string line,
        string? body = null,
        string? user = Root,
        string? idempotencyKey = null
    )
    {
        using HttpRequestMessage request = new(new HttpMethod(line.Split(' ')[0]), line.Split(' ')[1]);
        request.Headers.Authorization = user is null
            ? null
            : new AuthenticationHeaderValue("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:secret")));
        request.Content = body is null ? null : new StringContent(body, Encoding.UTF8, "application/json");
        if (idempotencyKey is not null)
        {
            request.Headers.Add("Idempotency-Key", idempotencyKey);
        }

        return await _server.Client.SendAsync(request);
    }
}
