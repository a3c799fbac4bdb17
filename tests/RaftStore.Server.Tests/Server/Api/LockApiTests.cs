using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary>
/// <c>/v1/locks</c>, and the headers <c>RaftStore-Fence</c>, <c>Idempotency-Key</c> and <c>RaftStore-Session-Ack</c>.
/// </summary>
public sealed class LockApiTests(OneNode node) : IClassFixture<OneNode>
{
    [Fact]
    public async Task Lock_TakenAndGivenBack_IsPassedOn()
    {
        string target = "/v1/locks/" + OneNode.Key() + "/a%20b";
        JsonNode first = await OkAsync(PostAsync(target, """{"ttl":"60s","owner":"one"}"""));
        await ProblemAssert.IsAsync(ProblemType.LockHeld, await PostAsync(target, """{"owner":"one","wait":"0s"}"""));

        Task<HttpResponseMessage> waiting = PostAsync(target, """{"ttl":"60s","wait":"60s","owner":"two"}""");
        await WaitingAsync(target, 1);

        using HttpResponseMessage timedOut = await PostAsync(target, """{"wait":"10ms","owner":"three"}""");
        Assert.Equal("one", (string?)JsonNode.Parse(await timedOut.Content.ReadAsStringAsync())!["owner"]);
        await ProblemAssert.IsAsync(ProblemType.LockHeld, timedOut);
        await ProblemAssert.IsAsync(ProblemType.LockHeld, await node.SendAsync(HttpMethod.Delete, $"{target}?token=1"));
        await OkAsync(node.SendAsync(HttpMethod.Delete, $"{target}?token={first["token"]}"));

        JsonNode second = await OkAsync(waiting);
        Assert.True((long)second["token"]! > (long)first["token"]!);
        JsonNode seen = await OkAsync(node.Client.GetAsync(target));
        Assert.Equal(
            ("two", 0, (long)second["token"]!),
            ((string?)seen["owner"], (int)seen["waiting"]!, (long)seen["token"]!)
        );
        await OkAsync(node.SendAsync(HttpMethod.Delete, $"{target}?token={second["token"]}"));
        await ProblemAssert.IsAsync(ProblemType.LockNotHeld, await node.Client.GetAsync(target));
        await ProblemAssert.IsAsync(
            ProblemType.LockNotHeld,
            await node.SendAsync(HttpMethod.Delete, $"{target}?token={second["token"]}")
        );
    }

    [Fact]
    public async Task Lock_DetachedClaim_KeepsItsPlaceWithoutARequestAndGetsItsTurn()
    {
        string target = "/v1/locks/" + OneNode.Key();
        JsonNode first = await OkAsync(PostAsync(target, """{"ttl":"60s","detached":true}"""));
        await ProblemAssert.IsAsync(ProblemType.LockHeld, await PostAsync(target, """{"wait":"0s","detached":true}"""));
        using HttpResponseMessage queued = await PostAsync(target, """{"ttl":"60s","owner":"me","detached":true}""");
        string turn = $"{target}?lease={JsonNode.Parse(await queued.Content.ReadAsStringAsync())!["lease"]}";
        using HttpResponseMessage early = await node.Client.GetAsync(turn + "&wait=10ms");
        Assert.Equal((HttpStatusCode.Accepted, HttpStatusCode.Accepted), (queued.StatusCode, early.StatusCode));
        await ProblemAssert.IsAsync(ProblemType.InvalidParameter, await node.Client.GetAsync(turn + "&wait=11m"));

        Task<HttpResponseMessage> waiting = node.Client.GetAsync(turn + "&wait=60s");
        await OkAsync(node.SendAsync(HttpMethod.Delete, $"/v1/leases/{first["lease"]}"));

        Assert.True((long)(await OkAsync(waiting))["token"]! > (long)first["token"]!);
    }

    // A timer accepts at most 49 days.
    [Fact]
    public async Task Lock_WaitLongerThanATimerAllows_GetsItsTurn()
    {
        string target = "/v1/locks/" + OneNode.Key();
        JsonNode first = await OkAsync(PostAsync(target, """{"ttl":"60s"}"""));
        Task<HttpResponseMessage> waiting = PostAsync(target, """{"ttl":"8000h","wait":"100000h"}""");
        await WaitingAsync(target, 1);

        await OkAsync(node.SendAsync(HttpMethod.Delete, $"{target}?token={first["token"]}"));

        Assert.True((long)(await OkAsync(waiting))["token"]! > (long)first["token"]!);
    }

    [Fact]
    public async Task Lock_WaitingClientLeaves_LeavesTheQueue()
    {
        string target = "/v1/locks/" + OneNode.Key();
        await OkAsync(PostAsync(target, """{"ttl":"60s"}"""));
        using CancellationTokenSource gone = new();
        Task<HttpResponseMessage> waiting = PostAsync(target, """{"ttl":"60s","wait":"60s"}""", once: null, gone.Token);
        await WaitingAsync(target, 1);

        await gone.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);

        await WaitingAsync(target, 0);
    }

    [Fact]
    public async Task Lock_RetryLeavesAfterTheFirstRequestGotIt_IsKept()
    {
        string target = "/v1/locks/" + OneNode.Key();
        string once = Guid.NewGuid().ToString("N");
        JsonNode before = await OkAsync(PostAsync(target, """{"ttl":"60s"}"""));
        Task<HttpResponseMessage> first = PostAsync(target, """{"ttl":"60s","wait":"60s"}""", once);
        await WaitingAsync(target, 1);
        int inFlight = await InFlightAsync();
        using CancellationTokenSource gone = new();
        Task<HttpResponseMessage> second = PostAsync(target, """{"ttl":"60s","wait":"60s"}""", once, gone.Token);
        await Eventually.HoldsAsync("the second request waits", async () => await InFlightAsync() == inFlight + 1);

        await OkAsync(node.SendAsync(HttpMethod.Delete, $"{target}?token={before["token"]}"));
        JsonNode held = await OkAsync(first);
        await gone.CancelAsync();
        await second.ContinueWith(_ => { }, TaskScheduler.Default);

        // The server notices that the client has gone, and then has nothing to give back.
        await Eventually.HoldsAsync("both requests are over", async () => await InFlightAsync() < inFlight);
        Assert.Equal((long)held["token"]!, (long)(await OkAsync(node.Client.GetAsync(target)))["token"]!);
    }

    // Defect: the claim ended while its lease lived on. The request did not notice, and waited for a free lock until
    // its time was over.
    [Fact]
    public async Task Lock_WaitersKeyIsDeleted_JoinsAgain()
    {
        string name = OneNode.Key();
        string target = "/v1/locks/" + name;
        JsonNode before = await OkAsync(PostAsync(target, """{"ttl":"60s"}"""));
        Task<HttpResponseMessage> waiting = PostAsync(target, """{"ttl":"9s","wait":"60s"}""");
        await WaitingAsync(target, 1);
        JsonNode locks = await OkAsync(node.Client.GetAsync("/v1/locks?prefix=" + name));
        long lease = long.Parse((string)locks["locks"]![0]!["waiters"]![0]!["lease"]!);

        await OkAsync(node.SendAsync(HttpMethod.Delete, $"/v1/kv/{name}/{lease:x}"));
        await OkAsync(node.SendAsync(HttpMethod.Delete, $"{target}?token={before["token"]}"));

        await OkAsync(waiting);
    }

    [Fact]
    public async Task Lock_RepeatedWithIdempotencyKey_GivesItsTokenOnlyWhileItHolds()
    {
        string target = "/v1/locks/" + OneNode.Key();
        string once = Guid.NewGuid().ToString("N");
        JsonNode first = await OkAsync(PostAsync(target, """{"ttl":"60s"}""", once));
        JsonNode again = await OkAsync(PostAsync(target, """{"ttl":"60s"}""", once));
        Assert.Equal((long)first["token"]!, (long)again["token"]!);
        await ProblemAssert.IsAsync(ProblemType.KeyReused, await PostAsync(target + "x", """{"ttl":"60s"}""", once));
        await OkAsync(node.SendAsync(HttpMethod.Delete, $"{target}?token={first["token"]}"));

        await ProblemAssert.IsAsync(ProblemType.LockNotHeld, await PostAsync(target, """{"ttl":"60s"}""", once));
        using HttpResponseMessage detached = await PostAsync(target, """{"ttl":"60s","detached":true}""", once);
        JsonNode claim = JsonNode.Parse(await detached.Content.ReadAsStringAsync())!;
        Assert.Equal((HttpStatusCode.Accepted, 0), (detached.StatusCode, (long?)claim["token"] ?? 0));
        await ProblemAssert.IsAsync(
            ProblemType.LockNotHeld,
            await node.Client.GetAsync($"{target}?lease={claim["lease"]}")
        );
        await ProblemAssert.IsAsync(ProblemType.LockNotHeld, await node.Client.GetAsync(target));
    }

    [Fact]
    public async Task Fence_LostLock_RefusesTheWrite()
    {
        string key = OneNode.Key();
        JsonNode held = await OkAsync(PostAsync("/v1/locks/" + key, """{"ttl":"60s"}"""));
        string fence = $"{key}={held["token"]}";

        await OkAsync(PutAsync(key, "1", ("RaftStore-Fence", fence)));
        await OkAsync(node.SendAsync(HttpMethod.Delete, $"/v1/locks/{key}?token={held["token"]}"));

        await ProblemAssert.IsAsync(ProblemType.FenceFailed, await PutAsync(key, "2", ("RaftStore-Fence", fence)));
        await ProblemAssert.IsAsync(
            ProblemType.FenceFailed,
            await node.SendAsync(HttpMethod.Delete, "/v1/kv/" + key, ("RaftStore-Fence", fence))
        );
        Assert.Equal("1", await node.Client.GetStringAsync("/v1/kv/" + key));
    }

    [Fact]
    public async Task IdempotencyKey_RepeatedWrite_IsAppliedOnce()
    {
        string key = OneNode.Key();
        string first = (await OkAsync(PutAsync(key, "1", ("Idempotency-Key", key)))).ToJsonString();

        Assert.Equal(first, (await OkAsync(PutAsync(key, "1", ("Idempotency-Key", key)))).ToJsonString());
        await ProblemAssert.IsAsync(ProblemType.KeyReused, await PutAsync(key, "2", ("Idempotency-Key", key)));
        await ProblemAssert.IsAsync(
            ProblemType.KeyReused,
            await PutAsync(key, "1", ("Idempotency-Key", key), ("If-Match", "*"))
        );
        Assert.Equal(2, (long)(await OkAsync(PutAsync(key, "1")))["version"]!);
    }

    [Fact]
    public async Task Session_AcknowledgedOrEnded_RefusesLateRepetitions()
    {
        string key = OneNode.Key();
        JsonNode session = await OkAsync(node.Client.PostAsync("/v1/sessions", null));
        Assert.Equal("10m", (string?)session["ttl"]);
        string id = (string)session["id"]!;

        string first = (await OkAsync(PutAsync(key, "1", ("Idempotency-Key", id + ".1")))).ToJsonString();
        Assert.Equal(first, (await OkAsync(PutAsync(key, "1", ("Idempotency-Key", id + ".1")))).ToJsonString());
        await OkAsync(PutAsync(key, "2", ("Idempotency-Key", id + ".2"), ("RaftStore-Session-Ack", "1")));

        await ProblemAssert.IsAsync(
            ProblemType.SessionExpired,
            await PutAsync(key, "1", ("Idempotency-Key", id + ".1"))
        );
        await OkAsync(node.SendAsync(HttpMethod.Delete, "/v1/leases/" + id));
        await ProblemAssert.IsAsync(
            ProblemType.SessionExpired,
            await PutAsync(key, "3", ("Idempotency-Key", id + ".3"))
        );
        Assert.Equal("2", await node.Client.GetStringAsync("/v1/kv/" + key));
    }

    [Theory]
    [InlineData("1")]
    [InlineData("-1")]
    [InlineData("x")]
    public async Task SessionAck_NotBelowTheRequest_Is400SayingWhy(string acknowledged) =>
        Assert.Contains(
            "must be a sequence number below",
            await ProblemAssert.IsAsync(
                ProblemType.InvalidRequest,
                await PutAsync("x", "1", ("Idempotency-Key", "5.1"), ("RaftStore-Session-Ack", acknowledged))
            )
        );

    [Theory]
    [InlineData("PUT", "/v1/kv/x", "RaftStore-Session-Ack", "1", "SESSION.SEQUENCE")]
    [InlineData("PUT", "/v1/kv/x", "Idempotency-Key", "a b", "visible ASCII")]
    [InlineData("PUT", "/v1/kv/x", "RaftStore-Fence", "job", "NAME=TOKEN")]
    [InlineData("PUT", "/v1/kv/x", "RaftStore-Fence", "job=0", "NAME=TOKEN")]
    [InlineData("GET", "/v1/kv/x", "Idempotency-Key", "1", "only applies to writes")]
    [InlineData("POST", "/v1/cluster/transfer", "RaftStore-Fence", "job=1", "only applies to writes")]
    public async Task Header_MalformedOrMisplaced_Is400SayingWhy(
        string method,
        string target,
        string header,
        string value,
        string why
    ) =>
        Assert.Contains(
            why,
            await ProblemAssert.IsAsync(
                ProblemType.InvalidRequest,
                await node.SendAsync(new HttpMethod(method), target, (header, value))
            )
        );

    [Theory]
    [InlineData("""{"ttl":"10ms"}""", "from 1s")]
    [InlineData("""{"wait":5}""", "'wait'")]
    [InlineData("""{"holder":"me"}""", "'holder'")]
    public async Task Lock_MalformedBody_Is400SayingWhy(string body, string why) =>
        Assert.Contains(
            why,
            await ProblemAssert.IsAsync(ProblemType.InvalidRequest, await PostAsync("/v1/locks/x", body))
        );

    private static async Task<JsonNode> OkAsync(Task<HttpResponseMessage> pending)
    {
        using HttpResponseMessage response = await pending;
        string text = await response.Content.ReadAsStringAsync();
        Assert.True(response.StatusCode == HttpStatusCode.OK, text);
        return JsonNode.Parse(text)!;
    }

    private async Task<int> InFlightAsync()
    {
        const string Metric = "\nraftstore_http_requests_in_flight ";
        string metrics = await node.Client.GetStringAsync("/metrics");
        return int.Parse(metrics.Split(Metric)[1].Split('\n')[0]);
    }

    private Task WaitingAsync(string target, int count) =>
        Eventually.HoldsAsync($"{count} wait for the lock", async () =>
            (int)(await OkAsync(node.Client.GetAsync(target)))["waiting"]! == count
        );

    private async Task<HttpResponseMessage> PostAsync(
        string target,
        string body,
        string? once = null,
        CancellationToken cancellationToken = default
    )
    {
        using StringContent content = new(body, Encoding.UTF8, "application/json");
        if (once is not null)
        {
            content.Headers.Add("Idempotency-Key", once);
        }

        return await node.Client.PostAsync(target, content, cancellationToken);
    }

    private async Task<HttpResponseMessage> PutAsync(
        string key,
        string value,
        params (string Name, string Value)[] headers
    )
    {
        using HttpRequestMessage request = new(HttpMethod.Put, "/v1/kv/" + key) { Content = new StringContent(value) };
        foreach ((string name, string text) in headers)
        {
            request.Headers.TryAddWithoutValidation(name, text);
        }

        return await node.Client.SendAsync(request);
    }
}
