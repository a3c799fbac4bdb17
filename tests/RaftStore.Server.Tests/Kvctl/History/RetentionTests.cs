using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Etcd;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Testing;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Kvctl.Tests.History;

/// <summary>Retentions, erasures and messages, through every interface of a real node.</summary>
public sealed class RetentionTests : IAsyncLifetime
{
    private RaftStoreTestCluster _cluster = null!;
    private RaftStoreClient _client = null!;

    private Uri Endpoint => _cluster.Nodes[0].Endpoint;

    public async ValueTask InitializeAsync()
    {
        _cluster = await RaftStoreTestCluster.StartAsync(
            new RaftStoreTestClusterOptions { NodeCount = 1, Flags = { ["request-timeout"] = "1m" } }
        );
        _client = _cluster.CreateClient(options => options.Timeout = Eventually.Deadline);
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task RetainedPrefix_AfterACompaction_WorksWithEveryCommand()
    {
        await OkAsync("put config/a 1 -m first");
        await OkAsync("retention set config/ 90d");
        DateTimeOffset first = (await _client.GetAsync("config/a", new ReadOptions { WithLastChange = true }))!
            .LastChange!
            .Time;
        await Eventually.PassAsync(TimeSpan.FromMilliseconds(200));
        await OkAsync("put config/a 2");
        await OkAsync("put config/b 1");
        await OkAsync("put other 1");

        Assert.EndsWith(
            "spared 'config/', which has a retention; erase it with --prefix\n",
            await OkAsync("compact 5")
        );

        Assert.Matches(@"config/ +90d +8 MiB .* revision 1\n", await OkAsync("retention list"));
        Assert.Matches("^3\t2\t2\t.*\n2\t1\t1\t.*\tanonymous\t\"first\"\n$", await OkAsync("history config/a"));
        Assert.Matches("^4 .*\n3 .*\n2 .* put config/a  \"first\"\n$", await OkAsync("log config/"));
        Assert.Equal("1", (await OkAsync($"get config/a --at {Moment.Format(first)}")).TrimEnd());
        Assert.Equal("1\n", await OkAsync("list config/ --count --at 2"));
        Assert.Equal(
            "changed\tconfig/a\ncreated\tconfig/b\n",
            await OkAsync($"diff config/ --keys-only --from {Moment.Format(first)}")
        );
        await OkAsync($"copy config/ old/ --at {Moment.Format(first)}");
        Assert.Equal("old/a\t1\n", await OkAsync("list old/"));
        Assert.Contains("-2\n+1\n", await OkAsync("undo 3 --yes"));
        await OkAsync($"revert config/ --to {Moment.Format(first)} --yes");
        Assert.Equal("config/a\t1\n", await OkAsync("list config/"));
        Assert.Matches(
            "^8 .* delete config/b  reverts to 2\n7 .* put config/a  undoes 3\n",
            await OkAsync("log config/")
        );
    }

    [Theory]
    [InlineData("list --at 2")]
    [InlineData("list conf --at 2")]
    [InlineData("diff --from 2")]
    [InlineData("log --since 2")]
    [InlineData("revert conf --to 2 --yes")]
    [InlineData("undo 3 --yes")]
    [InlineData("watch --prefix config/ --from-revision 2")]
    public async Task Request_ThatReachesBeyondTheRetainedPrefix_IsRefused(string line)
    {
        await OkAsync("retention set config/ 1h");
        await OkAsync("put config/a 1");
        await _client.Txn().Put("config/a", "2").Put("confetti", "2").CommitAsync();
        await OkAsync("put other 1");
        await OkAsync("compact 4");

        Shell.Ran ran = await RunAsync(line);

        Assert.Equal((true, true), (ran.Code != 0, ran.Error.Contains("compacted")));
        Assert.Contains("restored 1", await OkAsync("undo 3 --prefix config/ --yes"));
    }

    [Fact]
    public async Task EtcdsApi_WithARetention_SeesOnlyTheSharedHistory()
    {
        await OkAsync("retention set config/ 1h");
        await OkAsync("put config/a 1");
        await OkAsync("put config/a 2");
        using EtcdCaller etcd = new(Endpoint);

        await etcd.CallAsync(EtcdMethods.Compact, new CompactionRequest { Revision = 3 });

        RangeRequest old = new() { Key = Bytes("config/a"), Revision = 2 };
        Assert.Contains("compacted", (await etcd.RefusalAsync(EtcdMethods.Range, old)).Message);
        Assert.Contains(
            "compacted",
            (
                await etcd.RefusalAsync(EtcdMethods.Txn, new TxnRequest { Success = [new() { RequestRange = old }] })
            ).Message
        );
        Assert.Equal("1", (await _client.GetAsync("config/a", new ReadOptions { Revision = 2 }))!.Value.ToString());
    }

    [Theory]
    [InlineData("config/", "config/", false)]
    [InlineData("config/", "config/", true)]
    [InlineData("config/", "config/db", true)]
    [InlineData("config/db", "config/", true)]
    [InlineData("elsewhere/", "config/db", false)]
    public async Task CompactPrefix_AnOldSecret_IsGoneFromEveryApiAndOtherKeysKeepTheirs(
        string retained,
        string erased,
        bool isCompacted
    )
    {
        await OkAsync($"retention set {retained} 1h");
        await OkAsync("retention set kept/ 1h");
        await OkAsync("put kept/a old");
        await OkAsync($"put config/db s3cret{new string('x', 1000)}");
        await OkAsync("put config/db new");
        await OkAsync("put kept/a new");
        await (isCompacted ? OkAsync("compact 5") : Task.CompletedTask);

        await OkAsync($"compact 0s --prefix {erased}");

        using EtcdCaller etcd = new(Endpoint);
        RangeRequest old = new() { Key = Bytes("config/db"), Revision = 3 };
        Assert.Contains("compacted", (await etcd.RefusalAsync(EtcdMethods.Range, old)).Message);
        Assert.Contains(
            "compacted",
            (
                await etcd.RefusalAsync(EtcdMethods.Txn, new TxnRequest { Success = [new() { RequestRange = old }] })
            ).Message
        );
        foreach (
            string line in (string[])
                ["get config/db --at 3", "list --at 3", "undo 4 --yes", "watch config/db --from-revision 3"]
        )
        {
            Assert.Contains("compacted", (await RunAsync(line)).Error);
        }

        using MemoryStream snapshot = new();
        await _client.Maintenance.SnapshotAsync(snapshot);
        Assert.DoesNotContain(
            "s3cret",
            Encoding.Latin1.GetString(snapshot.ToArray())
                + await OkAsync("history config/db")
                + await OkAsync("log config/ --patch")
        );
        Assert.Contains("\told\t", await OkAsync("history kept/a"));
        Assert.Contains("+old", await OkAsync("undo 5 --yes"));
        if (!isCompacted)
        {
            Assert.Equal(
                1,
                (
                    await etcd.CallAsync(EtcdMethods.Range, new RangeRequest { Key = Bytes("kept/a"), Revision = 2 })
                ).Count
            );
        }
    }

    [Theory]
    [InlineData(3)]
    [InlineData(40)]
    public async Task LogPatch_OfManyRevisions_PutsEachDifferenceBelowItsRevision(int limit)
    {
        for (int revision = 2; revision <= 50; revision++)
        {
            await _client.PutAsync("config/a", $"value{revision}");
        }

        IEnumerable<string> expected = Enumerable
            .Sequence(50, 51 - limit, -1)
            .Select(revision => $"{revision} .*\n--- .*\n.*\n@@ .*\n-value{revision - 1}\n\\+value{revision}\n");
        Assert.Matches($"^{string.Concat(expected)}$", (await RunAsync($"log config/ --patch --limit {limit}")).Text);
    }

    [Fact]
    public async Task CompactPrefix_WithinARetention_LeavesTheLogAndTheOtherKeys()
    {
        await OkAsync("retention set config/ 1h");
        await OkAsync("put config/web 1");
        await OkAsync("put config/db s3cret -m private");
        await _client.Txn().Put("config/web", "2").Put("config/app", "1").CommitAsync();
        await OkAsync("put config/db new");
        await OkAsync("compact 5");

        (await RunAsync("compact 0 --prefix config/db")).AssertReports(2, "write 0s");
        Assert.Contains("nothing was erased", await OkAsync("compact 0s --prefix config/typo"));
        Assert.Contains("config/web", await OkAsync("diff config/ --from 2"));
        Assert.Contains("no history before revision 5", await OkAsync("compact 0s --prefix config/db"));

        Shell.Ran log = await RunAsync("log config/ --patch");
        Assert.Matches("(?s)^4 .*-1\n\\+2\n.*\n2 .*\\+1\n$", log.Text);
        Assert.DoesNotMatch("s3cret|private|config/db", log.Text + await OkAsync("log config/ --since 2"));
        Assert.Contains("lack the changes of erased keys", log.Error);
        (await RunAsync("revert config/ --to 2 --yes")).AssertReports(2, "The history of 'config/db' was erased");
        Assert.Contains("revision 1\n", await OkAsync("retention list"));
        Assert.Contains("no history before revision 5", await OkAsync("compact 2 --prefix config/db"));
    }

    [Theory]
    [InlineData("log", "kvctl log config/")]
    [InlineData("log config", "kvctl log config/")]
    [InlineData("diff --from 1h", "'config/' has a retention")]
    [InlineData("list conf --at 2", "'config/' has a retention")]
    public async Task Request_WiderThanARetention_NamesIt(string line, string hint)
    {
        await OkAsync("retention set config/ 1h");
        await OkAsync("put config/a 1");
        await OkAsync("put config/a 2");
        await OkAsync("compact 3");

        Assert.Contains(hint, (await RunAsync(line)).Error);
    }

    [Fact]
    public async Task Retention_OfAQuietPrefix_KeepsItsStartTimeAndWarnsBeforeItIsLowered()
    {
        await OkAsync("put config/a 1");
        await OkAsync("compact 2");
        await OkAsync("retention set config/ 1h");
        RetentionInfo first = Assert.Single((await _client.Maintenance.RetentionsAsync()).Retentions);
        await Eventually.PassAsync(TimeSpan.FromMilliseconds(50));
        await OkAsync("put other 1");
        await OkAsync("put other 2");
        await OkAsync("compact 3");

        Assert.Equal(first, Assert.Single((await _client.Maintenance.RetentionsAsync()).Retentions));
        Assert.Equal("1", (await OkAsync($"get config/a --at {Moment.Format(first.OldestTime!.Value)}")).TrimEnd());
        Assert.Equal("", (await RunAsync("retention set config/ 2h")).Error);
        Assert.Contains("for good", (await RunAsync("retention set config/ 6m")).Error);
        Assert.Contains("for good", (await RunAsync("retention set config/ 6m --size 16")).Error);
    }

    [Fact]
    public async Task Log_AfterUndos_MarksOnlyWhatIsUndoneAsAWhole()
    {
        await OkAsync("retention set config/ 1h");
        await _client.Txn().Put("config/a", "1").Put("other", "1").CommitAsync();
        await OkAsync("put config/b 1");
        await OkAsync("compact 3");

        await OkAsync("undo 2 --prefix config/ --yes");
        await OkAsync("undo 3 --yes");
        Assert.Matches("\n3 .* undone by 5\n2 .* put config/a\n$", await OkAsync("log config/"));

        await OkAsync("undo 5 --yes");
        Assert.Matches("\n5 .* undone by 6\n4 .*\n3 .* put config/b\n", await OkAsync("log config/"));
    }

    [Fact]
    public async Task Retention_OutOfSpace_SaysHowFarBackItReaches()
    {
        await OkAsync("retention set config/ 1h --size 1KiB");
        for (int i = 0; i < 20; i++)
        {
            await _client.PutAsync("config/a", new string('v', 100));
        }

        await OkAsync("compact 21");

        // An old version takes 188 bytes, so five fit.
        Assert.Matches(@"\(full\) +revision 16, ", await OkAsync("retention list"));
        Assert.Contains("reaches back only to revision 16", (await RunAsync("doctor -o json")).Text);
        (await RunAsync("get config/a --at 15")).AssertReports(2, "The oldest one left is 16");
        Assert.Matches(@"2h +1 KiB", await OkAsync("retention set config/ 2h"));
        await OkAsync("retention delete config/");
        (await RunAsync("get config/a --at 16")).AssertReports(2, "The oldest one left is 21");
    }

    [Theory]
    [InlineData("retention set config/a/ 1d", "cannot nest")]
    [InlineData("retention set conf 1d", "cannot nest")]
    [InlineData("retention set a/ 90", "a number and a unit")]
    [InlineData("retention set a/ 0s", "from 1 ms")]
    [InlineData("retention set a/ 1d --size 0", "above 0")]
    [InlineData("retention set a/ 1d --size 900TiB", "no room")]
    [InlineData("retention delete config", "exactly this prefix")]
    [InlineData("compact 1 --prefix ", "must not be empty")]
    public async Task Command_WithABadArgument_SaysWhy(string line, string cause)
    {
        await OkAsync("retention set config/ 1d");

        Shell.Ran ran = await RunAsync(line);

        Assert.Equal((true, true), (ran.Code != 0, ran.Error.Contains(cause)));
        Assert.Equal("config/", Assert.Single((await _client.Maintenance.RetentionsAsync()).Retentions).Prefix);
    }

    [Theory]
    [InlineData("put a/k 2", "")]
    [InlineData("del a/k", "")]
    [InlineData("del --prefix a/", "")]
    [InlineData("incr a/k", "")]
    [InlineData("txn -", """{"encoding":"utf8","success":[{"put":{"key":"x","value":"1"}}]}""")]
    [InlineData("import - --format env --prefix b/", "A=1")]
    [InlineData("copy a/ b/", "")]
    [InlineData("undo 2 --yes", "")]
    [InlineData("revert a/ --to 1 --yes", "")]
    [InlineData("lease revoke LEASE", "")]
    public async Task Message_OfAnyWrite_IsKeptAsTextAndShownEscaped(string line, string input)
    {
        const string Message = "f\u00FCr <b>100%41\n\u001B[2J";
        await _client.PutAsync("a/k", "1");
        await _client.PutAsync("leased", "1", TimeSpan.FromHours(1));
        line = line.Replace("LEASE", $"{(await _client.GetAsync("leased"))!.Lease}");

        (await RunAsync($"{line} --message", input, Message)).AssertOk();

        JsonElement newest = JsonElement.Parse(await OkAsync("log -o json")).GetProperty("revisions")[0];
        Assert.Equal(
            (4, Message),
            (newest.GetProperty("revision").GetInt32(), newest.GetProperty("message").GetString())
        );
        Assert.Contains("\"f\u00FCr <b>100%41\\n\\u{1b}[2J\"\n", await OkAsync("log"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Messages_OfOldRevisions_GiveWayToAPut(bool isRetained)
    {
        await OkAsync("settings set quotaBytes=1MiB");
        await (isRetained ? OkAsync("retention set config/ 1h --size 64KiB") : Task.CompletedTask);
        IRaftStoreClient verbose = _client.WithMessage(new string('m', 256));

        // The messages alone are larger than the quota.
        await Parallel.ForAsync(0, 1600, new ParallelOptions { MaxDegreeOfParallelism = 32 }, async (_, token) =>
            await verbose.Txn().Put("a", "1").Put("config/x", "1").CommitAsync(token)
        );
        await _client.PutAsync("large", RandomNumberGenerator.GetBytes(600_000));

        Assert.Equal("3\n", await OkAsync("list --count"));
        Assert.Equal(isRetained, (await OkAsync("retention list")).Contains("(full)"));
    }

    [Fact]
    public async Task Undo_InAFullStore_WorksForARetainedKey()
    {
        await OkAsync("settings set quotaBytes=1MiB");
        await OkAsync("retention set config/ 1h --size 64KiB");
        await OkAsync("put config/a good");
        await OkAsync("put config/a evil");
        for (int bytes = 1 << 19, key = 0; bytes > 0; key++)
        {
            byte[] value = RandomNumberGenerator.GetBytes(bytes);
            bytes /= await Record.ExceptionAsync(() => _client.PutAsync($"{key}", value)) is null ? 1 : 2;
        }

        await OkAsync("undo 3 --yes");

        Assert.Equal("config/a\tgood\n", await OkAsync("list config/"));
    }

    [Fact]
    public async Task Message_AboveItsLimit_IsRefusedByEveryInterface()
    {
        string longest = new('\u00E9', 128);
        IRaftStoreClient scoped = _client.WithPrefix("p/");

        await scoped.WithMessage(longest).UpdateAsync("k", _ => "1");

        Assert.Equal(
            longest,
            (await scoped.GetAsync("k", new ReadOptions { WithLastChange = true }))!.LastChange!.Message
        );
        Assert.Equal(
            400,
            (
                await Assert.ThrowsAsync<RaftStoreException>(() => scoped.WithMessage(longest + "x").PutAsync("k", "2"))
            ).Status
        );
        (await RunAsync($"put p/k 2 -m {longest}x")).AssertReports(2, "256 bytes");
        await _client.WithMessage("disposed").DisposeAsync();
        await scoped.PutAsync("k", "3");
        Assert.Null((await scoped.GetAsync("k", new ReadOptions { WithLastChange = true }))!.LastChange!.Message);
    }

    [Fact]
    public async Task Log_WithUsers_FiltersByAuthorAndHidesMessagesOfOtherKeys()
    {
        using HttpClient http = new() { BaseAddress = Endpoint };
        await http.PutAsJsonAsync(
            "/v1/auth/roles/ada",
            JsonElement.Parse("""{"permissions":[{"prefix":"ada/","access":"readwrite"}]}""")
        );
        foreach (string user in (string[])["ada", "root"])
        {
            await http.PutAsJsonAsync(
                $"/v1/auth/users/{user}",
                JsonElement.Parse($$"""{"password":"secret","roles":["{{user}}"]}""")
            );
        }

        await OkAsync("retention set hidden/ 1h");
        await OkAsync("auth enable");
        await OkAsync("put ada/k old --user root -m shown");
        await OkAsync("put hidden/k 1 --user root -m private");
        await OkAsync("put ada/k new --user ada");

        Assert.Matches("^4 .*\n2 .*\"shown\"\n$", await OkAsync("log --user ada"));
        Assert.Matches(
            "^4 .* ada  put ada/k\n--- ada/k\n.*\n.*\n-old\n\\+new\n$",
            await OkAsync("log --author ada --patch --user root")
        );
        Assert.Contains("\"patch\":[{\"before\":", await OkAsync("log --author ada --patch --user root -o json"));
        Assert.DoesNotContain(
            "old",
            await OkAsync("history ada/k --keys-only --user ada")
                + await OkAsync("history ada/k --keys-only --user ada -o json")
        );
        Assert.DoesNotContain("hidden", await OkAsync("retention list --user ada"));
        await OkAsync("compact 4 --user root");
        Assert.DoesNotContain("hidden", (await RunAsync("diff --from 2 --user ada")).Error);
        Assert.Equal(
            (await RunAsync("get missing/k --at 3 --user ada")).Error,
            (await RunAsync("get hidden/k --at 3 --user ada")).Error
        );
        Assert.Equal(7, (await RunAsync("retention set ada/ 1h --user ada")).Code);
        Assert.Equal(7, (await RunAsync("compact 4 --prefix ada/ --user ada")).Code);
    }

    private async Task<string> OkAsync(string line)
    {
        Shell.Ran ran = await RunAsync(line);
        ran.AssertOk();
        return ran.Text;
    }

    private Task<Shell.Ran> RunAsync(string line, string input = "", params string[] more) =>
        Shell.RunAsync(
            [.. line.Split(' '), .. more, "--timeout", "80s", "--endpoints", $"{Endpoint}"],
            Encoding.UTF8.GetBytes(input),
            environment: name => name == "KVCTL_PASSWORD" && line.Contains("--user") ? "secret" : null
        );
}
