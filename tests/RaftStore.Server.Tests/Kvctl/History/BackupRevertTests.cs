using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Terminal;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Testing;

namespace RaftStore.Kvctl.Tests.History;

/// <summary><c>kvctl revert --from-backup</c>, against a real node that has compacted its history.</summary>
public sealed class BackupRevertTests : IAsyncDisposable
{
    private static readonly KeyRange App = KeyRange.Prefix("app/");

    private readonly DirectoryInfo _target = Directory.CreateTempSubdirectory("kvctl-test-");
    private RaftStoreTestCluster? _cluster;
    private RaftStoreClient _client = null!;

    public async ValueTask DisposeAsync()
    {
        await (_cluster?.DisposeAsync() ?? default);

        // A killed node's backup thread may still be writing its last file.
        await Eventually.HoldsAsync("the target is deleted", () =>
            Record.Exception(() => _target.Delete(recursive: true)) is not IOException
        );
    }

    [Theory]
    [InlineData(3, 1)]
    [InlineData(126, 1)]
    [InlineData(3, 1 << 20)]
    public async Task Revert_OfACompactedDeletion_IsOneRevisionThatCanBeReverted(int keys, int valueBytes)
    {
        await StartAsync();
        await _client
            .Txn()
            .Put("app/lock", "held", ttl: TimeSpan.FromHours(1))
            .Put("app/changed", "old")
            .Put("app/same", "v")
            .CommitAsync();
        long to = await FillAsync(keys, valueBytes);
        string[] then = [.. (await ListAsync()).Where(line => !line.StartsWith("app/lock"))];
        await _client.DeleteRangeAsync(App);
        await _client
            .Txn()
            .Put("app/changed", "new")
            .Put("app/same", "v")
            .Put("app/new", "v")
            .Put("other", "kept")
            .CommitAsync();
        long last = await CompactAsync();
        string[] before = await ListAsync();

        Shell.Ran compacted = await Shell.RunAsync(
            [_cluster!.Nodes[0].Endpoint],
            "revert",
            "app/",
            "--to",
            $"{to}",
            "--yes"
        );
        Shell.Ran dryRun = await RevertAsync(to, answer: null, "--dry-run", "-o", "json");
        Shell.Ran declined = await RevertAsync(to, () => Task.FromResult("n"));
        Shell.Ran ran = await RevertAsync(to, answer: null, "--yes");

        Assert.Equal((2, true), (compacted.Code, compacted.Error.Contains("add --from-backup")));
        Assert.Equal((keys + 2, 1), (JsonNode.Parse(dryRun.Text)!["changes"]!.AsArray().Count, declined.Code));
        ran.AssertOk();
        Assert.DoesNotContain("not atomic", ran.Error);
        Assert.EndsWith(
            $"""
            left alone because of a lease: 1 key
                app/lock
            restored {keys + 1}, deleted 1, revision {last + 1}
            to undo this: kvctl undo {last + 1}

            """,
            ran.Text
        );
        Assert.Equal(then, await ListAsync());
        Assert.Equal(last, (await _client.GetAsync("app/same"))!.ModRevision);

        Assert.Equal(0, (await Shell.RunAsync([_cluster.Nodes[0].Endpoint], "undo", $"{last + 1}", "--yes")).Code);
        Assert.Equal(before, await ListAsync());
    }

    [Fact]
    public async Task Revert_PrefixChangesAfterThePreview_FailsUnlessTheKeyHasALease()
    {
        await StartAsync();
        await _client.Txn().Put("app/same", "v").Put("app/too", "v").CommitAsync();
        long to = await FillAsync(200);
        await _client.DeleteRangeAsync(KeyRange.Prefix("app/0"));
        await CompactAsync();

        foreach (
            (Func<Task> change, int code) in new (Func<Task>, int)[]
            {
                (() => _client.PutAsync("app/same", "v"), 3),
                (() => _client.PutAsync("app/same", "v", new PutOptions { Ttl = TimeSpan.FromHours(1) }), 3),
                (() => _client.DeleteAsync("app/too"), 3),
                (() => _client.PutAsync("app/new", "v"), 3),
                (() => _client.DeleteAsync("app/new"), 3),
                (
                    () =>
                        _client
                            .Txn()
                            .Put("app/00100-registration", "v", ttl: TimeSpan.FromHours(1))
                            .Put("other", "v")
                            .CommitAsync(),
                    0
                ),
            }
        )
        {
            Shell.Ran ran = await RevertAsync(to, async () =>
            {
                await change();
                return "y";
            });

            Assert.Equal((code, code == 0 ? 201 : 0), (ran.Code, await _client.CountAsync(KeyRange.Prefix("app/0"))));
        }
    }

    [Fact]
    public async Task Revert_AKeyOfALaterTransactionGetsALease_StopsThereAndLeavesItAlone()
    {
        await StartAsync();
        long to = await FillAsync(16_385);
        await _client.DeleteRangeAsync(App);
        await CompactAsync();

        Shell.Ran ran = await RevertAsync(to, async () =>
        {
            await _client.PutAsync("app/00199", "theirs", new PutOptions { Ttl = TimeSpan.FromHours(1) });
            return "y";
        });

        Assert.Matches("(?s)not atomic.*\\[y/N].*stopped after 128 of 16385 changes.*not complete", ran.Error);
        Assert.Equal((3, "theirs"), (ran.Code, (await _client.GetAsync("app/00199"))!.Value.ToString()));
    }

    [Fact]
    public async Task Revert_TooLargeForOneTransaction_SaysSoFirstAndCanBeRerun()
    {
        const int keys = 16_385;
        await StartAsync();
        long to = await FillAsync(keys);
        string[] then = await ListAsync();
        await FillAsync(keys - 1, letter: 'w');
        await _client.DeleteAsync($"app/{keys - 1:00000}");
        await CompactAsync();
        await KvctlAsync("quota", "set", "app/", "--keys", $"{keys - 1}");

        Shell.Ran dryRun = await RevertAsync(to, answer: null, "--dry-run");
        Shell.Ran stopped = await RevertAsync(to, answer: null, "--yes");
        await KvctlAsync("quota", "delete", "app/");
        Shell.Ran rest = await RevertAsync(to, answer: null, "--yes");

        Assert.Contains("not atomic", dryRun.Error);
        Assert.Matches($"(?s)stopped after [1-9][0-9]+ of {keys} changes.*not applied.*quota", stopped.Error);
        Assert.Contains("kvctl revert app/ --to ", stopped.Error);
        Assert.Equal((4, 0), (stopped.Code, rest.Code));
        Assert.Equal(then, await ListAsync());
    }

    [Fact]
    public async Task Revert_InAnotherCluster_NeedsTheSourceClusterUntilItHasItsOwnBackups()
    {
        await StartAsync();
        long to = await FillAsync(3);
        await CompactAsync();
        string source = _target.GetDirectories().Single().Name;
        await _cluster!.DisposeAsync();
        await StartAsync(takesBackups: false);

        Shell.Ran refused = await RevertAsync(to, answer: null, "--yes");
        Shell.Ran chosen = await RevertAsync(to, answer: null, "--yes", "--source-cluster", source);

        Assert.Equal((2, true), (refused.Code, refused.Error.Contains($"--source-cluster: {source}")));
        Assert.Equal((0, 3), (chosen.Code, await _client.CountAsync(App)));

        await _cluster.DisposeAsync();
        await StartAsync();
        Assert.Equal(to, await FillAsync(2));
        await _client.DeleteRangeAsync(App);
        await CompactAsync();

        Assert.Equal((0, 2), ((await RevertAsync(to, answer: null, "--yes")).Code, await _client.CountAsync(App)));
    }

    // Defect: the revert took the archive's end for the state at a later time, and deleted the keys that were written
    // in between.
    [Fact]
    public async Task Revert_ToATimeAfterTheArchivesEnd_IsRefusedOnceTheClusterHasLaterChanges()
    {
        await StartAsync();
        long archived = await FillAsync(1);
        await ArchivedAsync(archived);
        await _cluster!.Nodes[0].StopAsync();
        string stale = Path.Combine(_target.FullName, "stale");
        foreach (FileInfo file in _target.GetFiles("*", SearchOption.AllDirectories))
        {
            string copy = Path.Combine(stale, Path.GetRelativePath(_target.FullName, file.FullName));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            file.CopyTo(copy);
        }

        await _cluster.Nodes[0].RestartAsync();
        await _client.PutAsync("app/later", "v");
        DateTimeOffset time = (await _client.GetAsync("app/later", new ReadOptions { WithLastChange = true }))!
            .LastChange!
            .Time;
        await Eventually.HoldsAsync("a later change has a later time", async () =>
        {
            await _client.PutAsync("other", "v");
            return (await _client.GetAsync("other", new ReadOptions { WithLastChange = true }))!.LastChange!.Time
                > time;
        });
        await _client.PutAsync("other", "v");
        await CompactAsync();

        Shell.Ran ran = await Shell.RunAsync(
            [_cluster.Nodes[0].Endpoint],
            "revert",
            "app/",
            "--to",
            Moment.Format(time),
            "--from-backup",
            stale,
            "--yes"
        );

        Assert.Contains($"use --to {archived}", ran.Error);
        Assert.Equal((6, 2), (ran.Code, await _client.CountAsync(App)));
    }

    private static CommandIo Io(Stream input, Stream output, TextWriter error) =>
        new()
        {
            Input = input,
            Output = output,
            Error = error,
            IsOutputTerminal = false,
            ErrorWidth = () => null,
            Environment = _ => null,
        };

    private async Task StartAsync(bool takesBackups = true)
    {
        RaftStoreTestClusterOptions options = new()
        {
            NodeCount = 1,
            Flags = { ["request-timeout"] = "1m", ["max-memory"] = "512MiB" },
        };
        if (takesBackups)
        {
            (options.Flags["backup-to"], options.Flags["backup-archive-interval"]) = (_target.FullName, "100ms");
        }

        _cluster = await RaftStoreTestCluster.StartAsync(options);
        _client = _cluster.CreateClient(client => client.Timeout = Eventually.Deadline);
        await (takesBackups ? ArchivedAsync(revision: 1) : Task.CompletedTask);
    }

    private Task ArchivedAsync(long revision) =>
        Eventually.HoldsAsync($"revision {revision} is archived", async () =>
            (await _client.Maintenance.BackupsAsync()).ArchivedRevision >= revision
        );

    /// <returns>The last revision.</returns>
    private async Task<long> FillAsync(int keys, int valueBytes = 1, char letter = 'v')
    {
        long revision = 0;
        foreach (int[] some in Enumerable.Range(0, keys).Chunk(valueBytes > 1 ? 1 : 16_384))
        {
            revision = (
                await some.Aggregate(_client.Txn(), (txn, i) =>
                        txn.Put($"app/{i:00000}", new string(letter, valueBytes))
                    )
                    .CommitAsync()
            ).Revision;
        }

        return revision;
    }

    /// <summary>Waits until everything is archived, and drops the history.</summary>
    private async Task<long> CompactAsync()
    {
        long revision = (await _client.History.ResolveAsync(null)).Revision;
        await ArchivedAsync(revision);
        await KvctlAsync("compact", $"{revision}");
        return revision;
    }

    private async Task<string[]> ListAsync() =>
        await _client
            .ListPagesAsync(App)
            .SelectMany(page => page.Entries)
            .Select(entry => $"{entry.Key}={entry.Value}")
            .ToArrayAsync();

    private async Task KvctlAsync(params string[] arguments)
    {
        Shell.Ran ran = await Shell.RunAsync([_cluster!.Nodes[0].Endpoint], arguments);
        ran.AssertOk();
    }

    /// <param name="answer">Runs when the command asks; null if it must not ask.</param>
    private async Task<Shell.Ran> RevertAsync(long to, Func<Task<string>>? answer, params string[] options)
    {
        using MemoryStream input = new AnswerStream(answer),
            output = new();
        using StringWriter error = new();
        string[] line =
        [
            "revert",
            "app/",
            "--to",
            $"{to}",
            "--from-backup",
            _target.FullName,
            "--timeout",
            "80s",
            "--endpoints",
            $"{_cluster!.Nodes[0].Endpoint}",
        ];
        return new Shell.Ran(
            await CommandRunner.RunAsync([.. line, .. options], Io(input, output, error)),
            output.ToArray(),
            error.ToString()
        );
    }

    private sealed class AnswerStream(Func<Task<string>>? answer) : MemoryStream
    {
        public override async ValueTask<int> ReadAsync(
            Memory<byte> buffer,
            CancellationToken cancellationToken = default
        )
        {
            string line = await answer!() + "\n";
            return Encoding.UTF8.GetBytes(line, buffer.Span);
        }
    }
}
