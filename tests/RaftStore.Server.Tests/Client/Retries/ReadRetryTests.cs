using System.Text;
using RaftStore.Client.Tests.Fakes;
using RaftStore.Contracts;

namespace RaftStore.Client.Tests.Retries;

/// <summary>A read can always be repeated, so its outcome is never unknown.</summary>
public sealed class ReadRetryTests
{
    [Theory]
    [InlineData(429)]
    [InlineData(500)]
    [InlineData(502)]
    [InlineData(503)]
    [InlineData(504)]
    public async Task Get_NodeCannotRespond_NextIsAsked(int status)
    {
        using var broken = new ScriptedServer(Reply.Problem(status, "x", null));
        using var server = new ScriptedServer(Reply.Value("hello", 3));
        using RaftStoreClient client = Clients.WithLongTimeouts(broken.Endpoint, server.Endpoint);

        GetResult result = await client.ReadAsync("k");

        Assert.Equal("hello", Encoding.UTF8.GetString(result.Entry!.Value.Span));
        Assert.Single(broken.Requests);
    }

    [Fact]
    public async Task Get_ResponseCutAtAnyByte_NextIsAsked()
    {
        Reply whole = Reply.Value("hello", 3);
        using var server = new ScriptedServer(_ => whole);
        for (int cut = 0; cut < whole.Bytes.Length; cut++)
        {
            int length = cut;
            using var broken = new ScriptedServer(_ => whole.CutAt(length));
            using RaftStoreClient client = Clients.WithLongTimeouts(broken.Endpoint, server.Endpoint);

            GetResult result = await client.ReadAsync("k");

            Assert.Equal("hello", Encoding.UTF8.GetString(result.Entry!.Value.Span));
        }
    }

    [Fact]
    public Task Get_NodeSilent_NextIsAsked() =>
        Clients.WithEnoughTimeAsync(async timeout =>
        {
            using var silent = new ScriptedServer(Reply.Silence);
            using var server = new ScriptedServer(Reply.Value("hello", 3));
            using var client = Clients.Plain(
                new RaftStoreClientOptions
                {
                    Endpoints = [silent.Endpoint, server.Endpoint],
                    ClusterId = "c1",
                    Timeout = Eventually.Deadline,
                    AttemptTimeout = timeout / 5,
                }
            );

            Assert.NotNull((await client.ReadAsync("k")).Entry);
            return silent.Requests.Count > 0;
        });

    [Fact]
    public Task Get_OneRefusesOthersSilent_ReportsTheRefusal() =>
        Clients.WithEnoughTimeAsync(async timeout =>
        {
            using var silent = new ScriptedServer(Reply.Silence);
            using var refusing = new ScriptedServer(Reply.Problem(503, "no-leader", null));
            using RaftStoreClient client = Clients.Hasty(
                timeout,
                silent.Endpoint,
                refusing.Endpoint,
                ScriptedServer.RefusingEndpoint()
            );

            RaftStoreException failure = await Clients.FailsAsync(() => client.ReadAsync("k"));

            // The client asks again after it has received a refusal.
            if (refusing.Requests.Count < 2)
            {
                return false;
            }

            Assert.Equal((503, "urn:raftstore:error:no-leader"), (failure.Status, failure.Type));
            return true;
        });

    [Fact]
    public Task Get_NobodyRespondsInTime_IsNotApplied() =>
        Clients.WithEnoughTimeAsync(async timeout =>
        {
            using var silent = new ScriptedServer(Reply.Silence);
            using RaftStoreClient client = Clients.Hasty(timeout, silent.Endpoint);

            RaftStoreException failure = await Clients.FailsAsync(() => client.ReadAsync("k"));

            // On a busy machine, the time can end before the client has sent its request.
            Assert.Equal(WriteOutcome.NotApplied, failure.Outcome);
            return failure.Message.Contains("did not respond in time");
        });

    [Theory]
    [InlineData(400)]
    [InlineData(403)]
    [InlineData(410)]
    public async Task Get_FinalRefusal_IsNotRetried(int status)
    {
        using var server = new ScriptedServer(Reply.Problem(status, "x", "not-applied"));
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => client.ReadAsync("k"));

        Assert.Equal((status, WriteOutcome.NotApplied), (failure.Status, failure.Outcome));
        Assert.Single(server.Requests);
    }

    [Fact]
    public async Task Get_MissingKey_IsNullWithTheStoresRevision()
    {
        using var server = new ScriptedServer(Reply.NotFound("RaftStore-Node: n1"));
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        GetResult result = await client.ReadAsync("k");

        Assert.Equal(new GetResult(null, 9, "n1", null), result);
    }

    [Fact]
    public async Task Get_NotFoundFromSomethingElse_IsAFailure()
    {
        using var server = new ScriptedServer(Reply.Empty(404));
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => client.ReadAsync("k"));

        Assert.Equal(404, failure.Status);
    }

    [Fact]
    public async Task Get_SuccessFromSomethingElse_IsAFailure()
    {
        using var server = new ScriptedServer(Reply.Json(200, "<html>"));
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => client.ReadAsync("k"));

        Assert.Contains("is it a RaftStore node?", failure.Message);
    }

    [Fact]
    public async Task Get_ResponseLargerThanTheLimit_IsRefused()
    {
        using var server = new ScriptedServer(Reply.Value(new string('x', 5000), 3));
        using var client = Clients.Plain(
            new RaftStoreClientOptions
            {
                Endpoints = [server.Endpoint],
                Timeout = Eventually.Deadline,
                MaxResponseBytes = 4999,
            }
        );

        RaftStoreException failure = await Clients.FailsAsync(() => client.ReadAsync("k"));

        Assert.Equal((RaftStoreErrorCode.ValueTooLarge, WriteOutcome.NotApplied), (failure.Code, failure.Outcome));
    }

    [Fact]
    public async Task Get_RateLimited_WaitsAsLongAsAsked()
    {
        long? firstAt = null;
        long waited = 0;
        using var server = new ScriptedServer(
            (_, before) =>
            {
                long now = Environment.TickCount64;
                firstAt ??= now;
                waited = now - firstAt.Value;
                return before == 0 ? Reply.Problem(429, "rate", null, "Retry-After: 1") : Reply.Value("v", 3);
            }
        );
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        await client.ReadAsync("k");

        Assert.InRange(waited, 900, 60_000);
    }

    [Fact]
    public async Task Status_OneNode_AsksNoOther()
    {
        using var server = new ScriptedServer(Reply.Json(200, """{"id":"1","name":"n1"}"""));
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        NodeStatus status = await client.Maintenance.StatusAsync(server.Endpoint);
        RaftStoreException failure = await Clients.FailsAsync(() =>
            client.Maintenance.StatusAsync(ScriptedServer.RefusingEndpoint())
        );

        Assert.Equal("n1", status.Name);
        Assert.Equal(WriteOutcome.NotApplied, failure.Outcome);
        Assert.Single(server.Requests);
    }
}
