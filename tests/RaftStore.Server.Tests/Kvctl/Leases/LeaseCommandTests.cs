using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Leases;

/// <summary><c>kvctl lease</c>, and <c>put --lease</c> and <c>--ttl</c>.</summary>
public sealed class LeaseCommandTests
{
    [Theory]
    [InlineData("lease grant 30s", "POST /v1/leases", "5120\n")]
    [InlineData(
        "lease grant 30s --id 5120 -o json",
        "POST /v1/leases",
        "{\"id\":\"5120\",\"ttlMs\":30000,\"remainingMs\":21500,\"keys\":[\"YQ==\"]}\n"
    )]
    [InlineData("lease keepalive 5120 --once", "POST /v1/leases/5120/keepalive", "lease 5120 renewed, lives for 30s\n")]
    [InlineData("lease get 5120", "GET /v1/leases/5120?keys=true", "ttl 30s, remaining 21s\na\n")]
    [InlineData("lease revoke 0x1400", "DELETE /v1/leases/5120", "lease 5120 ended, 1 key deleted\n")]
    [InlineData("lease revoke 5120", "DELETE /v1/leases/5120", "lease 5120 ended, 1 key deleted\n")]
    public async Task Lease_Command_SendsItsRequestAndPrintsTheResponse(string line, string request, string printed)
    {
        using var server = new ScriptedServer(
            Reply.Json(
                200,
                """{"id":"5120","ttl":"30s","remaining":"21500ms","keys":["YQ=="],"revision":7,"deleted":1}"""
            )
        );

        Shell.Ran ran = await Shell.RunAsync(server, line.Split(' '));

        ran.AssertExit(0, printed);
        Assert.Equal(request, server.Requests.Select(one => $"{one.Method} {one.Target}").Single());
    }

    [Fact]
    public async Task KeepAlive_NodeStops_TriesAgain()
    {
        var server = new ScriptedServer(Reply.Json(200, """{"id":"5","ttl":"1s"}"""));
        Task<Shell.Ran> running = Shell.RunUntilAsync([server.Endpoint], "trying again", "lease", "keepalive", "5");
        await Eventually.HoldsAsync("it has renewed the lease", () => server.Requests.Count > 1);

        server.Dispose();

        Assert.Contains("trying again", (await running).Error);
    }

    [Fact]
    public async Task Lease_Gone_ExitsWith1()
    {
        using var server = new ScriptedServer(Reply.Problem(404, "lease-not-found", outcome: "not-applied"));

        foreach (string line in new[] { "lease keepalive 7", "lease get 7", "lease revoke 7" })
        {
            Shell.Ran ran = await Shell.RunAsync(server, line.Split(' '));
            ran.AssertReports(1, "there is no lease 7");
        }
    }

    [Theory]
    [InlineData("put a 1 --ttl 30s", "/v1/kv/a?ttl=30000ms")]
    [InlineData("put a 1 --lease 7", "/v1/kv/a?lease=7")]
    public async Task Put_WithLease_NamesIt(string line, string target)
    {
        using var server = new ScriptedServer(Reply.Json(200, """{"revision":2,"version":1}"""));

        Assert.Equal(0, (await Shell.RunAsync(server, line.Split(' '))).Code);

        Assert.Equal(target, Assert.Single(server.Requests).Target);
    }

    [Theory]
    [InlineData("put a 1 --lease 7 --ttl 30s", "not both")]
    [InlineData("put a 1 --ttl 30", "such as")]
    [InlineData("lease grant", "TTL")]
    [InlineData("lease get 0", "id of a lease")]
    [InlineData("lease revoke 0000000000001400", "Put 0x before")]
    [InlineData("put k v --lease 1c00", "Put 0x before")]
    public async Task Lease_WrongArguments_ExitsWith2AndSaysWhy(string line, string said)
    {
        Shell.Ran ran = await Shell.RunAsync(line.Split(' '));

        ran.AssertReports(2, said);
    }
}
