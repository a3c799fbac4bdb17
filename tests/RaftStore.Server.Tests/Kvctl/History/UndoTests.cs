using System.Text;
using System.Text.RegularExpressions;
using RaftStore.Client;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Testing;

namespace RaftStore.Kvctl.Tests.History;

/// <summary>The commands that prevent everyday mistakes or take them back, against a real node.</summary>
public sealed class UndoTests : IAsyncLifetime
{
    private RaftStoreTestCluster _cluster = null!;
    private RaftStoreClient _client = null!;

    public async ValueTask InitializeAsync()
    {
        _cluster = await RaftStoreTestCluster.StartAsync(
            new RaftStoreTestClusterOptions { NodeCount = 1, Flags = { ["request-timeout"] = "1m" } }
        );
        _client = _cluster.CreateClient(options => options.Timeout = Eventually.Deadline);
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task DeletedPrefix_SuggestedCommands_RestoreItAndDeleteItAgain()
    {
        await Enumerable.Range(0, 12).Aggregate(_client.Txn(), (txn, i) => txn.Put($"app/{i}", "v")).CommitAsync();
        Assert.EndsWith("app/9\nwould delete 12 keys\n", await OkAsync("del --prefix app/ --dry-run"));
        (await RunAsync("del --prefix app/")).AssertExit(
            0,
            "deleted 12, revision 3\n",
            "kvctl: to undo this: kvctl undo 3\n"
        );
        await _client.PutAsync("app/later", "kept");

        string log = await OkAsync("log --min-deletes 2");
        string undone = await OkAsync(SuggestedBy(log));

        Assert.Matches(@"^3  \d{4}-\S+Z\??  anonymous  12 deletes\n", log);
        Assert.Equal(13, await _client.CountAsync(KeyRange.All));
        Assert.Matches(
            @"^5\t1\tv\t\S+\tanonymous\tundoes 3\n3\tdeleted\t\t\S+\tanonymous\n2\t",
            await OkAsync("history app/0")
        );
        Assert.Matches(@"^3\tdeleted.*\n$", await OkAsync("history app/0 --since 2 --until 4"));

        await OkAsync(SuggestedBy(undone));
        Assert.Equal("app/later\tkept\n", await OkAsync("list"));

        await RunAsync("import -", await OkAsync("export app/ --revision 2"));
        Assert.Equal(13, await _client.CountAsync(KeyRange.All));

        static string SuggestedBy(string output) => Regex.Match(output, @"kvctl (undo \d+)").Groups[1].Value + " --yes";
    }

    [Fact]
    public async Task Undo_OneKeyHasChangedSince_RefusesAndNamesIt()
    {
        await _client.Txn().Put("a/1", "v").Put("b/1", "v").CommitAsync();
        await OkAsync("put b/1 later");
        await OkAsync("put leased v --ttl 1h");

        (await RunAsync("undo 2 --yes")).AssertReports(3, "revision 3 has changed the key 'b/1'");
        (await RunAsync("undo 2 --prefix a/", "n\n")).AssertReports(1, "nothing was changed");
        (await RunAsync("undo 99 --yes")).AssertReports(2, "only at revision 4");
        Assert.EndsWith("left alone because of a lease: 1 key\n    leased\n", await OkAsync("undo 4"));
        Assert.Equal(4, await _client.GetRevisionAsync());

        await OkAsync("undo 2 --prefix a/ --yes");
        Assert.Equal("b/1\tlater\nleased\tv\n", await OkAsync("list"));
        (await RunAsync("del --prefix leased")).AssertReports(0, "except for 1 key with a lease");
    }

    [Fact]
    public async Task Undo_PastedForAnotherCluster_NamesThatClusterAndNeedsAnAnswer()
    {
        await OkAsync("put theirs v");

        (await RunAsync("undo 2")).AssertReports(
            2,
            $"Undo revision 2 in the cluster at {_cluster.Nodes[0].Endpoint.Authority}?"
        );

        Assert.Equal("v", await OkAsync("get theirs"));
    }

    [Fact]
    public async Task Delete_MoreKeysThanOneRevisionMayHave_DeletesNothing()
    {
        await Enumerable.Range(0, 12).Aggregate(_client.Txn(), (txn, i) => txn.Put($"app/{i}", "v")).CommitAsync();
        await OkAsync("settings set requestCostMax=4");

        (await RunAsync("del --prefix app/")).AssertReports(2, "delete longer prefixes one by one");

        Assert.Equal(12, await _client.CountAsync(KeyRange.All));
    }

    [Theory]
    [InlineData("quotaBytes", "1000000", "historyPercent")]
    [InlineData("requestCostMax", "100", "requestCostMax")]
    public async Task Delete_TooLargeToBeUndone_SaysSoFirstThroughAFollowerAndToAnyUser(
        string setting,
        string value,
        string advice
    )
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(
            new RaftStoreTestClusterOptions { UseAuthentication = true }
        );
        using RaftStoreClient root = cluster.CreateClient(options => options.Timeout = Eventually.Deadline);
        await cluster.AddUserAsync("ada", "a long password", ["u/"]);
        await root.Maintenance.ChangeSettingsAsync(new Dictionary<string, string> { [setting] = value });
        await root.Txn().Put("u/1", new byte[150_000]).Put("u/2", new byte[150_000]).CommitAsync();
        RaftStoreTestNode leader = await cluster.WaitForLeaderAsync();
        Uri follower = cluster.Nodes.First(node => node != leader).Endpoint;

        Shell.Ran dryRun = await DeleteAsync(isTerminal: false, "--dry-run");
        Assert.True(dryRun.Code == 0, dryRun.Error);
        Shell.Ran declined = await DeleteAsync(isTerminal: true);
        Assert.Equal((0, 1, 2), (dryRun.Code, declined.Code, await root.CountAsync(KeyRange.All)));
        Shell.Ran deleted = await DeleteAsync(isTerminal: true, "--yes");

        Assert.All([dryRun, declined, deleted], ran =>
            Assert.Matches($"(?s)too large to be undone.*{advice}", ran.Error)
        );
        Assert.DoesNotContain("kvctl undo", deleted.Error);
        Assert.Equal((0, 0), (deleted.Code, await root.CountAsync(KeyRange.All)));

        Task<Shell.Ran> DeleteAsync(bool isTerminal, params string[] more) =>
            Shell.RunAsync(
                ["del", "--prefix", "u/", "--user", "ada", "--timeout", "80s", "--endpoints", $"{follower}", .. more],
                "n\n"u8.ToArray(),
                isTerminal,
                variable => variable == "KVCTL_PASSWORD" ? "a long password" : null
            );
    }

    [Fact]
    public async Task Revert_Exact_LeavesLongerKeys()
    {
        await OkAsync("put cfg/Max 1");
        await _client.Txn().Put("cfg/Max", "2").Put("cfg/MaxItems", "2").CommitAsync();

        (await RunAsync("revert cfg/Max --to 2 --dry-run")).AssertReports(0, "add --exact");
        await OkAsync("revert cfg/Max --exact --to 2 --yes");

        Assert.Equal("cfg/Max\t1\ncfg/MaxItems\t2\n", await OkAsync("list"));
    }

    [Fact]
    public async Task KeyCommands_NameIsOnlyAPrefix_SuggestTheRightCommand()
    {
        await OkAsync("put tmp/a 1");

        (await RunAsync("get tmp/")).AssertReports(1, "kvctl list tmp/");
        (await RunAsync("get tmp/*")).AssertReports(1, "kvctl list tmp/");
        (await RunAsync("edit tmp/")).AssertReports(1, "kvctl list tmp/");
        (await RunAsync("del tmp")).AssertReports(1, "kvctl del --prefix tmp --dry-run");
        (await RunAsync("history tmp/")).AssertReports(1, "kvctl log tmp/");
        (await Shell.RunUntilAsync([_cluster.Nodes[0].Endpoint], "prefix", "watch", "tmp/")).AssertReports(
            0,
            "kvctl watch --prefix tmp/"
        );
        (await RunAsync("get other")).AssertExit(1, "", "kvctl: no such key: other\n");
        (await RunAsync("put tmp/a -")).AssertReports(
            0,
            "the input was empty, so the value is now empty; to undo this: kvctl undo 3"
        );
    }

    [Fact]
    public async Task HistoryLoss_IsAnnounced_AndConfirmedOnlyOnATerminal()
    {
        await OkAsync("put k 1");
        await OkAsync("put k 2");

        foreach (
            string line in new[]
            {
                "compact 3",
                "settings set historyPercent=0",
                "settings set historyAge=1s",
                "settings set quotaBytes=1MiB",
            }
        )
        {
            (await RunAsync(line, "n\n", isTerminal: true)).AssertReports(1, "[y/N]");
        }

        (await RunAsync("settings set historyPercent=50", "n\n", isTerminal: true)).AssertOk();
        Assert.Equal("1", await OkAsync("get k --at 2"));
        (await RunAsync("compact 3")).AssertReports(0, "cannot read or undo");
        (await RunAsync("undo 3 --yes")).AssertReports(2, "--from-backup");
    }

    [Theory]
    [InlineData("blue", "echo red >", "", 0, "red")]
    [InlineData("blue\n", "echo red >", "", 0, "red\n")]
    [InlineData("blue", "true", "", 0, "blue")]
    [InlineData("blue", "false", "", 2, "blue")]
    [InlineData("[1]", "echo [1,] >", "y\n", 0, "[1,]")]
    [InlineData("[1,]", "echo [2,] >", "", 0, "[2,]")]
    [InlineData("a\0", "echo red >", "", 2, "a\0")]
    public async Task Edit_SavesWhatTheEditorLeaves_AndKeepsTheLease(
        string before,
        string editor,
        string answer,
        int code,
        string after
    )
    {
        Requires.Unix("its editors are for sh");
        await _client.PutAsync("k", before, new PutOptions { Ttl = TimeSpan.FromHours(1) });
        long lease = (await _client.GetAsync("k"))!.Lease;

        Shell.Ran ran = await RunAsync("edit k", answer, editor: editor);

        StoreEntry stored = (await _client.GetAsync("k"))!;
        Assert.Equal((code, after, lease), (ran.Code, stored.Value.ToString(), stored.Lease));
        Assert.DoesNotContain("kept in", ran.Error);
    }

    [Theory]
    [InlineData("[1,,]", "n\n", 1, "invalid at line 1, column 4")]
    [InlineData("[1,,]", "", 2, "Add --yes")]
    [InlineData("[2]", "", 3, "changed while you edited it")]
    public async Task Edit_NotSaved_KeepsTheText(string text, string answer, int code, string said)
    {
        Requires.Unix("its editor is for sh");
        string gate = Path.GetTempFileName();
        await OkAsync("put k [1]");

        // The editor stays open until the file is deleted.
        Task<Shell.Ran> editing = RunAsync(
            "edit k",
            answer,
            editor: $"echo open >{gate}; while [ -e {gate} ]; do sleep 0.02; done; printf '{text}' >"
        );
        await Eventually.HoldsAsync("the editor is open", () => new FileInfo(gate).Length > 0);
        await OkAsync("put k theirs");
        File.Delete(gate);
        Shell.Ran ran = await editing;

        ran.AssertReports(code, said);
        string draft = Regex.Match(ran.Error, "kept in (.*)").Groups[1].Value;
        Assert.Equal((text, "theirs"), (await File.ReadAllTextAsync(draft), await OkAsync("get k")));
        Directory.Delete(Path.GetDirectoryName(draft)!, recursive: true);
    }

    // After SIGTERM, this editor stays open until the test has deleted its file.
    [Theory]
    [Trait("Category", "Processes")]
    [InlineData("kill -INT $PPID; sleep 3; echo new >", 0, "new")]
    [InlineData("exec >/dev/null 2>&1; kill -TERM $PPID; while [ -e \"$1\" ]; do sleep 0.1; done; :", 4, "old")]
    public async Task Edit_SignalWhileTheEditorIsOpen_IgnoresCtrlCAndEndsAtOnceOnSigterm(
        string editor,
        int code,
        string value
    )
    {
        using TempDirectory drafts = new();
        await OkAsync("put k old");
        string[] environment = [$"TMPDIR={drafts.PathOf("")}", "VISUAL=", $"EDITOR={editor}"];
        string[] edit =
        [
            .. ServerProgram.KvctlCommand,
            "edit",
            "k",
            "--timeout",
            "80s",
            "--endpoints",
            $"{_cluster.Nodes[0].Endpoint}",
        ];

        using ServerProcess kvctl = ServerProcess.StartProgram(["env", .. environment, .. edit]);

        Assert.Equal(code, await kvctl.ExitCodeAsync());
        Assert.Equal(value, await OkAsync("get k"));
        Assert.Equal(
            code != 0,
            Directory.GetFiles(drafts.PathOf(""), "value.txt", SearchOption.AllDirectories).Length > 0
        );
    }

    [Fact]
    public async Task Locks_HolderAndWaiter_AreNamed()
    {
        await using ILockHandle held = (
            await _client.Locks.TryAcquireAsync(
                "job",
                TimeSpan.Zero,
                new() { Owner = "ada", Ttl = TimeSpan.FromHours(1) }
            )
        )!;
        Task<ILockHandle?> waiting = _client.Locks.TryAcquireAsync(
            "job",
            Eventually.Deadline,
            new() { Owner = "bob", Ttl = TimeSpan.FromHours(1) }
        );
        await Eventually.HoldsAsync("bob waits", async () => await _client.CountAsync(KeyRange.All) == 2);

        Assert.Matches($@"job +holder +ada .* {held.Lease} .*\n +job +waiter +bob ", await OkAsync("locks"));
        Assert.Equal("", await OkAsync("locks other"));
        Assert.EndsWith("(lock job)\n", await OkAsync($"lease get {held.Lease}"));
        Assert.Matches($"ada .* holds 'job', with lease {held.Lease}", (await RunAsync("lock job --wait 0s")).Error);
        await held.DisposeAsync();
        await (await waiting)!.DisposeAsync();
    }

    [Theory]
    [InlineData("app/semaphores/pool/0123456789abcdef", "holder or waiter")]
    [InlineData("rwlocks/index/w/0123456789abcdef", "holder or waiter")]
    [InlineData("semaphores/pool/job", "holder")]
    public async Task Locks_PlaceInTheQueueOfASemaphore_IsNotCalledAHolder(string name, string state)
    {
        await using ILockHandle held = await _client.Locks.AcquireAsync(
            name,
            new LockOptions { Owner = "ada", Ttl = TimeSpan.FromHours(1) }
        );

        Assert.Matches($"{name} +{state} +ada ", await OkAsync("locks"));
    }

    [Fact]
    public async Task Locks_VeryLongName_IsListedWithItsBeginning()
    {
        long lease = (await _client.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
        await _client.PutAsync($"{new string('n', 2000)}/{lease:x}", "ada", new PutOptions { Lease = lease });

        Assert.Matches(" n{1024}… +holder +ada ", await OkAsync("locks"));
    }

    [Fact]
    public async Task Election_NameOfAKeyWithATtl_IsRefused()
    {
        await OkAsync("put billing data --ttl 1h");

        (await RunAsync("elect billing me")).AssertReports(3, "holds other data");

        Assert.Equal("billing\tdata\n", await OkAsync("list"));
    }

    [Fact]
    public async Task Election_CandidateMayNotReadTheKey_IsRefused()
    {
        await OkAsync("put billing data");
        await _client.Auth.PutRoleAsync(
            new() { Name = "writer", Permissions = [new(Prefix: "billing") { Access = "write" }] }
        );
        await _client.Auth.PutUserAsync("root", "secret", ["root"]);
        await _client.Auth.PutUserAsync("ada", "secret", ["writer"]);
        await _client.Auth.SwitchAsync(isOn: true);
        await using RaftStoreClient ada = new($"{_cluster.ConnectionString};User=ada;Password=secret;Timeout=2m");
        await using RaftStoreClient root = new($"{_cluster.ConnectionString};User=root;Password=secret;Timeout=2m");

        RaftStoreException refusal = await Assert.ThrowsAsync<RaftStoreException>(() =>
            ada.Elections.CampaignAsync("billing", "me")
        );

        Assert.Equal(RaftStoreErrorCode.Forbidden, refusal.Code);
        Assert.Equal("data", (await root.GetAsync("billing"))!.Value);
    }

    [Fact]
    public async Task Election_NameOfAPermanentKey_IsRefused()
    {
        await OkAsync("put billing data");

        (await RunAsync("elect billing me")).AssertReports(3, "holds other data");

        Assert.Null(await _client.Elections.GetLeaderAsync("billing"));
        Assert.Equal("billing\tdata\n", await OkAsync("list"));
    }

    private async Task<string> OkAsync(string line)
    {
        Shell.Ran ran = await RunAsync(line);
        ran.AssertOk();
        return ran.Text;
    }

    private Task<Shell.Ran> RunAsync(string line, string input = "", bool isTerminal = false, string? editor = null) =>
        Shell.RunAsync(
            [.. line.Split(' '), "--timeout", "80s", "--endpoints", $"{_cluster.Nodes[0].Endpoint}"],
            Encoding.UTF8.GetBytes(input),
            isTerminal,
            variable => variable == "EDITOR" ? editor : null
        );
}
