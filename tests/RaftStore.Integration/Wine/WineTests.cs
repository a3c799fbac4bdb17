using System.Security.Cryptography;
using System.Text.RegularExpressions;

namespace RaftStore.Integration.Wine;

/// <summary>
/// What a developer does on Windows, with the Windows builds of .NET under Wine. Wine cannot load our keys, so TLS is
/// left out.
/// </summary>
public sealed class WineTests
{
    [Fact]
    public async Task Readme_WithTheTool_Works()
    {
        await using WineShell shell = WineShell.Create();
        shell.Write("dotnet.cmd", "@echo A program in the current directory must not run.");

        string up = await shell.KvctlAsync("cluster", "up");
        await shell.KvctlAsync("put", "greeting", "hello");
        Assert.Equal("hello", await shell.KvctlAsync("get", "greeting"));
        await shell.KvctlAsync("cluster", "partition", "1,2", "3");
        await shell.KvctlAsync("cluster", "heal");
        string partitions = await shell.KvctlAsync("check", "--chaos", "partition", "--duration", "10s", "-o", "json");
        string bench = await shell.KvctlAsync("bench", "put", "--duration", "3s");
        string log = await shell.KvctlAsync("cluster", "logs", "1");
        await shell.KvctlAsync("cluster", "wipe");

        Assert.Contains($"$env:KVCTL_ENDPOINTS = '{shell.Variables["KVCTL_ENDPOINTS"]}'", up);
        Assert.Contains("\"linearizable\"", partitions);
        Assert.Contains("ops/s", bench);
        Assert.Single(log.Split('\n'), line => line.Contains("not meant for production, which needs Linux"));
        Assert.False(Directory.Exists(shell.PathOf(".cluster")));
    }

    [Fact]
    public async Task Cluster_KilledGrownAndReplaced_KeepsItsData()
    {
        await using WineShell shell = WineShell.Create();
        await shell.KvctlAsync("cluster", "up");
        await shell.KvctlAsync("put", "greeting", "hello");

        await shell.KvctlAsync("check", "--chaos", "kill", "--duration", "15s");
        await shell.KvctlAsync("cluster", "add");
        await shell.KvctlAsync("cluster", "replace", "2");
        await shell.KvctlAsync("cluster", "down");
        await shell.KvctlAsync("cluster", "up");

        Assert.Matches(@"kill n\d", await File.ReadAllTextAsync(shell.PathOf("check-report.html")));
        foreach (int node in new[] { 2, 4 })
        {
            string[] fromItsOwnState = ["--endpoints", shell.UrlOf(node), "--consistency", "stale"];
            Assert.Equal("hello", await shell.KvctlAsync(["get", "greeting", .. fromItsOwnState]));
        }
    }

    [Fact]
    public async Task Commands_ThatCannotWorkThere_SayWhy()
    {
        await using WineShell shell = WineShell.Create();
        await shell.KvctlAsync("cluster", "up");

        await AssertFailsAsync("Windows has no signal", "check", "--chaos", "pause");
        await AssertFailsAsync("no such key: clé", "get", "clé");
        await shell.RunAsync(
            "taskkill",
            "/f",
            "/pid",
            (await File.ReadAllTextAsync(shell.PathOf(".cluster/run/n3.pid"))).Split(' ')[0]
        );
        await AssertFailsAsync("n3 still runs", "cluster", "wipe");
        shell.Variables["DATA_DIR"] = "a%OS%b";
        await AssertFailsAsync("a path without %", "cluster", "up");

        async Task AssertFailsAsync(string reason, params string[] arguments)
        {
            ProgramResult result = await shell.TryRunAsync(["kvctl", .. arguments]);
            Assert.NotEqual(0, result.Code);
            Assert.Contains(reason, result.Errors);
        }
    }

    [Fact]
    public async Task LockAndEdit_WithBatchFiles_Work()
    {
        await using WineShell shell = WineShell.Create();
        await shell.KvctlAsync("cluster", "up");

        // A program is found through PATH and PATHEXT, but never in the current directory.
        shell.Write("tools/job.cmd", "@echo %RAFTSTORE_FENCE%\n@exit 7");
        shell.Write("planted.cmd", "@exit 0");
        ProgramResult job = await shell.TryRunAsync("kvctl", "lock", "nightly", "--", "job");
        Assert.Equal(7, job.Code);
        Assert.Contains("nightly", job.Output);
        Assert.Equal(127, (await shell.TryRunAsync("kvctl", "lock", "nightly", "--", "planted")).Code);

        // A lost lock ends the command's child too, which here holds a second lock.
        shell.Write("tools/outer.cmd", "@set RAFTSTORE_FENCE=\n@kvctl lock inner --ttl 10s");
        Task<ProgramResult> outer = shell.TryRunAsync("kvctl", "lock", "outer", "--ttl", "30s", "--", "outer");
        await Eventually.HoldsAsync("the child runs", async () => (await shell.KvctlAsync("locks")).Contains("inner"));
        await shell.KvctlAsync("del", "--prefix", "outer/", "--yes");
        Assert.Contains("the lock is lost", (await outer).Errors);
        await Eventually.HoldsAsync("the child has ended", async () =>
            !(await shell.KvctlAsync("locks")).Contains("inner")
        );

        // The editor's line break is not part of the value.
        shell.Write("tools/editor.cmd", "@echo %1>%2");
        shell.Variables["EDITOR"] = "editor green";
        await shell.KvctlAsync("put", "color", "blue");
        await shell.KvctlAsync("edit", "color");
        Assert.Equal("green", await shell.KvctlAsync("get", "color"));
    }

    [Fact]
    public async Task Snapshot_RestoredEncryptedAndRecovered_KeepsItsData()
    {
        await using WineShell shell = WineShell.Create();
        string secret = RandomNumberGenerator.GetHexString(40);
        await shell.KvctlAsync("cluster", "up");
        await shell.KvctlAsync("put", "saved", secret);
        await shell.KvctlAsync("snapshot", "save", "backup.snap");
        await shell.KvctlAsync("cluster", "wipe");
        shell.Variables["KVCTL_ENDPOINTS"] = shell.UrlOf(1);
        shell.Write("data.key", RandomNumberGenerator.GetHexString(64));
        string peer = $"127.0.0.1:{shell.BasePort + 101}";
        string[] data = ["--data", "restored", "--data-key-file", "data.key"];
        string[] node =
        [
            .. WineShell.Server,
            .. data,
            "--name",
            "n1",
            "--listen",
            shell.UrlOf(1),
            "--peer-listen",
            peer,
        ];

        await shell.KvctlAsync(["snapshot", "restore", "backup.snap", .. data, "--name", "n1", "--peer", peer]);
        await RunNodeAsync(() => shell.KvctlAsync("put", "later", secret));
        await shell.RunAsync([.. WineShell.Server, "recover", .. data]);
        await RunNodeAsync(async () =>
        {
            Assert.Equal(secret, await shell.KvctlAsync("get", "saved"));
            Assert.Equal(secret, await shell.KvctlAsync("get", "later"));
        });

        Assert.Contains(secret, await File.ReadAllTextAsync(shell.PathOf("backup.snap")));
        Assert.All(Directory.GetFiles(shell.PathOf("restored"), "*", SearchOption.AllDirectories), file =>
            Assert.DoesNotContain(secret, File.ReadAllText(file))
        );

        // Starts the node, uses it, and kills it.
        async Task RunNodeAsync(Func<Task> use)
        {
            Task<ProgramResult> running = shell.TryRunAsync(node);
            using NodeClient http = new(shell.UrlOf(1));
            await Eventually.HoldsAsync("the node is ready", async () =>
                running.IsCompleted || await http.IsReadyAsync()
            );
            Assert.False(running.IsCompleted, running.IsCompleted ? (await running).Printed : null);
            await use();
            await shell.RunAsync("taskkill", "/f", "/im", "dotnet.exe");
            await running;
        }
    }

    /// <summary>A test project of xunit v3 is a program, so the build for Linux runs as it is.</summary>
    [Theory]
    [InlineData("Core", "*")]
    [InlineData("Server", "*.EmbeddedServerTests")]
    [InlineData("Packages", "*.TestClusterTests")]
    public async Task QuickTier_OfTheCoreTheEmbeddedServerAndTheTestCluster_Passes(string project, string classes)
    {
        await using WineShell shell = WineShell.Create();
        string name = $"RaftStore.{project}.Tests";
        string assembly = Path.Combine(Repository.Root, "tests", name, "bin", "Release", "net11.0", $"{name}.dll");

        string output = await shell.RunAsync([
            "dotnet",
            WineShell.WindowsPath(assembly),
            "-noColor",
            .. new[] { "-class", classes },
            .. new[] { "-trait-", "Category=Processes", "-trait-", "Category=Extended" },
        ]);

        Match summary = Regex.Match(output, @"Total: [1-9]\d*, Errors: 0, Failed: 0.*");
        Assert.True(summary.Success, output);
        TestContext.Current.TestOutputHelper!.WriteLine(summary.Value);
    }
}
