using System.Text;
using System.Text.Json;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Keys;

/// <summary><c>get</c>, <c>put</c> and <c>del</c> as a user's script sees them.</summary>
public sealed class DataCommandTests
{
    private const string Written = """{"revision":7,"version":3}""";
    private const string Created = """{"revision":7,"version":1}""";

    [Fact]
    public async Task Incr_NegativeAmountAndTtl_SendsThemAndPrintsTheSum()
    {
        using var server = new ScriptedServer(Reply.Json(200, """{"revision":7,"value":-2}"""));

        Shell.Ran ran = await Shell.RunAsync(server, "incr", "k", "--by", "-5", "--ttl", "1m");

        ran.AssertExit(0, "-2\n", "");
        Assert.Matches("""^{"amount":-5,"ttl":"(1m|60s|60000ms)"}$""", server.Requests[^1].BodyText);
    }

    [Fact]
    public async Task Get_NotOnATerminal_PrintsTheBytesAndNothingElse()
    {
        using var server = new ScriptedServer(Reply.Value("a\u001bb\n", 5));

        Shell.Ran ran = await Shell.RunAsync(server, "get", "k");

        ran.AssertExit(0, "a\u001bb\n", "");
    }

    [Fact]
    public async Task Get_OnATerminal_EscapesAndEndsTheLine()
    {
        using var server = new ScriptedServer(Reply.Value("red \u001b[31m\tx\ny\u007f\u202e", 5));

        Shell.Ran ran = await Shell.RunAsync(
            ["get", "k", "--endpoints", server.Endpoint.ToString()],
            [],
            isTerminal: true,
            _ => null
        );

        Assert.Equal("red \\u{1b}[31m\tx\ny\\u{7f}\\u{202e}\n", ran.Text);
    }

    [Fact]
    public async Task Get_Json_IsTheItem()
    {
        using var server = new ScriptedServer(
            Reply.Value("grüße", 5, "RaftStore-Node: n2", "RaftStore-Staleness-Ms: 40")
        );

        Shell.Ran ran = await Shell.RunAsync(
            server,
            "get",
            "k/ü",
            "-o",
            "json",
            "--consistency",
            "stale",
            "--min-revision",
            "7",
            "--max-staleness",
            "2s"
        );

        Assert.Equal(
            "/v1/kv/k/%C3%BC?consistency=stale&min_revision=7&max_staleness=2000ms",
            server.Requests[0].Target
        );
        Assert.Equal(
            """{"key":"k/ü","value":"grüße","encoding":"utf8","createRevision":1,"modRevision":5,"version":2,"revision":9,"node":"n2","stalenessMs":40,"""
                + "\"author\":\"unknown\",\"authorKind\":\"unknown\"}\n",
            ran.Text
        );
    }

    [Fact]
    public async Task Get_Meta_PrintsRevisionsInsteadOfTheValue()
    {
        using var server = new ScriptedServer(Reply.Value("secret", 5));

        Shell.Ran ran = await Shell.RunAsync(server, "get", "k", "--meta");

        Assert.Contains("mod revision     5\n", ran.Text);
        Assert.Contains("size             6 bytes\n", ran.Text);
        Assert.DoesNotContain("secret", ran.Text);
    }

    [Fact]
    public async Task Get_MissingKey_ExitsWith1AndNamesIt()
    {
        using var server = new ScriptedServer(Reply.NotFound());

        Shell.Ran ran = await Shell.RunAsync(server, "get", "no\u0007where");

        Assert.Equal((1, "", "kvctl: no such key: no\\u{7}where"), (ran.Code, ran.Text, ran.Error.TrimEnd()));
    }

    [Fact]
    public async Task Put_Argument_IsWritten()
    {
        using var server = new ScriptedServer(Reply.Json(200, Created));

        Shell.Ran ran = await Shell.RunAsync(server, "put", "greeting", "hello");

        ran.AssertExit(0, "revision 7, version 1\n", "");
        Assert.Equal(
            ("PUT", "/v1/kv/greeting", "hello"),
            (server.Requests[0].Method, server.Requests[0].Target, server.Requests[0].BodyText)
        );
    }

    [Theory]
    [InlineData("@file")]
    [InlineData("-5")]
    [InlineData("")]
    [InlineData("a b")]
    [InlineData("[suggest]")]
    [InlineData("/h")]
    [InlineData("/?")]
    [InlineData("\"quoted\"")]
    [InlineData("x=y:z")]
    public async Task Put_SpecialCharacters_AreWrittenUnchanged(string value)
    {
        using var server = new ScriptedServer(Reply.Json(200, Written));

        Shell.Ran ran = await Shell.RunAsync(server, "put", "k", value);

        Assert.Equal((0, value), (ran.Code, Assert.Single(server.Requests, IsPut).BodyText));
    }

    [Fact]
    public async Task Put_AfterDoubleDash_AcceptsAnyText()
    {
        using var server = new ScriptedServer(Reply.Json(200, Written));

        Shell.Ran ran = await Shell.RunAsync(["put", "--", "--key", "--help"], [], false, name =>
            name == "KVCTL_ENDPOINTS" ? server.Endpoint.ToString() : null
        );

        Assert.Equal((0, "/v1/kv/--key", "--help"), (ran.Code, server.Requests[0].Target, server.Requests[0].BodyText));
    }

    [Fact]
    public async Task Put_Dash_ReadsStandardInput()
    {
        byte[] bytes = new byte[200_000];
        new Random(3).NextBytes(bytes);
        using var server = new ScriptedServer(Reply.Json(200, Written));

        Shell.Ran ran = await Shell.RunAsync(
            ["put", "k", "-", "--endpoints", server.Endpoint.ToString()],
            bytes,
            false,
            _ => null
        );

        Assert.Equal(0, ran.Code);
        Assert.Equal(bytes, server.Requests[0].Body);
    }

    [Fact]
    public async Task Put_InputAbove16MiB_IsRefusedBeforeSending()
    {
        using var server = new ScriptedServer(Reply.Json(200, Written));

        Shell.Ran ran = await Shell.RunAsync(
            ["put", "k", "-", "--endpoints", server.Endpoint.ToString()],
            new byte[(16 * 1024 * 1024) + 1],
            false,
            _ => null
        );

        Assert.Equal(2, ran.Code);
        Assert.Empty(server.Requests);
    }

    [Fact]
    public async Task Put_Prev_PrintsWhatWasReplaced()
    {
        using var server = new ScriptedServer(
            (_, before) =>
                Reply.Json(
                    200,
                    before == 0
                        ? """{"revision":7,"version":3,"prev":{"key":"aw==","value":"b2xk","createRevision":1,"modRevision":5,"version":2}}"""
                        : """{"revision":7,"version":1,"prev":null}"""
                )
        );

        Shell.Ran replaced = await Shell.RunAsync(server, "put", "k", "v", "--prev");
        Shell.Ran created = await Shell.RunAsync(server, "put", "k", "v", "--prev", "-o", "json");

        Assert.Equal("revision 7, version 3\nprevious old\n", replaced.Text);
        Assert.Equal("""{"applied":true,"revision":7,"version":1,"prev":null}""" + "\n", created.Text);
        Assert.All(server.Requests.Where(IsPut), request => Assert.Equal("/v1/kv/k?prev=true", request.Target));
    }

    [Theory]
    [InlineData("--if-absent", "If-None-Match", "*")]
    [InlineData("--if-revision=12", "If-Match", "\"12\"")]
    public async Task Put_ConditionFails_ExitsWith3(string option, string header, string value)
    {
        using var server = new ScriptedServer(Reply.Problem(412, "condition-failed", "not-applied", "ETag: \"20\""));

        Shell.Ran ran = await Shell.RunAsync(server, "put", "k", "v", option);

        ran.AssertExit(3, "");
        Assert.Equal(
            "kvctl: not applied: the condition does not hold (the key is at revision 20)",
            ran.Error.TrimEnd()
        );
        Assert.Equal(value, server.Requests[0].Headers[header]);
    }

    [Fact]
    public async Task Del_OneKey_SaysHowMany()
    {
        using var server = new ScriptedServer(
            (_, before) =>
                Reply.Json(200, before == 0 ? """{"revision":8,"deleted":1}""" : """{"revision":8,"deleted":0}""")
        );

        Shell.Ran there = await Shell.RunAsync(server, "del", "k");
        Shell.Ran gone = await Shell.RunAsync(server, "del", "k");

        there.AssertExit(0, "deleted 1, revision 8\n");
        Assert.Equal((1, "", "kvctl: there was nothing to delete"), (gone.Code, gone.Text, gone.Error.TrimEnd()));
    }

    // Defect: in a busy store, the preview's revision was compacted, and the prefix could not be deleted at all.
    [Theory]
    [InlineData(403, "forbidden")]
    [InlineData(404, "not-found")]
    [InlineData(410, "compacted")]
    public async Task Del_PrefixThatCannotBePreviewed_WarnsAndPromisesNoUndo(int status, string type)
    {
        using var server = new ScriptedServer(request =>
            request.Method == "GET"
                ? Reply.Problem(status, type, null)
                : Reply.Json(200, """{"revision":8,"deleted":2}""")
        );

        Shell.Ran ran = await Shell.RunAsync(server, "del", "--prefix", "p/");

        ran.AssertReports(0, "cannot tell whether this deletion could be undone");
        Assert.DoesNotContain("kvctl undo", ran.Error);
    }

    [Theory]
    [InlineData(503, "not-applied", 4, "not applied. ")]
    [InlineData(
        504,
        "unknown",
        5,
        "outcome unknown: it may have been applied, or may still be, so read the key before you repeat it. "
    )]
    [InlineData(507, "not-applied", 4, "not applied. ")]
    [InlineData(413, "not-applied", 2, "not applied. ")]
    [InlineData(400, "not-applied", 2, "not applied. ")]
    [InlineData(403, "not-applied", 7, "not applied. ")]
    [InlineData(
        500,
        null,
        5,
        "outcome unknown: it may have been applied, or may still be, so read the key before you repeat it. "
    )]
    public async Task Put_Refused_SaysTheOutcomeAndTheServersReason(int status, string? outcome, int code, string said)
    {
        using var server = new ScriptedServer(Reply.Problem(status, "x", outcome));

        // Only a 503 is retried until the time is up; nothing else here may depend on a quick machine.
        Shell.Ran ran = await Shell.RunAsync(server, "put", "k", "v", "--timeout", status == 503 ? "3s" : "60s");

        ran.AssertExit(code, "");
        Assert.Single(ran.Error.TrimEnd().Split('\n'));
        Assert.Equal($"kvctl: put: {said}D.", ran.Error.TrimEnd());
    }

    [Theory]
    [InlineData("user roles ada app", "kvctl user list")]
    [InlineData("role delete app", "kvctl role list")]
    [InlineData("token delete job", "kvctl token list")]
    [InlineData("auth enable", "kvctl auth status")]
    public async Task AccessChange_OutcomeUnknown_NamesTheCommandThatShowsIt(string command, string check)
    {
        using var server = new ScriptedServer(Reply.Problem(504, "x", "unknown"));

        Shell.Ran ran = await Shell.RunAsync(server, [.. command.Split(' '), "--timeout", "60s"]);

        ran.AssertReports(5, $"look at {check} before you repeat it");
    }

    [Fact]
    public async Task Remove_RefusedWithAnApiFlag_NamesTheOptionOfKvctl()
    {
        using var server = new ScriptedServer(
            Reply.Json(409, """{"detail":"Too few would answer; ?force=true insists.","outcome":"not-applied"}""")
        );

        Shell.Ran ran = await Shell.RunAsync(server, "member", "remove", "n2");

        Assert.Contains("; --force insists.", ran.Error);
    }

    // Defect: with two of three nodes down, the only advice was to try again.
    [Fact]
    public Task Put_NoMajority_PointsToStatus() =>
        ShortRuns.RepeatAsync(async time =>
        {
            const string Detail =
                "There is no leader: an election is under way, or a majority of the nodes cannot be reached. Try again.";
            using var server = new ScriptedServer(_ =>
                Reply.Json(503, $$"""{"detail":"{{Detail}}","outcome":"not-applied"}""")
            );

            Shell.Ran ran = await Shell.RunAsync(server, "put", "k", "v", "--timeout", ShortRuns.Text(time * 5));

            // On a busy machine, the time may end before the response arrives.
            return ran.Error.Contains("cannot be reached (see kvctl status). Try again.");
        });

    [Fact]
    public async Task Get_HttpsWithoutTls_SaysSo()
    {
        using var plain = new PlainServer();
        Shell.Ran ran = await Shell.RunAsync([new Uri($"https://{plain.Authority}")], "get", "k");

        Assert.Contains("if it has no TLS, try http:// instead of https://", ran.Error);
    }

    [Fact]
    public async Task Put_File_WritesItsBytes()
    {
        string path = Path.GetTempFileName();
        await File.WriteAllBytesAsync(path, [1, 0, 255]);
        using var server = new ScriptedServer(Reply.Json(200, Created));

        Shell.Ran ran = await Shell.RunAsync(server, "put", "k", "--file", path);
        Shell.Ran mistaken = await Shell.RunAsync(server, "set", "k", "@" + path);
        File.Delete(path);

        Assert.Equal((0, ""), (ran.Code, ran.Error));
        Assert.Equal([1, 0, 255], server.Requests[0].Body);
        Assert.Equal("@" + path, server.Requests.Last(IsPut).BodyText);
        Assert.Contains($"use --file {path}", mistaken.Error);
    }

    [Fact]
    public async Task Put_ConnectionRefused_ExitsWith4AndNamesTheAddresses()
    {
        Uri endpoint = ScriptedServer.RefusingEndpoint();

        Shell.Ran ran = await Shell.RunAsync([endpoint], "put", "k", "v");

        Assert.Equal(4, ran.Code);
        Assert.Equal(
            $"kvctl: put: not applied. {endpoint.Authority} refused the connection. Is the cluster up, and are these its addresses (--endpoints)?",
            ran.Error.TrimEnd()
        );
    }

    [Fact]
    public async Task Put_ConnectionLost_ExitsWith5()
    {
        using var server = new ScriptedServer(Reply.Close);

        Shell.Ran ran = await Shell.RunAsync(server, "put", "k", "v");

        Assert.Equal(5, ran.Code);
        Assert.Single(server.Requests);
    }

    [Fact]
    public async Task Put_JsonFailure_IsJsonOnTheStandardError()
    {
        using var server = new ScriptedServer(Reply.Problem(504, "timed-out", "unknown", "RaftStore-Leader: n2"));

        Shell.Ran ran = await Shell.RunAsync(server, "put", "k", "v", "-o", "json");

        JsonElement json = JsonElement.Parse(ran.Error);
        Assert.Equal(
            ("unknown", 504, "urn:raftstore:error:timed-out", "n2"),
            (json.Text("outcome"), json.GetProperty("status").GetInt32(), json.Text("type"), json.Text("leader"))
        );
        ran.AssertExit(5, "");
    }

    [Fact]
    public async Task Get_ServersMessageWithControlCharacters_CannotReachTheTerminal()
    {
        using var server = new ScriptedServer(Reply.Json(400, """{"title":"\u001b[2J","detail":"a\nb"}"""));

        Shell.Ran ran = await Shell.RunAsync(server, "get", "k");

        Assert.DoesNotContain('\u001b', ran.Error);
        Assert.Contains("a\\nb", ran.Error);
    }

    [Fact]
    public async Task Put_InvalidUtf8Key_IsRefused()
    {
        using var server = new ScriptedServer(Reply.Json(200, Written));

        Shell.Ran ran = await Shell.RunAsync(server, "put", Encoding.UTF8.GetString([0x61, 0xFF]), "v");

        Assert.Equal((2, "kvctl: the key is not valid UTF-8"), (ran.Code, ran.Error.TrimEnd()));
        Assert.Empty(server.Requests);
    }

    private static bool IsPut(ScriptedRequest request) => request.Method == "PUT";
}
