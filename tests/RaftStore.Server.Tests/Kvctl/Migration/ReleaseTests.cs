using System.Text.Json;
using RaftStore.Client;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Migration;

/// <summary>Previews, guards and <c>kvctl copy</c>, against a real node.</summary>
public sealed class ReleaseTests(ImportStore store) : IClassFixture<ImportStore>
{
    private readonly string _prod = $"{Guid.NewGuid():N}/";
    private readonly string _staging = $"{Guid.NewGuid():N}/";

    [Theory]
    [InlineData("add", 3)]
    [InlineData("change", 3)]
    [InlineData("delete", 3)]
    [InlineData("add and delete", 3)]
    [InlineData("add with a TTL", 3)]
    [InlineData("elsewhere", 0)]
    public async Task Import_IfRevision_IsRefusedAfterAnyChangeUnderThePrefix(string change, int code)
    {
        await ReleaseAsync("""{"a":1,"b":1}""");
        Shell.Ran preview = await ReleaseAsync("""{"a":2,"b":1}""", "--dry-run", "-o", "json");
        string revision = JsonElement.Parse(preview.Text).GetProperty("revision").ToString();
        await (
            change switch
            {
                "change" => store.Client.Txn().Put(_prod + "b", "1"),
                "delete" => store.Client.Txn().Delete(_prod + "b"),
                "add with a TTL" => store.Client.Txn().Put(_prod + "kill", "on", TimeSpan.FromHours(1)),
                "elsewhere" => store.Client.Txn().Put(_staging + "kill", "on"),
                _ => store.Client.Txn().Put(_prod + "kill", "on"),
            }
        ).CommitAsync();
        if (change == "add and delete")
        {
            await store.Client.DeleteAsync(_prod + "kill");
        }

        long before = await store.RevisionAsync();

        Shell.Ran ran = await ReleaseAsync("""{"a":2,"b":1}""", "--if-revision", revision);

        Assert.Equal((code, code == 0 ? before + 1 : before), (ran.Code, await store.RevisionAsync()));
    }

    [Fact]
    public async Task Import_IfRevisionThatTheHistoryLacks_IsRefused()
    {
        await ReleaseAsync("""{"a":1}""");
        long seen = await store.RevisionAsync();
        long now = (await store.Client.PutAsync("other", "2")).Revision;
        (await store.RunAsync("compact", $"{now}", "--yes")).AssertOk();

        (await ReleaseAsync("""{"a":2}""", "--if-revision", $"{seen}")).AssertReports(3, "the history does not have");
        (await ReleaseAsync("""{"a":2}""", "--if-revision", $"{now + 1}")).AssertReports(
            3,
            "the history does not have"
        );
        Assert.Equal(["a=1"], await store.ListAsync(_prod));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Import_SeveralAtOnce_LeaveOnlyWholeFiles(bool hasHeartbeat)
    {
        const int Writers = 4;
        await ReleaseAsync(Document(Writers, i => i == 0 ? 1 : 0));
        long first = await store.RevisionAsync();
        using CancellationTokenSource over = new();
        Task beating = Task.Run(async () =>
        {
            while (hasHeartbeat && !over.IsCancellationRequested)
            {
                await store.Client.Txn().Put(_prod + "alive", "yes", TimeSpan.FromHours(1)).CommitAsync();
            }
        });

        // Each file differs from the others in a key of its own, so a mixture has two ones.
        for (int round = 0; round < 10; round++)
        {
            Shell.Ran[] ran = await Task.WhenAll(
                Enumerable
                    .Range(0, Writers)
                    .Select(own => Task.Run(() => ReleaseAsync(Document(Writers, i => i == own ? 1 : 0))))
            );
            Array.ForEach(ran, one => one.AssertOk());
        }

        await over.CancelAsync();
        await beating;
        for (long revision = await store.RevisionAsync(); revision > first; revision--)
        {
            ListPage then = await store.Client.ListPageAsync(KeyRange.Prefix(_prod), new() { Revision = revision });
            Assert.Single(then.Entries, entry => entry.Value == "1");
        }
    }

    [Fact]
    public async Task Import_SameValueWithATtl_BecomesPermanent()
    {
        await store.Client.Txn().Put(_prod + "a", "1", TimeSpan.FromHours(1)).CommitAsync();

        (await ReleaseAsync("""{"a":1}""")).AssertReports(0, "makes it permanent");

        Assert.Equal(0, (await store.Client.GetAsync(_prod + "a"))!.Lease);
    }

    [Fact]
    public async Task Import_ResponseIsLostAndTooLongToKeep_ReportsTheRevision()
    {
        using var server = new ScriptedServer(request =>
            request.Method == "GET"
                ? Reply.Lines()
                : Reply.Json(
                    409,
                    """{"type":"urn:raftstore:error:result-forgotten","status":409,"outcome":"unknown","revision":77}"""
                )
        );

        Shell.Ran ran = await Shell.RunAsync(
            [
                "import",
                "-",
                "--format",
                "env",
                "--prefix",
                "p/",
                "--endpoints",
                $"{server.Endpoint}",
                "--timeout",
                "80s",
            ],
            "A=1"u8.ToArray()
        );

        ran.AssertExit(0, "imported 1 key, revision 77\n");
    }

    [Fact]
    public async Task Import_BeyondOneTransaction_IsRefusedUnlessBatchesAreAllowed()
    {
        long before = await store.RevisionAsync();

        (await ReleaseAsync(Document(16_385, _ => 1))).AssertReports(2, "--in-batches");
        (await ReleaseAsync(Document(16_384, _ => 1))).AssertExit(
            0,
            $"imported 16384 keys, revision {before + 1}\n",
            ""
        );
        (await ReleaseAsync(Document(16_385, _ => 2), "--in-batches", "--if-revision", $"{before + 1}")).AssertReports(
            0,
            "not atomic"
        );
        Assert.All(await store.ListAsync(_prod), pair => Assert.EndsWith("=2", pair));
    }

    [Fact]
    public async Task Preview_KeysOnlyWithExitCode_ShowsNoValueAndReportsDrift()
    {
        await ReleaseAsync("""{"Password":"old-secret","same":1}""");
        string[] preview = ["--dry-run", "--keys-only", "--exit-code"];

        Shell.Ran text = await ReleaseAsync("""{"Password":"new-secret","same":1}""", preview);
        Shell.Ran json = await ReleaseAsync("""{"Password":"new-secret","same":1}""", [.. preview, "-o", "json"]);

        text.AssertExit(3, $"changed\t{_prod}Password\n");
        text.AssertReports(3, $"dry run at revision {await store.RevisionAsync()}");
        Assert.DoesNotContain("secret", text.Error + json.Text + json.Error);
        (await ReleaseAsync("""{"Password":"old-secret","same":1}""", preview)).AssertExit(0, "");
        (await ReleaseAsync("{}", "--exit-code")).AssertReports(2, "has no effect without --dry-run");
    }

    [Fact]
    public async Task Import_ExportOfAnotherPrefixWithPrune_NeedsConsent()
    {
        await store.Client.Txn().Put(_staging + "a", "2").Put(_prod + "a", "1").CommitAsync();
        string exported = (await store.RunAsync("export", _staging)).Text;

        Shell.Ran refused = await store.ImportAsync(exported, "ndjson", "--prefix", _prod, "--prune");
        string[] kept = await store.ListAsync(_prod);
        Shell.Ran forced = await store.ImportAsync(exported, "ndjson", "--prefix", _prod, "--prune", "--yes");

        refused.AssertReports(2, "use kvctl copy");
        Assert.Equal(["a=1"], kept);
        forced.AssertReports(0, "To replace a prefix, use kvctl copy");
        Assert.DoesNotContain("not raised", forced.Error);
    }

    [Fact]
    public async Task Copy_WithPrune_MakesThePrefixesEqualAndCanBeRolledBack()
    {
        long before = (
            await store
                .Client.Txn()
                .Put(_staging + "a", "2")
                .Put(_staging + "binary", new byte[] { 0xFF })
                .Put(_staging + "leased", "1", TimeSpan.FromHours(1))
                .Put(_prod + "a", "1")
                .Put(_prod + "old", "1")
                .CommitAsync()
        ).Revision;

        Shell.Ran promoted = await store.RunAsync(
            "copy",
            _staging,
            _prod.TrimEnd('/'),
            "--prune",
            "--if-revision",
            $"{before}"
        );
        promoted.AssertExit(0, $"copied 2 keys, deleted 1, revision {before + 1}\n");
        Assert.Equal([0xFF], (await store.Client.GetAsync(_prod + "binary"))!.Value.ToArray());
        (await store.RunAsync("copy", _prod, _prod, "--prune", "--at", $"{before}")).AssertOk();

        Assert.Equal(["a=1", "old=1"], await store.ListAsync(_prod));
    }

    [Theory]
    [InlineData("a/", "a/", "overlap")]
    [InlineData("a/", "a/b/", "overlap")]
    [InlineData("a/b/", "a", "overlap")]
    [InlineData("a/", "", "overlap")]
    [InlineData("mistyped/", "a/", "no keys to copy")]
    public async Task Copy_DangerousPrefixes_AreRefused(string from, string to, string cause) =>
        (await store.RunAsync("copy", from, to, "--prune", "--yes")).AssertReports(2, cause);

    private static string Document(int settings, Func<int, int> value) =>
        JsonSerializer.Serialize(Enumerable.Range(0, settings).ToDictionary(i => $"S{i}", value));

    private Task<Shell.Ran> ReleaseAsync(string document, params string[] options) =>
        store.ImportAsync(document, "json", ["--prefix", _prod, "--prune", .. options]);
}
