using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Retries;

/// <summary>Writes with an idempotency key are sent again until the outcome is known.</summary>
public sealed class IdempotentWriteTests
{
    private static readonly PutOptions Options = new() { IdempotencyKey = "k1", Fence = new Fence("a b", 7) };

    private readonly ManualClock _clock = new();

    [Fact]
    public async Task Put_ResponseLost_IsSentAgainWithTheSameKey()
    {
        using var server = new ScriptedServer(
            (_, before) =>
                before switch
                {
                    0 => Reply.Close,
                    1 => Reply.Problem(504, "timeout", outcome: "unknown"),
                    _ => Reply.Json(200, """{"revision":5,"version":1}"""),
                }
        );
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        PutResult put = await client.PutAsync("a", "1", Options);

        Assert.Equal((5, 3), (put.Revision, server.Requests.Count));
        Assert.All(server.Requests, request =>
            Assert.Equal(("k1", "a%20b=7"), (request.Headers["Idempotency-Key"], request.Headers["RaftStore-Fence"]))
        );
    }

    [Fact]
    public async Task Put_NoResponse_IsUnknown()
    {
        using var server = new ScriptedServer(_ => TakesASecond(Reply.Close));
        using RaftStoreClient client = Clients.OnClock(_clock, TimeSpan.FromSeconds(3), server.Endpoint);

        Assert.Equal(
            WriteOutcome.Unknown,
            (await Clients.FailsAsync(() => client.PutAsync("a", "1", Options))).Outcome
        );
        Assert.True(server.Requests.Count > 1);
    }

    // Defect: a full disk refuses before anybody looks whether the first attempt was applied, and that was reported as
    // "not applied".
    [Fact]
    public async Task Put_ResponseLostThenDiskFull_IsUnknown()
    {
        using var server = new ScriptedServer(
            (_, before) => TakesASecond(before == 0 ? Reply.Close : Reply.Problem(507, "disk-full", "not-applied"))
        );
        using RaftStoreClient client = Clients.OnClock(_clock, TimeSpan.FromSeconds(3), server.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("a", "1", Options));
        Assert.Equal(WriteOutcome.Unknown, failure.Outcome);
        Assert.StartsWith("The write may have been applied. ", failure.Message);
    }

    private Reply TakesASecond(Reply reply)
    {
        _clock.Advance(TimeSpan.FromSeconds(1));
        return reply;
    }
}
