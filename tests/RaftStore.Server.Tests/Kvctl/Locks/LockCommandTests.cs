using System.Diagnostics;
using RaftStore.Kvctl.Locks;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Locks;

/// <summary><c>kvctl lock</c>.</summary>
public sealed class LockCommandTests
{
    private static readonly Reply Granted = Reply.Json(200, """{"name":"job","token":9,"lease":"5","id":"5","ttl":"10s","revision":10,"deleted":0}""");

    [Theory]
    [InlineData("exit 7", 7)]
    [InlineData("kill -PIPE $$", 141)]
    [InlineData("test \"$RAFTSTORE_FENCE\" = my%20job=9", 0)]
    public async Task Lock_WithCommand_ReturnsItsExitCodeAndReleasesTheLock(string script, int code)
    {
        using var server = new ScriptedServer(request => Reply.Json(200, request.Target.StartsWith("/v1/locks")
            ? """{"name":"my job","token":9,"lease":"5"}""" : """{"id":"5","ttl":"10s","revision":10,"deleted":0}"""));

        Shell.Ran ran = await RunAsync(server, "lock", "my job", "--", "sh", "-c", script);

        Assert.Equal(code, ran.Code);
        Assert.Equal(["POST /v1/locks/my%20job", "DELETE /v1/leases/5"], server.Requests.Select(one => $"{one.Method} {one.Target}"));
    }

    [Fact]
    public async Task Lock_HeldByAnother_ExitsWith1()
    {
        using var server = new ScriptedServer(request =>
            request.Method == "GET" ? Reply.Json(200, """{"locks":[]}""") : Reply.Problem(409, "lock-held", outcome: "not-applied"));

        Shell.Ran ran = await Shell.RunAsync(server, "lock", "job", "--wait", "0s");

        ran.AssertReports(1, "another client");
    }

    // Defects: the waiter gave up at the first refused connection, and a wait that ended in an outage blamed another client.
    [Fact]
    public async Task Lock_NodeStopsDuringTheWait_WaitsAndThenReportsTheOutage()
    {
        var server = new ScriptedServer(request => request.Method == "GET" ? Reply.Silence : Reply.Json(202, """{"name":"job","token":0,"lease":"5"}"""));
        Stopwatch waited = Stopwatch.StartNew();
        Task<Shell.Ran> running = Shell.RunAsync(server, "lock", "job", "--wait", "5s", "--ttl", "1h");
        await Eventually.HoldsAsync("it has its claim", () => server.Requests.Any(request => request.Target.Contains("lease")));

        server.Dispose();

        (await running).AssertReports(4, "refused the connection");
        Assert.True(waited.Elapsed.TotalSeconds > 4);
    }

    [Theory]
    [InlineData("/no/such/program")]
    [InlineData("RaftStore.Server.Tests.dll")]
    public async Task Lock_CommandNotOnThePath_ExitsWith127AndReleasesTheLock(string program)
    {
        using var server = new ScriptedServer(Granted);

        Shell.Ran ran = await RunAsync(server, "lock", "job", "--", program);

        ran.AssertReports(127, $"'{program}' cannot be run: No such file");
        Assert.Equal("DELETE", server.Requests[^1].Method);
    }

    [Fact]
    public async Task Lock_Hangup_KeepsTheLockUntilTheCommandEnds()
    {
        using var server = new ScriptedServer(Granted);

        (int code, _) = await ServerProcess.KvctlAsync(
            "--endpoints", server.Endpoint.ToString(), "lock", "job", "--ttl", "1h", "--", "sh", "-c", "kill -HUP $PPID; sleep 1; exit 7");

        Assert.Equal(7, code);
        Assert.Equal("DELETE", server.Requests[^1].Method);
    }

    [Fact]
    public async Task Lock_EmptyCommand_IsAUsageError()
    {
        using var server = new ScriptedServer(Granted);

        (await RunAsync(server, "lock", "job", "--", "")).AssertReports(2, "COMMAND is empty");
    }

    // Defects: a job that the shell had started, or one that ignored SIGTERM, ran on beside the next holder's.
    [Theory]
    [InlineData("sh -c 'echo begun; exec cat'; echo done")]
    [InlineData("trap 'sleep 4; echo done' TERM; echo begun; while :; do sleep 1; done")]
    public async Task Lock_Lost_TerminatesChildProcesses(string job)
    {
        ProcessStartInfo script = new("sh", ["-c", job]) { RedirectStandardInput = true, RedirectStandardOutput = true };
        using Process shell = Process.Start(script)!;
        Assert.Equal("begun", await shell.StandardOutput.ReadLineAsync());

        Assert.Null(await ChildProcess.WaitAsync(shell, lossGracePeriod: TimeSpan.Zero, CancellationToken.None, lost: new CancellationToken(canceled: true)));

        // The output ends when the last process that has it is gone.
        Assert.Empty(await shell.StandardOutput.ReadToEndAsync().WaitAsync(TimeSpan.FromMinutes(1)));
    }

    private static Task<Shell.Ran> RunAsync(ScriptedServer server, params string[] args) =>
        Shell.RunAsync(["--endpoints", server.Endpoint.ToString(), .. args]);
}
