using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests;

/// <summary>An invalid command line exits with 2, prints one clear line, and sends no request.</summary>
public sealed class UsageTests
{
    private static string? Nowhere(string name) => name == "KVCTL_ENDPOINTS" ? "http://127.0.0.1:1" : null;

    [Theory]
    [InlineData("get", "KEY is missing")]
    [InlineData("get a b", "unexpected argument 'b'")]
    [InlineData("get a z", "unexpected argument 'z'; to read a range, use kvctl list --start a --end z")]
    [InlineData("put a b c", "unexpected argument 'c'; a value with spaces needs quotes")]
    [InlineData("del a b", "unexpected argument 'b'\n")]
    [InlineData("get a -w json", "unknown option '-w'; did you mean -o?")]
    [InlineData("get -w json a", "unknown option '-w'; did you mean -o?")]
    [InlineData("get a --write-out=json", "unknown option '--write-out'; did you mean -o?")]
    [InlineData("get --from-key a", "to read a range, use kvctl list --start a --end z")]
    [InlineData("get a --keys-only", "use kvctl list --keys-only")]
    [InlineData("list --frob", "unknown option '--frob'\n")]
    [InlineData("get --revision", "--revision needs a value")]
    [InlineData("get k --revision abc", "--revision 'abc' is not a revision (42), an age")]
    [InlineData("get k --revision 1 --revision 2", "--revision is given twice")]
    [InlineData("get k --prefix", "kvctl list PREFIX")]
    [InlineData("lst", "did you mean list?")]
    [InlineData("move-leader n2", "did you mean transfer?")]
    [InlineData("member", "a command is missing: list, add")]
    [InlineData("member ad", "did you mean add?")]
    [InlineData("endpoint status", "unknown command 'endpoint'; did you mean status?")]
    [InlineData("snapshot status x", "did you mean inspect?")]
    [InlineData("member repair n3", "did you mean replace?")]
    [InlineData("mirror", "see docs/recover-from-a-disaster.md")]
    [InlineData("version", "did you mean --version?")]
    [InlineData("settings quotaBytes=1GiB", "use kvctl settings set quotaBytes=1GiB")]
    [InlineData("member add n4", "--peer is missing")]
    [InlineData("member add n4 --peer", "--peer needs a value")]
    [InlineData("member update n1", "give --peer, --client or both")]
    [InlineData("chaos partition 1", "give at least 2 GROUPs")]
    [InlineData("bench put --pids 2147483647", "there is no process 2147483647")]
    [InlineData("snapshot save /tmp", "'/tmp' is a directory")]
    [InlineData("snapshot save /nowhere/at/all", "there is no directory ")]
    [InlineData("snapshot inspect /tmp", "'/tmp' cannot be read: it is a directory")]
    [InlineData("snapshot inspect /nowhere", "'/nowhere' cannot be read: it does not exist")]
    [InlineData("put k --file /tmp", "cannot be read: it is a directory")]
    [InlineData("list a --start b", "give either a prefix, or --start and --end")]
    [InlineData("put k v --file f", "either a VALUE or --file")]
    [InlineData("put k --file /nowhere/at/all", "cannot be read")]
    [InlineData("settings set quotaBytes=1GB", "write 1GiB")]
    [InlineData("get k --cluster-id 7", "--cluster-id '7' is not a cluster's id")]
    [InlineData("get k --context nowhere", "there is no context 'nowhere'")]
    [InlineData("get --meat k", "unknown option '--meat'; did you mean --meta?\n")]
    [InlineData("put k v --prve", "did you mean --prev?")]
    [InlineData("put k", "- reads it from standard input, --file FILE from a file")]
    [InlineData("put k v --if-absent --if-revision 3", "not both")]
    [InlineData("put k v --if-revision=-3", "negative")]
    [InlineData("put k v --if-revision three")]
    [InlineData("user grant-role ada app", "did you mean roles?")]
    [InlineData("put k v --tll 30s", "did you mean --ttl?")]
    [InlineData("put k --frobnicate", "if it is a value, put a lone -- before it")]
    [InlineData("help foo", "unknown command 'foo'")]
    [InlineData("member foo --help", "unknown command 'foo'")]
    [InlineData("chaos kill 1", "use kvctl cluster kill NODE")]
    [InlineData("list --start b --end a", "--start must come before --end")]
    [InlineData("get k --revision=-1", "--revision")]
    [InlineData("list --revision=-1", "--revision")]
    [InlineData("history")]
    [InlineData("history k --limit 0", "--limit")]
    [InlineData("compact")]
    [InlineData("compact --", "kvctl")]
    [InlineData("compact five", "REV 'five' is not a revision")]
    [InlineData("get k --at 9999-01-01T00:00:00Z", "--at '9999-01-01T00:00:00Z' is in the future")]
    [InlineData("list --at 2026-03-01T12:00:00", "a time with its zone")]
    [InlineData("log p --since 9 --until 3", "--since must come before --until")]
    [InlineData("log p --changes 1001", "--changes")]
    [InlineData("diff p", "--from is missing")]
    [InlineData("revert p", "--to is missing")]
    [InlineData("revert p --to --yes", "the option before --yes needs a value")]
    [InlineData("revert --to 5", "PREFIX is missing")]
    [InlineData("undo", "REVISION is missing; kvctl log shows")]
    [InlineData("ttl k", "kvctl lease get ID")]
    [InlineData("incr k --by x", "--by 'x' is not a whole number")]
    [InlineData("del c/ --prefix --dry-run", "use kvctl del --prefix c/ --dry-run")]
    [InlineData("lock list", "use kvctl locks")]
    [InlineData("lock ls jobs/", "use kvctl locks")]
    [InlineData("get -recurse config/", "use kvctl list config/")]
    [InlineData("del config/ -r", "use kvctl del --prefix config/")]
    [InlineData("compact -5")]
    [InlineData("get k --min-revision=-1", "--min-revision")]
    [InlineData("get k --max-staleness 2s", "--consistency stale")]
    [InlineData("get k --max-staleness 2 --consistency stale", "--max-staleness '2'")]
    [InlineData("del", "either a KEY or --prefix")]
    [InlineData("del k --prefix p", "either a KEY or --prefix")]
    [InlineData("list --limit 0", "--limit")]
    [InlineData("nonsense", "nonsense")]
    [InlineData("del a --prefix", "use kvctl del --prefix a")]
    [InlineData("watch a --prefix", "use kvctl watch --prefix a")]
    [InlineData("watch a --rev=1", "did you mean --from-revision?")]
    [InlineData("watch a b", "to watch several keys, use --prefix")]
    [InlineData("list a b", "to list a range, use --start a --end z")]
    [InlineData("txn -i", "unknown option '-i'")]
    [InlineData("ls -l", "unknown option '-l'")]
    [InlineData("alarm list", "did you mean status?\nTry: kvctl --help")]
    [InlineData("defrag", "no defrag is needed")]
    [InlineData("lease timetolive 5", "did you mean get?")]
    [InlineData("lease list x", "unexpected argument 'x'\n")]
    [InlineData("lease grant 60", "TTL '60' needs a unit, such as 60s or 60ms")]
    [InlineData("snapshot restore b.snap --data-dir x", "did you mean --data?")]
    [InlineData("member add n4 --peer-urls=http://x:1", "did you mean --peer?")]
    [InlineData("settings quotaBytes", "kvctl settings shows them all")]
    [InlineData("get k -o xml", "--output 'xml'")]
    [InlineData("get k --consistency eventual", "--consistency 'eventual'")]
    [InlineData("get k --timeout 10", "--timeout '10'")]
    [InlineData("get k --timeout 0s", "--timeout '0s'")]
    [InlineData("get k --timeout 25h", "--timeout '25h'")]
    [InlineData("get k --endpoints http://h:1/path", "http://h:1/path")]
    [InlineData("get k --endpoints ,", "--endpoints")]
    public async Task CommandLine_Invalid_ExitsWith2AndSaysWhy(string line, string? named = null)
    {
        Shell.Ran ran = await Shell.RunAsync(line.Split(' '), [], isTerminal: false, Nowhere);

        ran.AssertExit(2, "");
        Assert.StartsWith("kvctl: ", ran.Error);
        Assert.Contains(named ?? "kvctl", ran.Error);
    }

    [Fact]
    public async Task Message_OnATerminal_IsBrokenBetweenWords()
    {
        string[] args = ["get", "k", "--cluster-id", "7"];

        Shell.Ran terminal = await Shell.RunAsync(args, [], isTerminal: true, Nowhere);
        Shell.Ran file = await Shell.RunAsync(args, [], isTerminal: false, Nowhere);

        string[] lines = terminal.Error.TrimEnd().Split('\n');
        Assert.Equal(2, lines.Length);
        Assert.All(lines, line => Assert.InRange(line.Length, 1, 80));
        Assert.Equal(file.Error.TrimEnd(), string.Join(' ', lines));
    }

    [Fact]
    public async Task CommandLine_EmptyPrefix_DoesNotDeleteEverything()
    {
        Shell.Ran ran = await Shell.RunAsync(["del", "--prefix", ""], [], isTerminal: false, Nowhere);

        ran.AssertReports(2, "would delete everything");
    }

    [Theory]
    [InlineData("get")]
    [InlineData("put")]
    [InlineData("del")]
    public async Task CommandLine_EmptyKey_ExitsWith2(string verb)
    {
        string[] args = verb == "put" ? ["put", "", "v"] : [verb, ""];

        Shell.Ran ran = await Shell.RunAsync(args, [], isTerminal: false, Nowhere);

        Assert.Equal((2, "kvctl: the key is empty; it needs at least one byte"), (ran.Code, ran.Error.TrimEnd()));
    }

    [Fact]
    public async Task CommandLine_Empty_ExitsWith2()
    {
        Shell.Ran ran = await Shell.RunAsync([]);

        Assert.Equal(2, ran.Code);
        Assert.Equal("kvctl: a command is missing, such as get or put\nTry: kvctl --help\n", ran.Error);
    }

    [Theory]
    [InlineData("--help")]
    [InlineData("help")]
    [InlineData("help put")]
    [InlineData("put --help")]
    [InlineData("bench --help")]
    public async Task CommandLine_Help_ExitsWith0(string line)
    {
        Shell.Ran ran = await Shell.RunAsync(line.Split(' '));

        Assert.Equal((0, ""), (ran.Code, ran.Error));
        Assert.Contains("--endpoints", ran.Text);
    }

    [Theory]
    [InlineData("--cluster-id", null, "000000000000000a")]
    [InlineData(null, "000000000000000B", "000000000000000b")]
    [InlineData("--cluster-id", "000000000000000b", "000000000000000a")]
    [InlineData(null, null, null)]
    public async Task ClusterId_OptionOrEnvironment_IsInTheRequest(
        string? option,
        string? environment,
        string? expected
    )
    {
        using var server = new ScriptedServer(Reply.Value("v", 5));

        await Shell.RunAsync(
            [
                "get",
                "k",
                "--endpoints",
                server.Endpoint.ToString(),
                .. option is null ? (string[])[] : [option, "000000000000000a"],
            ],
            [],
            isTerminal: false,
            name => name == "KVCTL_CLUSTER_ID" ? environment : null
        );

        Assert.Equal(expected, server.Requests[0].Headers.GetValueOrDefault("RaftStore-Cluster"));
    }

    [Theory]
    [InlineData("1m", null, false)]
    [InlineData("soon", "--timeout=1m", false)]
    [InlineData("soon", null, true)]
    public async Task Timeout_FromTheEnvironment_IsReadUnlessTheOptionIsGiven(
        string environment,
        string? option,
        bool isRefused
    )
    {
        using var server = new ScriptedServer(Reply.Value("v", 5));

        Shell.Ran ran = await Shell.RunAsync(
            ["get", "k", "--endpoints", server.Endpoint.ToString(), .. option is null ? (string[])[] : [option]],
            [],
            isTerminal: false,
            name => name == "KVCTL_TIMEOUT" ? environment : null
        );

        Assert.Equal((isRefused, isRefused), (ran.Code != 0, ran.Error.Contains("KVCTL_TIMEOUT")));
    }

    [Fact]
    public async Task Endpoints_FromTheEnvironment_NeedNoScheme()
    {
        using var server = new ScriptedServer(Reply.Value("v", 5));

        Shell.Ran ran = await Shell.RunAsync(["get", "k"], [], isTerminal: false, name =>
            name == "KVCTL_ENDPOINTS" ? $" {server.Endpoint.Authority} , " : null
        );

        ran.AssertExit(0, "v");
    }

    [Fact]
    public async Task Endpoints_OptionAndEnvironment_TheOptionWins()
    {
        using var server = new ScriptedServer(Reply.Value("v", 5));

        Shell.Ran ran = await Shell.RunAsync(
            ["--endpoints", server.Endpoint.ToString(), "get", "k"],
            [],
            isTerminal: false,
            Nowhere
        );

        Assert.Equal(0, ran.Code);
    }
}
