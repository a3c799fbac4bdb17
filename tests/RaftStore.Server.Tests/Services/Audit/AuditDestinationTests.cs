using System.IO.Compression;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Settings;
using RaftStore.Kv;
using RaftStore.Node.Supervision;
using RaftStore.Services.Audit;

namespace RaftStore.Services.Tests.Audit;

/// <summary>The audit log follows its path, whatever other programs do to it (hashicorp/vault issue 23596).</summary>
public sealed class AuditDestinationTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    public AuditDestinationTests()
    {
        Requires.Linux("it uses GNU's tools on an open log");
        Directory.CreateDirectory(Logs);
    }

    private string Logs => _directory.PathOf("logs");

    private string Path => _directory.PathOf("logs", "audit");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("mv audit audit.1; touch audit", "after")]
    [InlineData("mv audit audit.1", "after")]
    [InlineData("cp audit audit.1; truncate -s 0 audit", "after")]
    [InlineData("cp audit audit.1", "before after")]
    [InlineData("rm audit", "after")]
    [InlineData("mv ../logs ../old; mkdir ../logs", "after")]
    public async Task File_ChangedByAnotherProgram_GetsTheNextLine(string script, string keys)
    {
        await using (AuditLog log = Open(refuses: true))
        {
            log.Write(Line("before"));
            await Eventually.HoldsAsync("the line is written", () => new FileInfo(Path).Length > 0);

            await RunAsync("env", "-C", Logs, "sh", "-ec", script);
            log.Write(Line("after"));
        }

        Assert.Equal(keys, string.Join(' ', KeysIn(Path)));
    }

    [Fact]
    public async Task Directory_DeletedAndBackOnAnIdleNode_IsReportedAndCleared()
    {
        await using (AuditLog log = Open(refuses: true))
        {
            Assert.Null(log.Failure);

            Directory.Move(Logs, Logs + ".gone");
            Directory.Delete(Logs + ".gone", recursive: true);
            await Eventually.HoldsAsync("the log fails", () =>
                log.Failure == $"{Path} cannot be written: No such file or directory"
            );
            Assert.True(log.MustRefuse);

            Directory.CreateDirectory(Logs);
            await Eventually.HoldsAsync("the log works", () => log.Failure is null);
            log.Write(Line("back"));
        }

        Assert.Equal(["back"], KeysIn(Path));
    }

    [Fact]
    public async Task Pipe_WhoseReadersComeAndGo_IsReportedAndNeverRotated()
    {
        await RunAsync("mkfifo", Path);
        await using AuditLog log = Open(refuses: true, maxFileBytes: 1);
        Assert.Equal($"{Path} cannot be written: no program reads from it", log.Failure);

        foreach (string key in new[] { "first", "second" })
        {
            log.Write(Line(key));
            Assert.Contains(key, await RunAsync("head", "-n", "1", Path));
            await Eventually.HoldsAsync("the log fails", () => log.Failure is not null);
        }

        Assert.Equal([Path], Directory.GetFiles(Logs));
        Assert.Equal(0, log.Dropped);
    }

    [Fact]
    public async Task Pipe_ThatIsOpenButNotRead_IsReportedAndDoesNotBlockAStop()
    {
        await RunAsync("mkfifo", Path);
        await using FileStream reader = new(Path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        FakeTimeProvider time = new() { AutoAdvanceAmount = TimeSpan.FromSeconds(10) };
        AuditLog log = new(
            new AuditSettings(Path, 1 << 20, RefusesWhenFull: false),
            "n1",
            Supervisors.Strict(time),
            NullLogger.Instance
        );

        log.Write(Line(new string('k', 2 << 20)));

        await Eventually.HoldsAsync("the log fails", () =>
            log.Failure == $"{Path} does not take lines as fast as they arrive"
        );
        await log.DisposeAsync().AsTask().WaitAsync(Eventually.Deadline);
    }

    // Defect: an unexpected exception ended the writer silently, and requests went on without a record.
    [Fact]
    public async Task Writer_FailsOnOneLine_RefusesRequestsUntilItHasWrittenTheOthers()
    {
        FakeTimeProvider time = new();
        Supervisor supervisor = Supervisors.Reporting(_ => { }, time);
        await using AuditLog log = new(
            new AuditSettings(Path, 1 << 20, RefusesWhenFull: true),
            "n1",
            supervisor,
            NullLogger.Instance
        );

        log.Write(Line("before"));
        log.Write(Line("broken") with { Keys = new UnreadableKeys() });
        log.Write(Line("after"));

        await Eventually.HoldsAsync("the writer has failed", () => supervisor.ContainedCount == 1);
        Assert.True(log.MustRefuse);
        await Eventually.HoldsAsync("the writer works again", () =>
        {
            time.Advance(TimeSpan.FromMilliseconds(100));
            return !log.MustRefuse && File.ReadAllText(Path).Contains("after");
        });
        string[] lines = await File.ReadAllLinesAsync(Path);
        Assert.Equal(["before", "after"], lines.Select(line => (string?)JsonNode.Parse(line)!["key"]));
        Assert.Equal(1, log.Dropped);
    }

    // Each SIGHUP makes the node log a message. The reader is slow, so the pipe is full, and takes the audit lines in
    // pieces.
    [Theory]
    [InlineData("-", "> >(dd bs=16 status=none >$0)")]
    [InlineData("/dev/stdout", ">$0")]
    [Trait("Category", "Extended")]
    public async Task StandardOutput_SharedWithTheNodesLog_HasOnlyWholeLines(string name, string redirection)
    {
        const int Puts = 300;
        using HttpClient client = new() { BaseAddress = new Uri($"http://127.0.0.1:{Ports.Next()}") };

        // If the tests run under nohup, the node would inherit that SIGHUP is ignored.
        string[] shell = ["env", "--default-signal=HUP", "bash", "-c", $"exec \"$@\" {redirection}", Path];
        using ServerProcess node = ServerProcess.Start(
            [.. Flags(client, name), "--log-format=json", "--audit-log-size=64KiB"],
            shell
        );
        await IsReadyAsync(client, node);

        await Parallel.ForAsync(0, Puts, async (i, cancellationToken) =>
        {
            node.Signal(Signals.Hangup);
            using HttpResponseMessage response = await client.PutAsync(
                $"/v1/kv/{i}{new string('k', 5000)}",
                content: null,
                cancellationToken
            );
            response.EnsureSuccessStatusCode();
        });
        node.Terminate();
        Assert.Equal(0, await node.ExitCodeAsync());

        string[] output = await File.ReadAllLinesAsync(Path);
        JsonNode[] lines = [.. output.Select(line => JsonNode.Parse(line)!)];
        Assert.Equal(Puts, lines.Count(line => line["key"] is not null));
        Assert.Contains(lines, line => ((string?)line["Message"])?.StartsWith("SIGHUP") == true);
        Assert.Equal([Path], Directory.GetFiles(Logs));
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Logrotate_InEachOfItsModes_LosesNoLine()
    {
        Requires.Programs("logrotate");
        using HttpClient client = new() { BaseAddress = new Uri($"http://127.0.0.1:{Ports.Next()}") };
        using ServerProcess node = ServerProcess.Start([.. Flags(client, Path), "--audit-log-full=refuse"]);
        await IsReadyAsync(client, node);
        List<string> written = [];
        await PutTwentyAsync();

        string[] modes =
        [
            "create",
            "nocreate",
            "copytruncate",
            "copy",
            "renamecopy",
            "create\ncompress",
            "nocreate\ncompress",
            "copytruncate\ncompress",
        ];
        foreach (string mode in modes)
        {
            foreach (string script in new[] { "", $"postrotate\nkill -HUP {node.Id}\nendscript" })
            {
                // Each round has its own directory, so that no mode overwrites the files of another.
                string old = Directory.CreateDirectory($"{Logs}/old{written.Count}").FullName;
                await File.WriteAllTextAsync(
                    _directory.PathOf("conf"),
                    $"{Path} {{\nrotate 1\nolddir {old}\n{mode}\n{script}\n}}\n"
                );
                Assert.Equal(
                    "",
                    await RunAsync(
                        "logrotate",
                        "--force",
                        "--state",
                        _directory.PathOf("state"),
                        _directory.PathOf("conf")
                    )
                );
                Assert.Single(Directory.GetFiles(old));
                await PutTwentyAsync();
            }
        }

        Assert.Equal(
            written.Order(),
            Directory.GetFiles(Logs, "*", SearchOption.AllDirectories).SelectMany(KeysIn).Distinct().Order()
        );

        async Task PutTwentyAsync()
        {
            for (int i = 0; i < 20; i++)
            {
                written.Add($"k{written.Count}");
                using HttpResponseMessage response = await client.PutAsync($"/v1/kv/{written[^1]}", content: null);
                response.EnsureSuccessStatusCode();
            }

            await Eventually.HoldsAsync("the file has the lines", () =>
                File.Exists(Path) && written[^20..].All(key => File.ReadAllText(Path).Contains($"\"{key}\""))
            );
        }
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Disk_FullAndFreedOnAnIdleNode_IsReportedAndCleared()
    {
        Requires.LoopDevices();
        await RunAsync("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", Logs);
        try
        {
            await using AuditLog log = Open(refuses: false);
            await RunAsync("fallocate", "-l", "1MiB", $"{Logs}/filler");
            await Eventually.HoldsAsync("the log fails", () =>
                log.Failure == $"{Path} cannot be written: No space left on device"
            );
            log.Write(Line("lost"));
            await Eventually.HoldsAsync("the line is dropped", () => log.Dropped == 1);

            File.Delete($"{Logs}/filler");
            await Eventually.HoldsAsync("the log works", () => log.Failure is null);
        }
        finally
        {
            await RunAsync("umount", Logs);
        }
    }

    private static AuditLine Line(string key) =>
        new(
            DateTimeOffset.UnixEpoch,
            "ada",
            "127.0.0.1",
            "PUT /v1/kv",
            About: null,
            [new(KvRange.Only(Encoding.UTF8.GetBytes(key)), IsWrite: true)],
            "ok",
            1
        );

    /// <summary>Fails if a line is not JSON, as after a hole of zeros.</summary>
    private static string[] KeysIn(string path)
    {
        using FileStream file = File.OpenRead(path);
        using StreamReader text = new(path.EndsWith(".gz") ? new GZipStream(file, CompressionMode.Decompress) : file);
        return
        [
            .. text.ReadToEnd()
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(line => (string)JsonNode.Parse(line)!["key"]!),
        ];
    }

    private static async Task<string> RunAsync(string program, params string[] arguments)
    {
        ProgramResult result = await ProgramResult.RunAsync(program, arguments);
        Assert.True(result.Code == 0, result.Printed);
        return result.Printed;
    }

    private static Task IsReadyAsync(HttpClient client, ServerProcess node) =>
        Eventually.HoldsAsync(
            "the node is ready",
            async () =>
            {
                try
                {
                    using HttpResponseMessage response = await client.GetAsync("/readyz");
                    return response.IsSuccessStatusCode;
                }
                catch (HttpRequestException)
                {
                    return false;
                }
            },
            () => node.Output
        );

    private string[] Flags(HttpClient client, string auditLog) =>
        [
            "--data",
            _directory.PathOf("data"),
            "--listen",
            $"http://{client.BaseAddress!.Authority}",
            "--peer-listen",
            $"127.0.0.1:{Ports.Next()}",
            "--audit-log",
            auditLog,
        ];

    private AuditLog Open(bool refuses, long maxFileBytes = 1 << 20) =>
        new(new AuditSettings(Path, maxFileBytes, refuses), "n1", Supervisors.Strict(), NullLogger.Instance);

    private sealed class UnreadableKeys : List<AuditedKeys>, IReadOnlyList<AuditedKeys>
    {
        int IReadOnlyCollection<AuditedKeys>.Count => 1;
    }
}
