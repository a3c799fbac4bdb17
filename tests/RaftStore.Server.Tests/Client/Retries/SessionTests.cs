using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Retries;

/// <summary>By default a write is numbered in a session, and repeated until its outcome is known.</summary>
public sealed class SessionTests
{
    private static readonly Reply Written = Reply.Json(200, """{"revision":7,"version":1}""");
    private static readonly Reply Expired = Reply.Problem(409, "session-expired", "unknown");

    [Fact]
    public async Task Put_ResponseLost_IsRepeatedWithItsNumberAndThenAcknowledged()
    {
        using ScriptedServer server = Node(put => put == 0 ? Reply.Close : Written);
        RaftStoreClient client = Clients.Default([server.Endpoint]);

        await client.PutAsync("k", "1");
        await client.PutAsync("k", "2");
        await client.DisposeAsync();

        Assert.Equal(["1.1", "1.1", "1.2 ack 1"], Keys(server));
    }

    [Fact]
    public async Task Put_SessionRefused_ContinuesInANewSession()
    {
        using ScriptedServer server = Node(put => put == 0 ? Expired : Written);
        await using RaftStoreClient client = Clients.Default([server.Endpoint]);

        Assert.True((await client.PutAsync("k", "1")).Applied);

        Assert.Equal(["1.1", "2.1"], Keys(server));
    }

    [Fact]
    public async Task Put_AfterALongPause_OpensANewSessionFirst()
    {
        ManualClock clock = new();
        using ScriptedServer server = Node(_ => Written);
        await using RaftStoreClient client = Clients.Default([server.Endpoint], options =>
            options.TimeProvider = clock
        );

        foreach (int minutes in (int[])[0, 8, 8, 10])
        {
            clock.Advance(TimeSpan.FromMinutes(minutes));
            await client.PutAsync("k", "v");
        }

        Assert.Equal(["1.1", "1.2 ack 1", "1.3 ack 2", "2.1"], Keys(server));
    }

    [Theory]
    [InlineData(409, "session-expired", "unknown", WriteOutcome.Unknown)]
    [InlineData(401, "unauthenticated", "not-applied", WriteOutcome.Unknown)]
    [InlineData(403, "forbidden", "not-applied", WriteOutcome.Unknown)]
    [InlineData(412, "fence-failed", "not-applied", WriteOutcome.NotApplied)]
    [InlineData(409, "result-forgotten", "unknown", WriteOutcome.Applied)]
    public async Task Put_ResponseLostThenRefused_HasTheOutcomeOfAllAttempts(
        int status,
        string type,
        string said,
        WriteOutcome expected
    )
    {
        using ScriptedServer server = Node(put => put == 0 ? Reply.Close : Reply.Problem(status, type, said));
        await using RaftStoreClient client = Clients.Default([server.Endpoint], options =>
            options.CredentialProvider = _ => new(RaftStoreCredentials.FromToken("t"))
        );

        Assert.Equal(expected, (await Clients.FailsAsync(() => client.PutAsync("k", "1"))).Outcome);

        Assert.Equal(["1.1", "1.1"], Keys(server));
    }

    [Fact]
    public async Task Put_OnlyEverRefused_IsNotAppliedAlthoughTheServerCannotKnow()
    {
        using ScriptedServer server = Node(put =>
            put == 0 ? Reply.Problem(503, "no-leader", "unknown") : Reply.Problem(507, "disk-full", "unknown")
        );
        await using RaftStoreClient client = Clients.Default([server.Endpoint]);

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "1"));

        Assert.Equal((RaftStoreErrorCode.QuotaReached, false), (failure.Code, failure.MayHaveBeenApplied()));
    }

    [Fact]
    public async Task Put_NoSessionAllowed_IsRepeatedWithARandomKey()
    {
        using ScriptedServer server = new(
            (request, before) =>
                request.Target == "/v1/sessions" ? Reply.Problem(507, "lease-limit", "not-applied")
                : before == 1 ? Reply.Close
                : Written
        );
        await using RaftStoreClient client = Clients.Default([server.Endpoint]);

        await client.PutAsync("k", "1");

        Assert.Matches("^[0-9a-f]{32}$", Assert.Single(Keys(server).Distinct()));
    }

    // Defect: the results of random keys kept a full store full, until it refused even deletions for 10 minutes.
    [Fact]
    public async Task Delete_ManyWithoutASession_OnlyTheFirstHaveAKey()
    {
        using ScriptedServer server = new(request =>
            request.Method == "POST"
                ? Reply.Problem(507, "quota-reached", "not-applied")
                : Reply.Json(200, """{"revision":7,"deleted":1}""")
        );
        await using RaftStoreClient client = Clients.Default([server.Endpoint]);

        for (int i = 0; i < 300; i++)
        {
            await client.DeleteAsync("k");
        }

        Assert.Equal(256, server.Requests.Count(request => request.Headers.ContainsKey("Idempotency-Key")));
    }

    // Defect: nginx had sent the put to another node first, which applied it. The client reported "not applied".
    [Fact]
    public async Task Put_RefusedBehindAProxy_IsUnknown()
    {
        using ScriptedServer server = Node(put =>
            put == 0
                ? Reply.Problem(503, "no-leader", "unknown", "Server: nginx")
                : Reply.Problem(403, "forbidden", "not-applied")
        );
        await using RaftStoreClient client = Clients.Default([server.Endpoint]);

        Assert.Equal(WriteOutcome.Unknown, (await Clients.FailsAsync(() => client.PutAsync("k", "1"))).Outcome);
    }

    [Fact]
    public async Task Put_Cancelled_SaysWhetherItWasSentAndBlocksNoAcknowledgement()
    {
        using CancellationTokenSource cancellation = new();
        using ScriptedServer server = Node(put =>
        {
            cancellation.Cancel();
            return put == 0 ? Reply.Silence : Written;
        });
        await using RaftStoreClient client = Clients.Default([server.Endpoint]);

        RaftStoreCanceledException sent = await Assert.ThrowsAsync<RaftStoreCanceledException>(() =>
            client.PutAsync("k", "1", cancellation.Token)
        );
        RaftStoreCanceledException unsent = await Assert.ThrowsAsync<RaftStoreCanceledException>(() =>
            client.PutAsync("k", "2", cancellation.Token)
        );
        await client.PutAsync("k", "3");

        Assert.Equal(
            (WriteOutcome.Unknown, WriteOutcome.NotApplied, cancellation.Token),
            (sent.Outcome, unsent.Outcome, sent.CancellationToken)
        );
        Assert.Equal(["1.1", "1.2 ack 1"], Keys(server));
    }

    [Fact]
    public async Task Put_ClientDisposed_SaysWhetherItWasSent()
    {
        using ScriptedServer server = Node(_ => Reply.Silence);
        RaftStoreClient client = Clients.Default([server.Endpoint]);
        Task running = client.PutAsync("k", "1");
        await Eventually.HoldsAsync("the put has arrived", () => Keys(server).Any());

        await client.DisposeAsync();

        Assert.Equal(
            WriteOutcome.Unknown,
            (await Assert.ThrowsAsync<RaftStoreDisposedException>(() => running)).Outcome
        );
        Assert.Equal(
            WriteOutcome.NotApplied,
            (await Assert.ThrowsAsync<RaftStoreDisposedException>(() => client.PutAsync("k", "2"))).Outcome
        );
    }

    [Fact]
    public void Acknowledgements_AfterAStuckWrite_CatchUpInStepsThatTheServerFreesWhole()
    {
        WriteSession session = new(1);
        SessionWrite stuck = session.Begin();
        Assert.All(Enumerable.Range(0, 2500).Select(_ => Write()), ack => Assert.Equal(0, ack));

        session.End(stuck, isConfirmed: false);

        Assert.Equal([1000, 2000, 2503], (long[])[Write(), Write(), Write()]);

        long Write()
        {
            SessionWrite write = session.Begin();
            session.End(write, isConfirmed: true);
            return write.Ack;
        }
    }

    [Theory]
    [InlineData("a\r\nRaftStore-Fence: x=1")]
    [InlineData("ü")]
    [InlineData("a b")]
    [InlineData("")]
    public async Task IdempotencyKey_NotVisibleAscii_IsRefusedBeforeSending(string key)
    {
        await using RaftStoreClient client = Clients.Default([ScriptedServer.RefusingEndpoint()]);

        await Assert.ThrowsAsync<ArgumentException>(() =>
            client.PutAsync("k", "v", new PutOptions { IdempotencyKey = key })
        );
        await Assert.ThrowsAsync<ArgumentException>(() =>
            client.DeleteAsync("k", new DeleteOptions { IdempotencyKey = key })
        );
        await Assert.ThrowsAsync<ArgumentException>(() =>
            client.Txn().WithIdempotencyKey(key).Put("k", "v").CommitAsync()
        );
    }

    [Fact]
    public async Task Credentials_Refused_AreFetchedOnceMoreForAllCallers()
    {
        int fetched = 0;
        using ScriptedServer server = new(request =>
            request.Headers["Authorization"] == "Bearer t1"
                ? Reply.Problem(401, "unauthenticated", null)
                : Reply.Value("v", 1)
        );
        await using RaftStoreClient client = Clients.Default([server.Endpoint], options =>
            options.CredentialProvider = _ =>
                new(RaftStoreCredentials.FromToken($"t{Interlocked.Increment(ref fetched)}"))
        );

        Assert.All(await Concurrently.RunAsync(8, _ => client.GetStringAsync("k")), value => Assert.Equal("v", value));

        Assert.Equal(2, fetched);
    }

    /// <summary>
    /// A node that numbers its sessions from 1, and gives each put to the script with the number of earlier puts.
    /// </summary>
    private static ScriptedServer Node(Func<int, Reply> script)
    {
        (int sessions, int puts) = (0, 0);
        return new ScriptedServer(request =>
            request.Method switch
            {
                "POST" => Reply.Json(200, $$"""{"id":"{{Interlocked.Increment(ref sessions)}}","ttl":"10m"}"""),
                "PUT" => script(Interlocked.Increment(ref puts) - 1),
                _ => Reply.Json(200, """{"revision":7,"deleted":0}"""),
            }
        );
    }

    private static IEnumerable<string> Keys(ScriptedServer server) =>
        server
            .Requests.Where(request => request.Method == "PUT")
            .Select(put =>
                put.Headers["Idempotency-Key"]
                + (put.Headers.TryGetValue("RaftStore-Session-Ack", out string? ack) ? $" ack {ack}" : "")
            );
}
