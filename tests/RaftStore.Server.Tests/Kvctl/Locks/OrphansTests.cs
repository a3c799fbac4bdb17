using System.Diagnostics;

namespace RaftStore.Kvctl.Tests.Locks;

/// <summary>The orphans of <c>kvctl lock</c>. Only a kvctl that is a process of its own adopts them.</summary>
[Trait("Category", "Processes")]
public sealed class OrphansTests : IDisposable
{
    private static readonly Reply Granted = Reply.Json(
        200,
        """{"name":"job","token":9,"lease":"5","id":"5","ttl":"20s","revision":10,"deleted":0}"""
    );

    private readonly TempDirectory _directory = new();
    private readonly ScriptedServer _server;

    public OrphansTests()
    {
        Requires.Linux("only Linux lets a process adopt orphans");

        // A job revokes the lease by creating the file "revoked".
        _server = new(request =>
            request.Target.EndsWith("/keepalive", StringComparison.Ordinal) && File.Exists(_directory.PathOf("revoked"))
                ? Reply.Problem(404, "lease-not-found", null)
                : Granted
        );
    }

    public void Dispose()
    {
        _server.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("(sleep 600 &); touch revoked; sleep 600")]
    [InlineData("(setsid nohup env -i sh -c 'sleep 600 & sleep 600' &); touch revoked; sleep 600")]
    [InlineData("(while [ -e pipe ]; do (sleep 600 &); sleep 0.1; done &); touch revoked; sleep 600")]
    [InlineData("echo '[ -e pipe ] && sh hop &' >hop; sh hop; touch revoked; sleep 600")]
    [InlineData("sleep 600 & touch revoked")]
    public async Task Lock_Lost_EndsTheOrphans(string job)
    {
        string pipe = _directory.PathOf("pipe");
        await ProgramResult.RunAsync(new ProcessStartInfo("mkfifo", [pipe]));
        Task<string> output = Task.Run(() => File.ReadAllText(pipe));

        (int code, string said) = await LockAsync($"exec >pipe 2>/dev/null; {job}");

        // The output ends when the last process that has it is gone.
        Assert.Equal(1, code);
        Assert.DoesNotContain("run on", said);
        Assert.Empty(await output.WaitAsync(Eventually.Deadline));
    }

    [Fact]
    public async Task Lock_OrphansEnd_AreReapedWhileTheCommandRuns()
    {
        // A zombie keeps its directory in /proc.
        (int code, _) = await LockAsync(
            "for i in $(seq 50); do (sleep 0.1 & echo $! >>ids); done; for id in $(cat ids); do while [ -e /proc/$id ]; do sleep 0.1; done; done; exit 7"
        );

        Assert.Equal(7, code);
    }

    [Fact]
    public async Task Lock_Terminated_IsKeptWhileAnOrphanCleansUp()
    {
        (_, string said) = await LockAsync(
            "(trap 'sleep 1; touch clean; exit' TERM; kill $PPID; while :; do sleep 0.1; done) >/dev/null 2>&1 & wait"
        );

        Assert.True(File.Exists(_directory.PathOf("clean")));
        Assert.DoesNotContain("run on", said);
    }

    [Fact]
    public async Task Lock_CommandLeavesADaemon_NamesItAndLetsItRun()
    {
        (int code, string said) = await LockAsync(
            "(until [ -e ping ] || [ ! -d \"$PWD\" ]; do sleep 0.1; done; touch pong) >/dev/null 2>&1 & echo $! >id; exit 7"
        );

        Assert.Equal(7, code);
        Assert.Contains(
            $"run on without the lock: {(await File.ReadAllTextAsync(_directory.PathOf("id"))).Trim()}",
            said
        );
        await File.WriteAllTextAsync(_directory.PathOf("ping"), "");
        await Eventually.HoldsAsync("the daemon answers", () => File.Exists(_directory.PathOf("pong")));
    }

    private Task<(int Code, string Output)> LockAsync(string script) =>
        ServerProcess.KvctlAsync(
            "--endpoints",
            _server.Endpoint.ToString(),
            "lock",
            "job",
            "--ttl",
            "20s",
            "--",
            "sh",
            "-c",
            $"cd {_directory.FullName}; {script}"
        );
}
