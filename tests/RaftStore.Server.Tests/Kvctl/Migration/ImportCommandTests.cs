using System.Text;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Migration;

/// <summary><c>kvctl export</c>, <c>import</c> and <c>completion</c>.</summary>
public sealed class ImportCommandTests
{
    private const string Lines = """
        {"key":"a","value":"1\n","encoding":"utf8"}
        {"key":"/w==","value":"AA==","encoding":"base64"}

        """;

    [Fact]
    public async Task Export_Dash_IsNoPrefix()
    {
        using var all = new ScriptedServer(Reply.Lines());
        using var dash = new ScriptedServer(Reply.Lines());

        await Shell.RunAsync(all, "export");
        await Shell.RunAsync(dash, "export", "-");

        Assert.Equal(Assert.Single(all.Requests).Target, Assert.Single(dash.Requests).Target);
    }

    [Fact]
    public async Task Export_Items_AreLinesThatImportReads()
    {
        using var source = new ScriptedServer(
            Reply.Lines(
                """{"key":"YQ==","value":"MQo=","createRevision":2,"modRevision":2,"version":1}""",
                """{"key":"/w==","value":"AA==","createRevision":3,"modRevision":3,"version":1}"""
            )
        );
        Shell.Ran exported = await Shell.RunAsync(source, "export", "");
        exported.AssertExit(0, Lines);

        using var target = new ScriptedServer(request =>
            AsUsedStore(
                request,
                """{"succeeded":true,"revision":3,"responses":[{"put":{"version":1}},{"put":{"version":1}}]}"""
            )
        );
        Shell.Ran imported = await Shell.RunAsync(
            ["import", "-", "--endpoints", target.Endpoint.ToString()],
            Encoding.UTF8.GetBytes(exported.Text)
        );

        imported.AssertExit(0, "imported 2 keys\n");
        Assert.Equal(
            """{"compare":[],"success":[{"put":{"key":"YQ==","value":"MQo=","prev":false}},{"put":{"key":"/w==","value":"AA==","prev":false}}],"failure":[]}""",
            Assert.Single(target.Requests, request => request.Method != "GET").BodyText
        );
    }

    [Fact]
    public async Task Import_SameKeyTwice_WritesBothInOrder()
    {
        using var server = new ScriptedServer(request => AsUsedStore(request, """{"revision":3,"version":1}"""));

        Shell.Ran ran = await Shell.RunAsync(
            ["import", "-", "--endpoints", server.Endpoint.ToString()],
            """{"key":"a","value":"1","encoding":"utf8"}{"key":"a","value":"2","encoding":"utf8"}"""
                .Replace("}{", "}\n{")
                .Select(character => (byte)character)
                .ToArray()
        );

        ran.AssertExit(0, "imported 2 keys\n");
        Assert.Contains("the revision is not raised (the store has keys already)", ran.Error);
        Assert.Equal(
            ["1", "2"],
            server.Requests.Where(request => request.Method != "GET").Select(request => request.BodyText)
        );
    }

    [Fact]
    public async Task Import_BadLine_ExitsWith2AndNamesIt()
    {
        using var server = new ScriptedServer(Reply.Json(200, """{"revision":2,"version":1}"""));

        Shell.Ran ran = await Shell.RunAsync(
            ["import", "-", "--endpoints", server.Endpoint.ToString()],
            "{}\n"u8.ToArray()
        );

        ran.AssertReports(2, "line 1 of standard input");
        Assert.Empty(server.Requests);
    }

    [Fact]
    public async Task Completion_FirstLettersOfACommand_AreCompleted()
    {
        Shell.Ran ran = await Shell.RunAsync(["[suggest]", "kvctl le"]);

        Assert.Contains("lease", ran.Text);
        Assert.Contains("complete", (await Shell.RunAsync(["completion", "bash"])).Text);
    }

    /// <summary>An import first looks whether the store has keys.</summary>
    private static Reply AsUsedStore(ScriptedRequest request, string response) =>
        Reply.Json(
            200,
            request.Method == "GET"
                ? """{"revision":2,"count":1,"more":false,"items":[{"key":"eA==","createRevision":2,"modRevision":2,"version":1}]}"""
                : response
        );
}
