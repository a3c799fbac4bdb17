using System.Text.Json.Nodes;

namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// <c>kvctl issuer</c>, <c>kvctl auth export</c> and <c>kvctl auth apply</c>, with TLS and through a follower.
/// </summary>
public sealed class AccessFileTests : IAsyncLifetime
{
    private const string Root = """{"name":"root","roles":["root"]}""";
    private const string Shop = """{"name":"shop","permissions":[{"prefix":"shop/","access":"readwrite"}]}""";

    private readonly FakeIssuer _issuer = new FakeIssuer().Listen();
    private readonly TempDirectory _directory = new();
    private LoopbackCluster _cluster = null!;
    private TestNode _follower = null!;

    public async ValueTask InitializeAsync()
    {
        _cluster = await LoopbackCluster.StartSecuredAsync(Launchers.Any, 3);
        _follower = await _cluster.FollowerAsync();
    }

    public ValueTask DisposeAsync()
    {
        _cluster.Dispose();
        _issuer.Dispose();
        _directory.Dispose();
        return ValueTask.CompletedTask;
    }

    [Fact]
    public Task UserDelete_NameThatNoUrlCanHold_IsRefusedWithTheWayOut() =>
        ExpectAsync(2, "delete it with etcdctl", "user", "delete", "..");

    [Fact]
    public async Task IssuerMap_EarlierRuleMatchesAllItsTokens_Warns()
    {
        await ExpectAsync(
            0,
            "changes made",
            "auth",
            "apply",
            Write("""{"users":[{"name":"web","roles":[]},{"name":"admin","roles":[]}]}""")
        );
        await ExpectAsync(0, "ci saved", "issuer", "add", "ci", "--issuer", _issuer.Url, "--audience", "raftstore");
        await MapAsync("web", "/sub=web*", "/ref=main");

        Assert.DoesNotContain("never applies", await MapAsync("admin", "/sub=web-admin"));
        Assert.DoesNotContain("never applies", await MapAsync("admin", "/sub=w*", "/ref=main"));
        Assert.Contains(
            "Rule 4 of the issuer ci never applies, because rule 1 ",
            await MapAsync("admin", "/sub=web-1*", "/ref=main", "/job=a")
        );

        Task<string> MapAsync(string user, params string[] claims) =>
            ExpectAsync(0, "ci saved", ["issuer", "map", "ci", "--user", user, "--claim", .. claims]);
    }

    [Fact]
    public async Task Issuer_AddedAndMapped_LogsInUntilItsRuleIsRemoved()
    {
        await ExpectAsync(
            0,
            "changes made",
            "auth",
            "apply",
            Write($$"""{"roles":[{{Shop}}],"users":[{"name":"web","roles":["shop"]}]}""")
        );
        await ExpectAsync(0, "ci saved", "issuer", "add", "ci", "--issuer", _issuer.Url, "--audience", "raftstore");
        await ExpectAsync(1, "does not exist", "issuer", "map", "ci", "--claim", "/sub=web*", "--user", "nobody");
        await ExpectAsync(
            0,
            "ci saved",
            "issuer",
            "map",
            "ci",
            "--claim",
            "/sub=web*",
            "/aud=raftstore",
            "--user",
            "web"
        );
        await ExpectAsync(0, "rule 1    /aud=raftstore and /sub=web* -> user web", "issuer", "list");
        string token = _issuer.Sign("web-1", DateTimeOffset.UtcNow.AddHours(1));
        string[] put = ["put", "shop/k", "v", "--token-file", Write(token), .. Connection];

        Assert.Equal(0, (await InProcessKvctl.RunAsync(put)).Code);
        await ExpectAsync(0, "web", "history", "shop/k");

        await ExpectAsync(0, "ci saved", "issuer", "unmap", "ci", "1");
        Assert.Contains("no rule of the issuer ci matches", (await InProcessKvctl.RunAsync(put)).Output);
        await _follower.Server.PrintsAsync("at the check 'rule'");
        Assert.DoesNotContain(token.Split('.')[2], _follower.Output);
    }

    [Fact]
    public async Task File_Applied_IsOneChangeThatExportsTheSame()
    {
        string file = Write(
            $$"""
            {"roles":[{{Shop}}],"users":[{{Root}},{"name":"web","roles":["shop"]}],
             "issuers":[{"name":"ci","issuer":"https://ci.example","audiences":["raftstore"],"jwks":{{_issuer.KeySet}},
                         "rules":[{"claims":{"/sub":"web"},"user":"web"}]}]}
            """
        );
        await ExpectAsync(0, "", "user", "add", "old", "--no-password");
        string before = await ExpectAsync(0, "old", "auth", "export");
        long revision = await RevisionAsync();

        await ExpectAsync(0, "4 changes would be made", "auth", "apply", file, "--prune", "--dry-run");
        Assert.Equal(before, await ExpectAsync(0, "", "auth", "export"));
        await ExpectAsync(0, "delete user old", "auth", "apply", file, "--prune");

        Assert.Equal(revision + 1, await RevisionAsync());
        string exported = await ExpectAsync(0, "", "auth", "export");
        Assert.Equal(
            ["root", "web"],
            JsonNode.Parse(exported)!["users"]!.AsArray().Select(user => (string?)user!["name"])
        );
        await ExpectAsync(0, "nothing to change", "auth", "apply", Write(exported), "--prune");
        await _follower.Http.ExpectOkAsync(
            HttpMethod.Post,
            "/v1/auth/login",
            """{"user":"root","password":"secret"}"""
        );
    }

    [Fact]
    public async Task User_WhosePasswordIsNotSetYet_IsListedWithoutOneButExportedAsApplied()
    {
        string file = Write("""{"users":[{"name":"ada","roles":[],"hasPassword":true}]}""");
        await ExpectAsync(0, "has no password yet", "auth", "apply", file, "--dry-run");
        await ExpectAsync(0, "has no password yet", "auth", "apply", file);

        Assert.Matches(@"ada[ -]+no", await ExpectAsync(0, "", "user", "list"));
        Assert.True((bool)JsonNode.Parse(await ExpectAsync(0, "", "auth", "export"))!["users"]![0]!["hasPassword"]!);
    }

    [Fact]
    public async Task Changes_ThatWouldLeaveUnintendedAccess_AreRefusedOrLocked()
    {
        await ExpectAsync(0, "", "user", "add", "ci", "--no-password");

        await ExpectAsync(
            0,
            "ci has no password yet",
            "auth",
            "apply",
            Write(
                $$"""
                {"roles":[{{Shop}}],"users":[{"name":"ci","roles":[],"hasPassword":true}],
                 "issuers":[{"name":"co","issuer":"{{_issuer.Url}}","audiences":["raftstore"],"clientId":"ui","rules":[{"claims":{"/sub":"a"},"roles":["shop"]}]}]}
                """
            )
        );

        await ExpectAsync(3, "kvctl issuer unmap", "role", "delete", "shop");
        await ExpectAsync(2, "not only dots", "token", "create", "..", "--role", "root");
    }

    [Fact]
    public async Task File_Wrong_ChangesNothing()
    {
        long revision = await RevisionAsync();

        await ExpectAsync(3, "", "auth", "apply", Write($$"""{"roles":[{{Shop}}]}"""), "--prune");
        await ExpectAsync(3, "", "auth", "apply", Write("""{"users":[{"name":"root","roles":[]}]}"""), "--dry-run");
        await ExpectAsync(
            3,
            "",
            "auth",
            "apply",
            Write("""{"users":[{"name":"Root","roles":["root"],"hasPassword":true}]}"""),
            "--prune"
        );
        await ExpectAsync(
            1,
            "typo",
            "auth",
            "apply",
            Write($$"""{"roles":[{{Shop}}],"users":[{"name":"web","roles":["typo"]}]}""")
        );
        await ExpectAsync(2, "a field is unknown", "auth", "apply", Write("""{"rolls":[]}"""));
        await ExpectAsync(
            2,
            "audience",
            "auth",
            "apply",
            Write("""{"issuers":[{"name":"ci","issuer":"https://ci.example"}]}""")
        );
        await ExpectAsync(
            2,
            "https://",
            "issuer",
            "add",
            "ci",
            "--issuer",
            "http://ci.example",
            "--audience",
            "raftstore"
        );

        Assert.Equal(revision, await RevisionAsync());
    }

    [Fact]
    public async Task Enable_WithATokenThatWouldBeRefused_ChangesNothing()
    {
        await ExpectAsync(0, "off", "auth", "disable");

        await ExpectAsync(
            7,
            "is not known",
            "auth",
            "enable",
            "--token-file",
            Write(_issuer.Sign("web", DateTimeOffset.UtcNow.AddHours(1)))
        );

        await ExpectAsync(0, "off", "auth", "status");
    }

    private string[] Connection => ["--endpoints", _follower.ClientAddress, "--cacert", _cluster.Certificates!.CaFile];

    private async Task<long> RevisionAsync() =>
        (await _follower.Http.JsonAsync("/v1/auth/issuers"))!.Value.Number("revision");

    private string Write(string text)
    {
        string path = _directory.PathOf(Path.GetRandomFileName());
        File.WriteAllText(path, text);
        return path;
    }

    private async Task<string> ExpectAsync(int code, string phrase, params string[] arguments)
    {
        (int Code, string Output) result = await InProcessKvctl.RunAsync([
            .. arguments,
            .. Connection,
            "--cert",
            $"{_cluster.RootFiles}.crt",
            "--key",
            $"{_cluster.RootFiles}.key",
        ]);
        Assert.True(
            result.Code == code && result.Output.Contains(phrase),
            $"kvctl {string.Join(' ', arguments)} exited with {result.Code}: {result.Output}"
        );
        return result.Output;
    }
}
