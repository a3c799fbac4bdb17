using System.Net.Sockets;
using RaftStore.Client.Tests.Fakes;
using RaftStore.Contracts;

namespace RaftStore.Client.Tests.Retries;

/// <summary>A write is repeated only if the previous attempt certainly did nothing.</summary>
public sealed class WriteRetryTests
{
    private const string Written = """{"revision":7,"version":1}""";
    private const string Deleted = """{"revision":7,"deleted":1}""";

    public static TheoryData<string> Writes => ["put", "put-empty", "delete", "delete-range"];

    // A delayed attempt of one of these could bring back a user or a permission that a later call has removed.
    public static TheoryData<string> AccessChanges =>
        ["put-user", "put-role", "delete-user", "delete-role", "delete-token", "delete-issuer", "apply-access"];

    [Theory]
    [MemberData(nameof(Writes))]
    [MemberData(nameof(AccessChanges))]
    public async Task Write_ConnectionClosedWithoutResponse_IsUnknownAndSentOnce(string write)
    {
        using var server = new ScriptedServer(Reply.Close);
        using var other = new ScriptedServer(Reply.Json(200, Written));
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint, other.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => RunAsync(client, write));

        Assert.Equal(WriteOutcome.Unknown, failure.Outcome);
        Assert.Null(failure.Status);
        Assert.Contains("closed the connection", failure.Message);
        Assert.Single(server.Requests);
        Assert.Empty(other.Requests);
    }

    [Theory]
    [MemberData(nameof(Writes))]
    public async Task Write_ReusedConnectionClosedWithoutResponse_IsUnknownAndSentOnce(string write)
    {
        // When a reused connection ends like this, HTTP libraries resend a request without content by themselves.
        using var server = new ScriptedServer((_, before) => before == 0 ? Reply.Value("v", 3) : Reply.Close);
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);
        await client.ReadAsync("k");

        RaftStoreException failure = await Clients.FailsAsync(() => RunAsync(client, write));

        Assert.Equal(WriteOutcome.Unknown, failure.Outcome);
        Assert.Equal(2, server.Requests.Count);
        Assert.Equal(1, server.Connections);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task ChangeFaults_ConnectionClosedWithoutResponse_IsUnknownAndSentOnce(bool heals)
    {
        using var server = new ScriptedServer(Reply.Close);
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() =>
            heals
                ? client.Faults.HealAsync(server.Endpoint)
                : client.Faults.ChangeAsync(server.Endpoint, new FaultChange { To = ["n2"], Drop = true })
        );

        Assert.Equal(WriteOutcome.Unknown, failure.Outcome);
        Assert.Single(server.Requests);
    }

    [Fact]
    public async Task Put_ResponseCutAtAnyByte_IsUnknownAndSentOnce()
    {
        Reply whole = Reply.Json(200, Written);
        for (int cut = 0; cut < whole.Bytes.Length; cut++)
        {
            int length = cut;
            using var server = new ScriptedServer(_ => whole.CutAt(length));
            using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

            RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

            Assert.Equal(WriteOutcome.Unknown, failure.Outcome);
            Assert.Single(server.Requests);
        }
    }

    [Theory]
    [MemberData(nameof(Writes))]
    [MemberData(nameof(AccessChanges))]
    public Task Write_NoResponseInTime_IsUnknownAndSentOnce(string write) =>
        Clients.WithEnoughTimeAsync(async timeout =>
        {
            using var server = new ScriptedServer(Reply.Silence);
            using var other = new ScriptedServer(Reply.Json(200, Written));
            using RaftStoreClient client = Clients.Hasty(timeout, server.Endpoint, other.Endpoint);

            Exception? thrown = await Record.ExceptionAsync(() => RunAsync(client, write));

            // On a busy machine, the client may give up the first node before it has sent anything, and succeed at the
            // other.
            if (server.Requests.Count == 0)
            {
                return false;
            }

            RaftStoreException failure = Assert.IsType<RaftStoreException>(thrown);
            Assert.Equal(WriteOutcome.Unknown, failure.Outcome);
            Assert.Contains("not respond in time", failure.Message);
            Assert.Single(server.Requests);
            Assert.Empty(other.Requests);
            return true;
        });

    [Theory]
    [MemberData(nameof(Writes))]
    [MemberData(nameof(AccessChanges))]
    public async Task Write_ConnectionRefusedEverywhere_IsNotApplied(string write)
    {
        using RaftStoreClient client = Clients.WithLongTimeouts(
            ScriptedServer.RefusingEndpoint(),
            ScriptedServer.RefusingEndpoint()
        );

        RaftStoreException failure = await Clients.FailsAsync(() => RunAsync(client, write));

        Assert.Equal(WriteOutcome.NotApplied, failure.Outcome);
        Assert.Null(failure.Status);
        Assert.Equal(8, failure.Attempts);
        Assert.Contains("refused the connection", failure.Message);
    }

    [Theory]
    [MemberData(nameof(Writes))]
    public async Task Write_FirstEndpointRefuses_GoesToTheNext(string write)
    {
        using var server = new ScriptedServer(request => Reply.Json(200, request.Method == "PUT" ? Written : Deleted));
        using RaftStoreClient client = Clients.WithLongTimeouts(ScriptedServer.RefusingEndpoint(), server.Endpoint);

        await RunAsync(client, write);

        Assert.Single(server.Requests);
    }

    // Defect: "127.0.0.1 refused the connection" did not show that the port was missing, so that port 80 was tried.
    [Fact]
    public void GiveUp_EndpointWithoutPort_NamesThePortThatWasTried()
    {
        FailedAttempts log = new();
        log.Add(
            new Uri("http://127.0.0.1"),
            new(new SocketException((int)SocketError.ConnectionRefused), mayHaveBeenSent: false, timedOut: false)
        );

        Assert.Equal(
            "127.0.0.1:80 refused the connection",
            log.GiveUp(new ClientCall(ApiRequest.Get("/"), default, default)).Message
        );
    }

    [Fact]
    public async Task Put_ConnectionNeverEstablished_IsNotApplied()
    {
        using var full = new FullBacklog();
        using RaftStoreClient client = Clients.Hasty(TimeSpan.FromMilliseconds(500), full.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

        Assert.Equal(WriteOutcome.NotApplied, failure.Outcome);
        Assert.Contains("could not be reached", failure.Message);
    }

    [Fact]
    public async Task Put_TotalTimePassesWhileConnecting_IsNotApplied()
    {
        using var full = new FullBacklog();
        using var client = Clients.Plain(
            new RaftStoreClientOptions
            {
                Endpoints = [full.Endpoint],
                Timeout = TimeSpan.FromMilliseconds(200),
                ConnectTimeout = TimeSpan.FromSeconds(30),
            }
        );

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", new string('v', 100_000)));

        Assert.Equal(WriteOutcome.NotApplied, failure.Outcome);
    }

    [Theory]
    [InlineData(503)]
    [InlineData(429)]
    public async Task Put_RefusedAsNotApplied_IsRepeatedElsewhere(int status)
    {
        using var refusing = new ScriptedServer(Reply.Problem(status, "no-leader", "not-applied"));
        using var server = new ScriptedServer(Reply.Json(200, Written));
        using RaftStoreClient client = Clients.WithLongTimeouts(refusing.Endpoint, server.Endpoint);

        PutResult result = await client.PutAsync("k", "v");

        Assert.True(result.Applied);
        Assert.Equal(7, result.Revision);
        Assert.Equal(1, result.Version);
        Assert.Single(refusing.Requests);
        Assert.Single(server.Requests);
    }

    [Fact]
    public async Task Put_SlowRefusal_StaysNotApplied()
    {
        ManualClock clock = new();
        using var server = new ScriptedServer(_ =>
        {
            clock.Advance(TimeSpan.FromSeconds(4));
            return Reply.Problem(503, "no-leader", "not-applied");
        });
        using var client = Clients.OnClock(clock, TimeSpan.FromSeconds(10), server.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

        Assert.Equal((WriteOutcome.NotApplied, 503), (failure.Outcome, failure.Status));
        Assert.Single(server.Requests);
    }

    [Fact]
    public async Task Put_RefusedUntilTimeout_HasTheServersReason()
    {
        ManualClock clock = new();
        using var server = new ScriptedServer(_ =>
        {
            clock.Advance(TimeSpan.FromSeconds(1));
            return Reply.Problem(503, "no-leader", "not-applied", "RaftStore-Leader: n2");
        });
        using var client = Clients.OnClock(clock, TimeSpan.FromSeconds(4), server.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

        Assert.Equal(WriteOutcome.NotApplied, failure.Outcome);
        Assert.Equal(503, failure.Status);
        Assert.Equal("urn:raftstore:error:no-leader", failure.Type);
        Assert.Equal("D", failure.Detail);
        Assert.Equal("n2", failure.Leader);
        Assert.Equal(server.Endpoint, failure.Endpoint);
        Assert.Equal(server.Requests.Count, failure.Attempts);
        Assert.True(failure.Attempts > 1);
    }

    [Theory]
    [InlineData(503, null, WriteOutcome.Unknown)]
    [InlineData(503, "unknown", WriteOutcome.Unknown)]
    [InlineData(429, null, WriteOutcome.NotApplied)]
    [InlineData(504, "unknown", WriteOutcome.Unknown)]
    [InlineData(504, null, WriteOutcome.Unknown)]
    [InlineData(504, "not-applied", WriteOutcome.NotApplied)]
    [InlineData(500, null, WriteOutcome.Unknown)]
    [InlineData(502, null, WriteOutcome.Unknown)]
    [InlineData(507, "not-applied", WriteOutcome.NotApplied)]
    [InlineData(400, "not-applied", WriteOutcome.NotApplied)]
    [InlineData(404, "not-applied", WriteOutcome.NotApplied)]
    [InlineData(409, "unknown", WriteOutcome.Unknown)]
    [InlineData(412, "not-applied", WriteOutcome.NotApplied)]
    [InlineData(413, "not-applied", WriteOutcome.NotApplied)]
    [InlineData(422, "not-applied", WriteOutcome.NotApplied)]
    public async Task Put_OtherRefusals_AreFinalWithTheirOutcome(int status, string? outcome, WriteOutcome expected)
    {
        using var server = new ScriptedServer(Reply.Problem(status, "x", outcome));
        using var other = new ScriptedServer(Reply.Json(200, Written));
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint, other.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

        Assert.Equal(expected, failure.Outcome);
        Assert.Equal(status, failure.Status);
        Assert.Single(server.Requests);
        Assert.Empty(other.Requests);
    }

    [Theory]
    [InlineData(400, WriteOutcome.NotApplied)]
    [InlineData(431, WriteOutcome.NotApplied)]
    [InlineData(307, WriteOutcome.NotApplied)]
    [InlineData(503, WriteOutcome.Unknown)]
    public async Task Put_RefusalWithoutBody_IsJudgedByItsStatus(int status, WriteOutcome expected)
    {
        using var other = new ScriptedServer(Reply.Json(200, Written));
        using var server = new ScriptedServer(Reply.Empty(status, $"Location: {other.Endpoint}v1/kv/k"));
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

        Assert.Equal(expected, failure.Outcome);
        Assert.Single(server.Requests);
        Assert.Empty(other.Requests);
    }

    [Theory]
    [InlineData("not json")]
    [InlineData("null")]
    [InlineData("{\"revision\":\"x\"}")]
    public async Task Put_SuccessWithUnreadableBody_IsUnknown(string body)
    {
        using var server = new ScriptedServer(_ => Reply.Json(200, body));
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

        Assert.Equal(WriteOutcome.Unknown, failure.Outcome);
        Assert.Single(server.Requests);
    }

    [Fact]
    public async Task Put_Cancelled_EndsAsCancelled()
    {
        using var cancellation = new CancellationTokenSource();
        using var server = new ScriptedServer(_ =>
        {
            cancellation.Cancel();
            return Reply.Silence;
        });
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            client.PutAsync("k", "v", cancellationToken: cancellation.Token)
        );
    }

    private static Task RunAsync(RaftStoreClient client, string write) =>
        write switch
        {
            "put" => client.PutAsync("k", "v"),
            "put-empty" => client.PutAsync("k", ""),
            "delete" => client.DeleteAsync("k"),
            "delete-range" => client.DeleteRangeAsync(KeyRange.Prefix("k")),
            "put-user" => client.Auth.PutUserAsync("ada", "a long password", ["root"]),
            "put-role" => client.Auth.PutRoleAsync(new RoleInfo { Name = "app" }),
            "delete-user" => client.Auth.DeleteUserAsync("ada"),
            "delete-role" => client.Auth.DeleteRoleAsync("app"),
            "delete-token" => client.Auth.DeleteTokenAsync("job"),
            "delete-issuer" => client.Auth.DeleteIssuerAsync("ci"),
            "apply-access" => client.Auth.ApplyAsync(new ApplyAccessRequest(new AccessFile())),
            _ => throw new ArgumentException(write),
        };
}
