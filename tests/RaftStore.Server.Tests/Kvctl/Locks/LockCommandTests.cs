using System.Diagnostics;
using RaftStore.Kvctl.Locks;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Locks;

/// <summary><c>kvctl lock</c>.</summary>
public sealed class LockCommandTests
{
    /// <summary>Answers the file "ping" with the file "pong", and ends with its directory.</summary>
    private const string Daemon =
        "sh -c 'until [ -e ping ] || [ ! -d \"$PWD\" ]; do sleep 0.1; done; touch pong' >/dev/null 2>&1";

    private static readonly Reply Granted = Reply.Json(
        200,
        """{"name":"job","token":9,"lease":"5","id":"5","ttl":"10s","revision":10,"deleted":0}"""
    );

    public LockCommandTests() => Requires.Unix("its commands are for sh");

    [Theory]
    [InlineData("exit 7", 7)]
    [InlineData("kill -PIPE $$", 141)]
    [InlineData("test \"$RAFTSTORE_FENCE\" = my%20job=9", 0)]
    public async Task Lock_WithCommand_ReturnsItsExitCodeAndReleasesTheLock(string script, int code)
    {
        using var server = new ScriptedServer(request =>
            Reply.Json(
                200,
                request.Target.StartsWith("/v1/locks")
                    ? """{"name":"my job","token":9,"lease":"5"}"""
                    : """{"id":"5","ttl":"10s","revision":10,"deleted":0}"""
            )
        );

        Shell.Ran ran = await RunAsync(server, "lock", "my job", "--", "sh", "-c", script);

        Assert.Equal(code, ran.Code);
        IEnumerable<string> requests = server.Requests.Select(one => $"{one.Method} {one.Target}");
        Assert.Equal(["POST /v1/locks/my%20job", "POST /v1/leases/5/keepalive", "DELETE /v1/leases/5"], requests);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(0, "--busy-exit-code", "0")]
    [InlineData(75, "--busy-exit-code", "75")]
    public async Task Lock_HeldByAnother_ExitsWithTheBusyCode(int code, params string[] options)
    {
        using var server = new ScriptedServer(request =>
            request.Method == "GET"
                ? Reply.Json(200, """{"locks":[]}""")
                : Reply.Problem(409, "lock-held", outcome: "not-applied")
        );

        Shell.Ran ran = await Shell.RunAsync(server, ["lock", "job", "--wait", "0s", .. options]);

        ran.AssertReports(code, "another client");
    }

    // Defects: the waiter gave up at the first refused connection, and a wait that ended in an outage blamed another
    // client.
    [Fact]
    public async Task Lock_NodeStopsDuringTheWait_WaitsAndThenReportsTheOutage()
    {
        var server = new ScriptedServer(request =>
            request.Method == "GET" ? Reply.Silence : Reply.Json(202, """{"name":"job","token":0,"lease":"5"}""")
        );
        Stopwatch waited = Stopwatch.StartNew();
        Task<Shell.Ran> running = Shell.RunAsync(
            server,
            "lock",
            "job",
            "--wait",
            "5s",
            "--ttl",
            "1h",
            "--busy-exit-code",
            "0"
        );
        await Eventually.HoldsAsync("it has its claim", () =>
            server.Requests.Any(request => request.Target.Contains("lease"))
        );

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
            "--endpoints",
            server.Endpoint.ToString(),
            "lock",
            "job",
            "--ttl",
            "1h",
            "--",
            "sh",
            "-c",
            "kill -HUP $PPID; sleep 1; exit 7"
        );

        Assert.Equal(7, code);
        Assert.Equal("DELETE", server.Requests[^1].Method);
    }

    [Fact]
    public async Task Lock_CtrlZ_IsIgnoredByKvctlAndTheCommand()
    {
        Requires.Linux("it reads /proc");
        using var server = new ScriptedServer(Granted);

        // The kernel drops SIGTSTP in an orphaned process group, so sending it would prove nothing. It is signal 20.
        const string Script =
            "for p in $PPID $$; do test $((0x$(sed -n 's/^SigIgn:.//p' /proc/$p/status) >> 19 & 1)) = 1 || exit 9; done";
        (int code, string output) = await ServerProcess.KvctlAsync(
            "--endpoints",
            server.Endpoint.ToString(),
            "lock",
            "job",
            "--ttl",
            "1h",
            "--",
            "sh",
            "-c",
            Script
        );

        Assert.True(code == 0, $"{code} {output}");
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Lock_VariableThatIsNotUtf8_IsRefusedBeforeTheLockIsTaken()
    {
        using var server = new ScriptedServer(Granted);
        string[] kvctl =
        [
            .. ServerProgram.KvctlCommand,
            "--endpoints",
            server.Endpoint.ToString(),
            "lock",
            "job",
            "--",
            "true",
        ];

        using ServerProcess ran = ServerProcess.StartProgram([
            "sh",
            "-c",
            """LATIN=$(printf 'caf\351') exec "$@" """,
            "sh",
            .. kvctl,
        ]);

        Assert.Equal(2, await ran.ExitCodeAsync());
        Assert.Contains("the variable LATIN is not valid UTF-8", ran.Output);
        Assert.Empty(server.Requests);
    }

    [Fact]
    public async Task Lock_EmptyCommand_IsAUsageError()
    {
        using var server = new ScriptedServer(Granted);

        (await RunAsync(server, "lock", "job", "--", "")).AssertReports(2, "COMMAND is empty");
    }

    // Defects: a job that the shell had started, or one that ignored SIGTERM, ran on beside the next holder's.
    [Theory]
    [InlineData("sh -c 'echo begun; exec sleep 600'; echo done")]
    [InlineData("sleep 600 & setsid sleep 600 & echo begun; wait")]
    [InlineData("trap 'echo warned' TERM; echo begun; while :; do sleep 1; done")]
    public async Task Lock_Lost_KillsTheCommandAndItsChildrenWithoutWarning(string job)
    {
        using TempDirectory directory = new();
        string pipe = directory.PathOf("pipe");
        await ProgramResult.RunAsync(new ProcessStartInfo("mkfifo", [pipe]));
        using CancellationTokenSource lost = new();
        ProcessStartInfo script = new("sh", ["-c", $"exec >{pipe}; {job}"]);
        Task<int?> running = ChildProcess.RunAsync(script, CancellationToken.None, lost.Token);
        using StreamReader output = new(pipe);
        Assert.Equal("begun", await output.ReadLineAsync());

        await lost.CancelAsync();

        // The output ends when the last process that has it is gone.
        Assert.Null(await running);
        Assert.Empty(await output.ReadToEndAsync().WaitAsync(TimeSpan.FromMinutes(1)));
    }

    [Fact]
    public async Task Lock_CommandLeavesAProcessBehind_EndsWithTheCommand()
    {
        using var server = new ScriptedServer(Granted);
        using TempDirectory directory = new();
        string script = $"cd {directory.FullName}; {Daemon} & exit 7";

        Shell.Ran ran = await RunAsync(server, "lock", "job", "--ttl", "1h", "--", "sh", "-c", script)
            .WaitAsync(Eventually.Deadline);

        Assert.Equal((7, "DELETE"), (ran.Code, server.Requests[^1].Method));
        await AssertDaemonRunsAsync(directory);
    }

    [Fact]
    public async Task Lock_Terminated_TellsTheCommandAndKeepsTheLockUntilItEnds()
    {
        using var server = new ScriptedServer(Granted);
        const string Script = "trap 'exit 7' TERM; kill -TERM $PPID; while :; do sleep 1; done";

        (int code, _) = await ServerProcess.KvctlAsync(
            "--endpoints",
            server.Endpoint.ToString(),
            "lock",
            "job",
            "--ttl",
            "1h",
            "--",
            "sh",
            "-c",
            Script
        );

        Assert.Equal((7, "DELETE"), (code, server.Requests[^1].Method));
    }

    // Defect: only the shell ended, and its job ran on without the lock.
    [Fact]
    public async Task Lock_TerminatedWhileAShellWaitsForItsJob_EndsThatJobToo()
    {
        using var server = new ScriptedServer(Granted);
        using TempDirectory directory = new();
        string pipe = directory.PathOf("pipe");
        await ProgramResult.RunAsync(new ProcessStartInfo("mkfifo", [pipe]));
        string script = $"exec >{pipe} 2>&1; sh -c \"kill -TERM $PPID; exec sleep 600\"; true";
        Task<string> output = Task.Run(() => File.ReadAllText(pipe));

        (int code, _) = await ServerProcess.KvctlAsync(
            "--endpoints",
            server.Endpoint.ToString(),
            "lock",
            "job",
            "--ttl",
            "1h",
            "--",
            "sh",
            "-c",
            script
        );

        // The output ends when the last process that has it is gone.
        Assert.Equal(143, code);
        Assert.Empty(await output.WaitAsync(Eventually.Deadline));
    }

    [Fact]
    public async Task Lock_RemovedSinceTheLastRenewal_ExitsWith1()
    {
        using var server = new ScriptedServer(request =>
            request.Target.StartsWith("/v1/locks") ? Granted : Reply.Problem(404, "lease-not-found", null)
        );

        (await RunAsync(server, "lock", "job", "--ttl", "1h", "--", "true")).AssertReports(1, "the lock is lost");
    }

    [Theory]
    [InlineData("echo git checkout -- file", 2, "-- COMMAND")]
    [InlineData("echo --timeout 5s", 2, "-- COMMAND")]
    [InlineData("df -h", 2, "-- COMMAND")]
    [InlineData("/usr", 127, "Is a directory")]
    public async Task Lock_CommandThatCannotRunAsTyped_IsRefused(string command, int code, string said)
    {
        using var server = new ScriptedServer(Granted);

        (await RunAsync(server, ["lock", "job", .. command.Split(' ')])).AssertReports(code, said);
    }

    private static async Task AssertDaemonRunsAsync(TempDirectory directory)
    {
        await File.WriteAllTextAsync(directory.PathOf("ping"), "");
        await Eventually.HoldsAsync("the daemon answers", () => File.Exists(directory.PathOf("pong")));
    }

    private static Task<Shell.Ran> RunAsync(ScriptedServer server, params string[] args) =>
        Shell.RunAsync(["--endpoints", server.Endpoint.ToString(), .. args]);
}
