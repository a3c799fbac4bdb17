extern alias provider;

using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Configuration;
using provider::Microsoft.Extensions.Configuration;
using RaftStore.Client;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Testing;

namespace RaftStore.Kvctl.Tests.Migration;

/// <summary><c>kvctl import</c> and <c>export</c> against a real node.</summary>
public sealed class FileImportTests(ImportStore store) : IClassFixture<ImportStore>
{
    private const string AppSettings =
        "\uFEFF"
        + """
            {
              // A comment.
              "Logging": { "LogLevel": { "Default": "Warning", "Microsoft.AspNetCore": "Error", }, },
              "Logging:Console": { "Colors": false }, /* Another. */
              "Logging": { "Enabled": true },
              "Numbers": [0, -1, 1.50, 1e3, 0.25, 12345678901234567890, "007", "true", "NaN", -0, 1E+21, 1E-05],
              "Servers": [{ "Url": "http://a/b", "Ports": [[1], [2, 3]] }, { "Name": "é \"\\\n\u001b 😀" }],
              "Sparse": { "0": "a", "2": "c" },
              "Empty": { "Text": "", "Array": [], "Object": {}, "Null": null },
            }
            """;

    private readonly string _prefix = $"{Guid.NewGuid():N}/";

    // A sorted file is merged with the listing, and any other is sorted first.
    [Theory]
    [InlineData("a c d f g")]
    [InlineData("g a f d c")]
    public async Task Import_NdjsonInAnyOrder_FindsEveryDifference(string names)
    {
        foreach (string name in "b c d e f".Split(' '))
        {
            await store.Client.PutAsync(_prefix + name, name == "d" ? "old" : "1");
        }

        string file = string.Concat(
            names.Split(' ').Select(name => $$"""{"key":"{{name}}","value":"1","encoding":"utf8"}""" + "\n")
        );
        Shell.Ran ran = await store.ImportAsync(file, "ndjson", "--prefix", _prefix, "--prune");

        ran.AssertOk();
        Assert.Contains("imported 3 keys, deleted 2, 2 unchanged", ran.Text);
        Assert.Equal(["a=1", "c=1", "d=1", "f=1", "g=1"], await store.ListAsync(_prefix));
    }

    [Fact]
    public async Task Import_AppSettings_GivesTheValuesOfMicrosoftsProvider()
    {
        Shell.Ran ran = await store.ImportAsync(AppSettings, "json", "--prefix", _prefix);

        ran.AssertOk();
        Assert.Contains("skipping 2 settings with null or {}", ran.Error);
        RaftStoreClientOptions options = RaftStoreClientOptions.Parse(store.Cluster.ConnectionString);
        options.Timeout = Eventually.Deadline;
        using var stored = (ConfigurationRoot)
            await Task.Run(new ConfigurationBuilder().AddRaftStore(options, _prefix).Build);
        IConfiguration file = new ConfigurationBuilder()
            .AddJsonStream(new MemoryStream(Encoding.UTF8.GetBytes(AppSettings)))
            .Build();
        Assert.Equal(25, Values(file).Length);
        Assert.Equal(Values(file), Values(stored));

        static string[] Values(IConfiguration all) =>
            [
                .. all.AsEnumerable()
                    .Where(pair => pair.Value is not null)
                    .Select(pair => $"{pair.Key}={pair.Value}")
                    .Order(StringComparer.Ordinal),
            ];
    }

    [Fact]
    public async Task Export_ThenImport_GivesTheSameKeys()
    {
        await store.ImportAsync(AppSettings, "json", "--prefix", _prefix + "a/");
        await store.Client.PutAsync(_prefix + "a/" + string.Join('/', Enumerable.Repeat("deep", 64)), "1");

        Shell.Ran exported = await store.RunAsync("export", _prefix + "a/", "--format", "json");
        Shell.Ran imported = await store.ImportAsync(exported.Text, "json", "--prefix", _prefix + "b/");

        Assert.StartsWith("imported 26 keys, revision ", imported.Text);
        Assert.Equal(await store.ListAsync(_prefix + "a/"), await store.ListAsync(_prefix + "b/"));
    }

    [Theory]
    [InlineData("ndjson")]
    [InlineData("json")]
    public async Task Export_KeysThatExpire_AreLeftOutAndCounted(string format)
    {
        await using ILeadership led = await store.Client.Elections.CampaignAsync(_prefix + "boss", "ada");
        await using ILockHandle held = await store.Client.Locks.AcquireAsync(_prefix + "job");
        await store.Client.PutAsync(_prefix + "state", "running", new PutOptions { Lease = held.Lease });
        await store
            .Client.Txn()
            .Put(_prefix + "cache", "1", TimeSpan.FromHours(1))
            .Put(_prefix + "kept", "1")
            .CommitAsync();

        Shell.Ran exported = await store.RunAsync("export", _prefix, "--format", format);
        await store.Client.DeleteRangeAsync(KeyRange.Prefix(_prefix));
        await store.ImportAsync(exported.Text, format, "--prefix", _prefix);

        exported.AssertReports(0, "left out 5 keys with a TTL or a lease");
        Assert.Equal(["kept=1"], await store.ListAsync(_prefix));
    }

    [Fact]
    public async Task Import_ItemWithALease_IsRefused()
    {
        await store.Client.Txn().Put(_prefix + "a", "1", TimeSpan.FromHours(1)).CommitAsync();
        Shell.Ran item = await store.RunAsync("get", _prefix + "a", "-o", "json");

        (await store.ImportAsync(item.Text, "ndjson")).AssertReports(2, "would become permanent");
    }

    [Fact]
    public async Task Export_AtARevision_IsTheDocumentOfThatTime()
    {
        const string Document = """{"a":[0,1,2,3,4,5,6,7,8,9,10],"b":{"c":true,"d":"1.50","e":0.25}}""";
        await store.ImportAsync(Document, "json", "--prefix", _prefix);
        long revision = await store.RevisionAsync();
        await store.Client.PutAsync(_prefix + "later", "1");

        Shell.Ran ran = await store.RunAsync("export", _prefix.TrimEnd('/'), "--format", "json", "--at", $"{revision}");

        Assert.Equal(Document, string.Concat(ran.Text.Where(character => !char.IsWhiteSpace(character))));
    }

    [Theory]
    [InlineData("a", "b//c", "b//c' has an empty name")]
    [InlineData("a", "b/", "b/' has an empty name")]
    [InlineData("a/b", "a:B", "a:B' names the same setting as")]
    [InlineData("a", "binary", "binary' or its value is not UTF-8 text")]
    public async Task Export_KeysThatAreNoDocument_WritesNothingAndNamesTheKey(
        string first,
        string second,
        string message
    )
    {
        await store
            .Client.Txn()
            .Put(_prefix + first, "1")
            .Put(_prefix + second, new[] { second == "binary" ? byte.MaxValue : (byte)'2' })
            .CommitAsync();

        Shell.Ran ran = await store.RunAsync("export", _prefix, "--format", "json");

        ran.AssertExit(2, "");
        Assert.Contains(_prefix + message, ran.Error);
        Assert.Contains("Use --format ndjson", ran.Error);
    }

    [Fact]
    public async Task Import_Prune_IsOneRevisionThatLeavesLeasedAndUnchangedKeys()
    {
        await store
            .Client.Txn()
            .Put(_prefix + "web/same", "1")
            .Put(_prefix + "web/changed", "1")
            .Put(_prefix + "web/gone", "1")
            .Put(_prefix + "web/leased", "1", TimeSpan.FromHours(1))
            .Put(_prefix + "webhook", "1")
            .CommitAsync();
        long before = await store.RevisionAsync();
        const string Document = """{"same":1,"changed":2,"new":3}""";

        Shell.Ran ran = await store.ImportAsync(Document, "json", "--prefix", _prefix + "web", "--prune");
        Shell.Ran again = await store.ImportAsync(Document, "json", "--prefix", _prefix + "web", "--prune");

        ran.AssertExit(0, $"imported 2 keys, deleted 1, 1 unchanged, revision {before + 1}\n");
        Assert.Contains($"'{_prefix}web/leased' has a lease, so it is not pruned", ran.Error);
        Assert.Equal(
            ["web/changed=2", "web/leased=1", "web/new=3", "web/same=1", "webhook=1"],
            await store.ListAsync(_prefix)
        );
        Assert.Equal(("imported 0 keys, 3 unchanged\n", before + 1), (again.Text, await store.RevisionAsync()));
    }

    [Fact]
    public async Task Import_DryRun_ShowsTheDiffAndWritesNothing()
    {
        await store.ImportAsync("""{"a":"old","b":"gone","same":1}""", "json", "--prefix", _prefix);
        long before = await store.RevisionAsync();
        const string Document = """{"a":"new","c":"added","same":1}""";

        Shell.Ran text = await store.ImportAsync(Document, "json", "--prefix", _prefix, "--prune", "--dry-run");
        Shell.Ran json = await store.ImportAsync(Document, "json", "--prefix", _prefix, "--dry-run", "-o", "json");

        Assert.Equal(
            ["-old", "+new", "-gone", "+added"],
            text.Text.Split('\n').Where(line => line is ['-' or '+', not ('-' or '+'), ..])
        );
        Assert.Contains("would import 2 keys, delete 1, 1 unchanged", text.Error);
        Assert.Equal(
            """{"imported":2,"deleted":0,"unchanged":1,"atomic":true,"revision":N,"changes":[{"before":{"key":"a","value":"old","encoding":"utf8"},"after":"""
                + """{"key":"a","value":"new","encoding":"utf8"}},{"after":{"key":"c","value":"added","encoding":"utf8"}}]}""",
            json.Text.Replace(_prefix, "").Replace($"\"revision\":{before}", "\"revision\":N").TrimEnd()
        );
        Assert.Equal(before, await store.RevisionAsync());
    }

    [Theory]
    [InlineData(16_383, 1, true)]
    [InlineData(16_384, 1, false)]
    [InlineData(16_383, 168, true)]
    [InlineData(16_383, 170, false)]
    [InlineData(127, 32_800, true)]
    [InlineData(3, 1_400_000, false)]
    public async Task Import_AroundTheLimitsOfATransaction_IsAtomicOrSaysHowToUndoIt(
        int keys,
        int valueBytes,
        bool isAtomic
    )
    {
        long before = (await store.Client.PutAsync(_prefix + "pruned", "1")).Revision;
        string document = JsonSerializer.Serialize(
            Enumerable.Range(0, keys).ToDictionary(key => $"k{key}", _ => new string('v', valueBytes))
        );

        Shell.Ran ran = await store.ImportAsync(
            document,
            "json",
            "--prefix",
            _prefix,
            "--prune",
            "--yes",
            "--in-batches",
            "-o",
            "json"
        );

        ran.AssertOk();
        Assert.Equal(isAtomic, JsonElement.Parse(ran.Text).GetProperty("atomic").GetBoolean());
        Assert.Equal(keys, (await store.ListAsync(_prefix)).Length);
        Assert.Equal(isAtomic, await store.RevisionAsync() == before + 1);
        Assert.Equal(!isAtomic, ran.Error.Contains("not atomic"));
        if (!isAtomic)
        {
            Assert.Contains($"kvctl revert {_prefix} --to {before} ", ran.Error);
        }
    }

    [Fact]
    public async Task Import_KeysRepeatedAcrossManyTransactions_GetTheirLastValues()
    {
        const int keys = 300;
        IEnumerable<string> lines = Enumerable
            .Range(0, 10 * keys)
            .Select(line => $$"""{"key":"{{_prefix}}{{line % keys}}","value":"{{line / keys}}","encoding":"utf8"}""");
        await store.Client.PutAsync(_prefix + "0", "old");

        (await store.ImportAsync(string.Join('\n', lines), "ndjson")).AssertOk();

        string[] stored = await store.ListAsync(_prefix);
        Assert.Equal(keys, stored.Length);
        Assert.All(stored, entry => Assert.EndsWith("=9", entry));
    }

    [Fact]
    public async Task Import_ConsulExport_KeepsEveryKeyAndWarnsOfFlags()
    {
        Shell.Ran ran = await store.ImportAsync(
            """
            [{"key":"app/","flags":0,"value":""},{"key":"app/a","flags":18446744073709551615,"value":"MQ=="},{"key":"b","flags":0,"value":null}]
            """,
            "consul",
            "--prefix",
            _prefix
        );

        Assert.Equal(["app/=", "app/a=1", "b="], await store.ListAsync(_prefix));
        Assert.Contains("the flags of 1 key are lost", ran.Error);
        Assert.Contains("'app/a', with flags 18446744073709551615", ran.Error);
    }

    [Fact]
    public async Task Import_OversizedValue_WritesNothing()
    {
        Dictionary<string, string> settings = Enumerable.Range(0, 128).ToDictionary(key => $"k{key}", _ => "1");
        settings["large"] = new string('v', (1536 << 10) + 1);

        Shell.Ran ran = await store.ImportAsync(JsonSerializer.Serialize(settings), "json", "--prefix", _prefix);

        Assert.Contains($"'{_prefix}large' exceeds the setting valueBytesMax", ran.Error);
        Assert.Empty(await store.ListAsync(_prefix));
    }

    [Fact]
    public async Task Import_PrefixWithoutASlash_PrunesNoSibling()
    {
        await store
            .Client.Txn()
            .Put(_prefix + "web/a", "1")
            .Put(_prefix + "web/b", "1")
            .Put(_prefix + "webhooks/x", "1")
            .CommitAsync();

        await store.ImportAsync(
            $$"""[{"key":"{{_prefix}}web/a","value":"Mg=="}]""",
            "consul",
            "--prefix",
            _prefix + "web",
            "--prune"
        );

        Assert.Equal(["web/a=2", "webhooks/x=1"], await store.ListAsync(_prefix));
    }

    [Fact]
    public async Task Import_OverAKeyWithALease_Warns()
    {
        await store.Client.Txn().Put(_prefix + "a", "1", TimeSpan.FromHours(1)).CommitAsync();

        Shell.Ran ran = await store.ImportAsync("""{"a":2}""", "json", "--prefix", _prefix, "--dry-run");

        Assert.Contains($"'{_prefix}a' has a lease; the import makes it permanent", ran.Error);
    }

    [Theory]
    [InlineData("cfg/deleted", "cfg/a")]
    [InlineData("a", "a")]
    [InlineData("a/1", "b/1")]
    public async Task Import_IntoAnEmptiedStore_KeepsTheHistoryAndSaysSo(string deleted, string imported)
    {
        await using ImportStore own = new();
        await own.InitializeAsync();
        await own.Client.PutAsync(deleted, "1");
        long deletion = (await own.Client.Txn().Delete(deleted).Delete("other").CommitAsync()).Revision;

        Shell.Ran ran = await own.ImportAsync($$"""{"key":"{{imported}}","value":"2","encoding":"utf8"}""", "ndjson");

        ran.AssertReports(0, "the revision is not raised");
        (await own.RunAsync("get", deleted, "--at", $"{deletion - 1}")).AssertExit(0, "1");
    }

    [Fact]
    public async Task Import_IntoAStoreWithoutHistory_RaisesTheRevision()
    {
        await using RaftStoreTestCluster fresh = await RaftStoreTestCluster.StartAsync(
            new RaftStoreTestClusterOptions { NodeCount = 1 }
        );
        string[] import = ["import", "-", "--endpoints", fresh.ConnectionString, "--timeout", "80s"];
        byte[] line = """{"key":"a","value":"2","encoding":"utf8"}"""u8.ToArray();

        (await Shell.RunAsync([.. import, "--dry-run"], line)).AssertReports(0, "would first raise");
        (await Shell.RunAsync(import, line)).AssertReports(0, "revisions continue from");
    }

    [Fact]
    public async Task Import_NdjsonExportOfThePrefix_KeepsItsNames()
    {
        await store.Client.Txn().Put(_prefix + "a", "1").Put(_prefix + "b", "1").CommitAsync();
        Shell.Ran exported = await store.RunAsync("export", _prefix);
        await store.Client.Txn().Put(_prefix + "a", "2").Put(_prefix + "c", "2").CommitAsync();

        await store.ImportAsync(exported.Text, "ndjson", "--prefix", _prefix, "--prune");

        Assert.Equal(["a=1", "b=1"], await store.ListAsync(_prefix));
    }
}
