using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Admin;

public sealed class MemberRepairCommandTests
{
    private const string Target = "/v1/cluster/members/n2/repair";

    [Fact]
    public async Task Repair_TakesLong_ShowsProgress()
    {
        using ScriptedServer server = new((_, before) => before switch
        {
            0 => Response(202, "waiting", 0, 0, 0),
            1 or 2 => Response(202, "receiving", 70, 100, 4096),
            3 => Reply.Problem(504, "timeout", "unknown"),
            _ => Response(200, "done", 70, 4096, 4096),
        });

        Shell.Ran ran = await Shell.RunAsync(server, "member", "repair", "n2");

        ran.AssertExit(0, "n2 serves again: it has the leader's state of entry 70\n");
        Assert.Equal(
            ["kvctl: n2: waits for the leader's state", "kvctl: n2: receives the leader's state, 100 of 4096 bytes"],
            ran.Error.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => line.TrimEnd()));
        Assert.All(server.Requests, request => Assert.Equal(("POST", Target), (request.Method, request.Target)));
    }

    [Fact]
    public async Task Repair_EndsBetweenTwoRequests_Succeeds()
    {
        using ScriptedServer server = new((_, before) => before == 0
            ? Response(202, "loading", 70, 4096, 4096) : Reply.Problem(409, "not-quarantined", "not-applied"));

        Shell.Ran ran = await Shell.RunAsync(server, "member", "repair", "n2", "-o", "json");

        ran.AssertExit(0, "{\"member\":\"n2\",\"snapshotIndex\":70}\n");
    }

    [Fact]
    public async Task Repair_FirstResponseIsLate_AsksAgain()
    {
        using ScriptedServer server = new((_, before) => before == 0 ? Reply.Problem(504, "timeout", "unknown") : Response(200, "done", 70, 4096, 4096));

        Shell.Ran ran = await Shell.RunAsync(server, "member", "repair", "n2", "--timeout", "1m");

        ran.AssertExit(0, "n2 serves again: it has the leader's state of entry 70\n");
    }

    [Fact]
    public async Task Repair_EndsBeforeItsSnapshotIsReported_DoesNotSayThatTheStateIsTrusted()
    {
        using ScriptedServer server = new((_, before) => before == 0
            ? Response(202, "waiting", 0, 0, 0) : Reply.Problem(409, "not-quarantined", "not-applied"));

        Shell.Ran ran = await Shell.RunAsync(server, "member", "repair", "n2");

        ran.AssertExit(0, "n2 serves again: it is not quarantined\n");
    }

    [Fact]
    public Task Repair_SilenceThenRefusals_IsUnknown() => ShortRuns.RepeatAsync(async time =>
    {
        using ScriptedServer server = new((_, before) => before == 0 ? Reply.Silence : Reply.Problem(503, "no-leader", "not-applied"));

        Shell.Ran ran = await Shell.RunAsync(server, "member", "repair", "n2", "--timeout", ShortRuns.Text(time * 3));
        if (server.Requests.Count < 2)
        {
            return false;
        }

        ran.AssertReports(5, "n2 reports no progress");
        return true;
    });

    [Fact]
    public async Task Repair_TrustState_IsInTheRequest()
    {
        using ScriptedServer server = new(_ => Response(200, "done", 0, 0, 0));

        Shell.Ran ran = await Shell.RunAsync(server, "member", "repair", "n2", "--trust-state");

        ran.AssertExit(0, "n2 serves again: its own state is trusted\n");
        Assert.Equal(Target + "?trust=true", server.Requests[0].Target);
    }

    [Theory]
    [InlineData(409, "not-quarantined", 3)]
    [InlineData(409, "member-conflict", 3)]
    [InlineData(404, "member-not-found", 1)]
    public async Task Repair_Refused_ReportsItOnce(int status, string problem, int code)
    {
        using ScriptedServer server = new(_ => Reply.Problem(status, problem, "not-applied"));

        Shell.Ran ran = await Shell.RunAsync(server, "member", "repair", "n2");

        ran.AssertExit(code, "");
        Assert.Single(server.Requests);
    }

    private static Reply Response(int status, string stage, long index, long received, long length)
        => Reply.Json(status,
            $$"""{"id":"2","name":"n2","stage":"{{stage}}","snapshotIndex":{{index}},"receivedBytes":{{received}},"lengthBytes":{{length}}}""");
}
