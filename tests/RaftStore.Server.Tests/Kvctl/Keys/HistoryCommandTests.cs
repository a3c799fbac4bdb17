using System.Globalization;
using System.Text;
using RaftStore.Contracts;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Keys;

/// <summary><c>history</c>, <c>compact</c>, and reads of the past.</summary>
public sealed class HistoryCommandTests
{
    private static readonly Reply NoRetentions = Reply.Json(200, """{"revision":9,"retentions":[]}""");

    private const string Three = "8\t2\tthree\\n\t2020-01-01T00:00:08.000Z\tci (token)\n";
    private const string Deleted = "5\tdeleted\t\t2020-01-01T00:00:05.000Z\tada\n";
    private const string Two = "3\t2\ttwo\tunknown\tunknown\n";

    [Fact]
    public async Task History_KeyDeletedAndRecreated_ShowsAllVersions()
    {
        using ScriptedServer server = Past();

        Shell.Ran ran = await Shell.RunAsync(server, "history", "k");

        ran.AssertExit(0, Three + Deleted + Two + "2\t2\tone\tunknown\tunknown\n", "");
        Assert.Equal(["/v1/changes", "/v1/kv/k"], server.Requests.Select(request => request.Target.Split('?')[0]));
    }

    [Fact]
    public async Task History_OlderPartCompacted_SaysSo()
    {
        using ScriptedServer server = Past(compacted: 4);

        Shell.Ran ran = await Shell.RunAsync(server, "history", "k", "--consistency", "stale");

        ran.AssertExit(0, Three + Deleted + Two);
        Assert.Contains("compacted", ran.Error);
        Assert.Equal("/v1/kv/k?consistency=stale&revision=4", server.Requests[1].Target);
    }

    [Fact]
    public async Task History_Limit_StopsReading()
    {
        using ScriptedServer server = Past();

        Shell.Ran ran = await Shell.RunAsync(server, "history", "k", "--limit", "2");

        Assert.Equal((0, Three + Deleted, 1), (ran.Code, ran.Text, server.Requests.Count));
    }

    [Fact]
    public async Task History_Json_IsOneDocument()
    {
        using ScriptedServer server = Past(compacted: 4);

        Shell.Ran ran = await Shell.RunAsync(server, "history", "k", "-o", "json");

        Assert.Equal(
            """{"versions":[{"key":"k","value":"three\n","encoding":"utf8","createRevision":1,"modRevision":8,"version":2,"time":"2020-01-01T00:00:08.000Z","author":"ci","authorKind":"token"},"""
                + """{"modRevision":5,"deleted":true,"time":"2020-01-01T00:00:05.000Z","author":"ada","authorKind":"user"},"""
                + """{"key":"k","value":"two","encoding":"utf8","createRevision":1,"modRevision":3,"version":2,"author":"unknown","authorKind":"unknown"}],"compacted":true}"""
                + "\n",
            ran.Text
        );
    }

    [Fact]
    public async Task History_KeyNeverExisted_ExitsWith1()
    {
        using var server = new ScriptedServer(request =>
            request.Target.StartsWith("/v1/changes")
                ? Reply.Json(200, """{"since":0,"revisions":[]}""")
                : Reply.NotFound()
        );

        Shell.Ran text = await Shell.RunAsync(server, "history", "k");
        Shell.Ran json = await Shell.RunAsync(server, "history", "k", "-o", "json");

        Assert.Equal((1, "", "kvctl: no such key: k"), (text.Code, text.Text, text.Error.TrimEnd()));
        json.AssertExit(1, """{"versions":[],"compacted":false}""" + "\n");
    }

    [Fact]
    public async Task History_NoNodeResponds_ExitsWith4()
    {
        Shell.Ran ran = await Shell.RunAsync([new Uri("http://127.0.0.1:1")], "history", "k", "--timeout", "300ms");

        ran.AssertExit(4, "");
    }

    [Fact]
    public async Task Compact_Done_SaysWhatCanBeRead()
    {
        using var server = WithoutRetentions(Reply.Json(200, """{"revision":9,"compactedRevision":5}"""));

        Shell.Ran text = await Shell.RunAsync(server, "compact", "5");
        Shell.Ran json = await Shell.RunAsync(server, "compact", "5", "-o", "json");

        text.AssertExit(0, "revisions 5 to 9 can be read\n");
        Assert.Equal("""{"spared":[],"revision":9,"compactedRevision":5}""" + "\n", json.Text);
        Assert.Equal(
            ("POST", "/v1/compact", """{"revision":5}"""),
            (server.Requests[1].Method, server.Requests[1].Target, server.Requests[1].BodyText)
        );
        Assert.Equal("application/json", server.Requests[1].Headers["Content-Type"]);
    }

    [Fact]
    public async Task Compact_Twice_ExitsWith0()
    {
        using var server = WithoutRetentions(Reply.Problem(410, "compacted", "not-applied"));

        Shell.Ran ran = await Shell.RunAsync(server, "compact", "5");

        ran.AssertExit(0, "the history before revision 5 was dropped already\n");
    }

    [Fact]
    public async Task Compact_AgeOfZero_ErasesUpToTheCurrentRevisionWhateverTheClocks()
    {
        using var server = new ScriptedServer(request =>
            Reply.Json(200, $$"""{"revision":{{(request.Target.Contains("at=") ? 8 : 9)}},"compactedRevision":9}""")
        );

        Shell.Ran ran = await Shell.RunAsync(server, "compact", "0s", "--prefix", "secret");

        Assert.Equal(0, ran.Code);
        Assert.Contains("\"revision\":9", server.Requests.Single(request => request.Method == "POST").BodyText);
    }

    [Theory]
    [InlineData(400, "future-revision", 2)]
    [InlineData(504, "timeout", 5)]
    public async Task Compact_Refused_HasTheDocumentedExitCode(int status, string name, int code)
    {
        using var server = WithoutRetentions(Reply.Problem(status, name, status == 504 ? "unknown" : "not-applied"));

        Shell.Ran ran = await Shell.RunAsync(server, "compact", "5", "--timeout", "1s");

        ran.AssertExit(code, "");
        Assert.Contains(status == 504 ? "outcome unknown" : "not applied", ran.Error);
    }

    [Fact]
    public async Task GetAndList_Revision_IsInTheRequest()
    {
        using var server = new ScriptedServer(request =>
            request.Target.Contains("count_only") ? Reply.Json(200, """{"revision":4,"count":2}""")
            : request.Target.StartsWith("/v1/kv?") ? Reply.Lines()
            : Reply.Value("then", 3)
        );

        Assert.Equal("then", (await Shell.RunAsync(server, "get", "k", "--revision", "4")).Text);
        Assert.Equal(0, (await Shell.RunAsync(server, "list", "p", "--revision", "4")).Code);
        Assert.Equal("2\n", (await Shell.RunAsync(server, "list", "--revision", "4", "--count")).Text);

        Assert.Equal(
            ["/v1/kv/k?revision=4", "/v1/kv?prefix=p&revision=4", "/v1/kv?count_only=true&revision=4"],
            server.Requests.Select(request => request.Target)
        );
    }

    [Theory]
    [InlineData("get k --at 10m", "/v1/kv/k?revision=4")]
    [InlineData("list p --at 10m", "/v1/kv?prefix=p&revision=4")]
    [InlineData("watch k --at 10m", "/v1/watch?key=k&progress=3s&from_revision=5")]
    [InlineData("compact 10m", """/v1/compact{"revision":4}""")]
    public async Task Command_Age_IsResolvedByThisMachinesClock(string line, string last)
    {
        using var server = new ScriptedServer(request =>
            request.Target.Split("limit=")[^1] == "1" ? Reply.Json(200, """{"revision":9,"count":0}""")
            : request.Target.StartsWith("/v1/revision") ? Reply.Json(200, """{"revision":4,"compactedRevision":0}""")
            : request.Target == "/v1/retentions" ? NoRetentions
            : Reply.Problem(403, "forbidden", "not-applied")
        );
        DateTimeOffset before = DateTimeOffset.UtcNow.AddMilliseconds(-1);

        await Shell.RunAsync(server, line.Split(' '));

        DateTimeOffset sent = DateTimeOffset.Parse(
            server.Requests.First(request => request.Target.StartsWith("/v1/revision")).Target.Split("at=")[1],
            CultureInfo.InvariantCulture
        );
        Assert.InRange(sent.AddMinutes(10), before, DateTimeOffset.UtcNow);

        // The lookup for the prefix hint runs beside a watch, so either may arrive first.
        IEnumerable<string> requests = server.Requests.Select(request => request.Target + request.BodyText);
        Assert.Equal(last, requests.Last(request => request != "/v1/kv?prefix=k&keys_only=true&limit=1"));
    }

    [Theory]
    [InlineData("9999-01-01T00:00:00Z", true)]
    [InlineData("2020-01-01T00:00:00Z", false)]
    public async Task Get_NextChangeIsDatedInTheFuture_SaysThatTimesAreInDoubt(string next, bool isInDoubt)
    {
        using var server = new ScriptedServer(
            (_, before) =>
                before == 0
                    ? Reply.Json(200, $$"""{"revision":4,"compactedRevision":0,"nextChangeTime":"{{next}}"}""")
                    : Reply.Value("then", 3)
        );

        Shell.Ran ran = await Shell.RunAsync(server, "get", "k", "--at", "2019-01-01T00:00:00Z");

        Assert.Equal(("then", isInDoubt), (ran.Text, ran.Error.Contains("the times from revision 5 on are in doubt")));
    }

    [Fact]
    public async Task Get_CompactedRevision_ExitsWith2NotAsMissing()
    {
        using var server = new ScriptedServer(Reply.Problem(410, "compacted", null));

        Assert.Equal(2, (await Shell.RunAsync(server, "get", "k", "--revision", "4")).Code);
    }

    // A key that was created at 2, changed at 3, deleted at 5 and created again at 8.
    private static ScriptedServer Past(long compacted = 0)
    {
        RevisionChanges[] log =
        [
            new(8, "ci", "token", 1, 0, [Put("three\n")], new(2020, 1, 1, 0, 0, 8, TimeSpan.Zero)),
            new(5, "ada", "user", 0, 1, [new("delete", [.. "k"u8], 0, 0)], new(2020, 1, 1, 0, 0, 5, TimeSpan.Zero)),
            new(3, "unknown", "unknown", 1, 0, [Put("two")]),
            new(2, "unknown", "unknown", 1, 0, [Put("one")]),
        ];
        return new(request =>
            request.Target.Split("revision=")[^1] switch
            {
                _ when request.Target.StartsWith("/v1/changes") => History.Bodies.Of(
                    new ChangeLogResponse(compacted, [.. log.Where(change => change.Revision > compacted)])
                ),
                "4" => Reply.Value("two", 3),
                _ when compacted > 0 => Reply.Problem(410, "compacted", null),
                _ => Reply.NotFound(),
            }
        );

        static ChangedKey Put(string value) =>
            new("put", [.. "k"u8], 2, value.Length) { Value = Encoding.UTF8.GetBytes(value), CreateRevision = 1 };
    }

    private static ScriptedServer WithoutRetentions(Reply toOthers) =>
        new(request => request.Target == "/v1/retentions" ? NoRetentions : toOthers);
}
