using System.Text;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Keys;

/// <summary><c>kvctl watch</c>.</summary>
public sealed class WatchCommandTests
{
    private const string Events = """
        event: progress
        id: 4
        data: {"revision":4}

        event: change
        id: 5
        data: {"revision":5,"events":[{"type":"put","item":{"key":"YQ==","value":"MQo=","createRevision":5,"modRevision":5,"version":1}},{"type":"delete","item":{"key":"Yg==","createRevision":0,"modRevision":5,"version":0}}]}

        event: lagging
        data: {"resume":9}


        """;

    [Theory]
    [InlineData("text", "5\tput\ta\t1\\n\n5\tdelete\tb\n")]
    [InlineData(
        "json",
        """{"revision":5,"events":[{"type":"put","item":{"key":"a","value":"1\n","encoding":"utf8","createRevision":5,"modRevision":5,"version":1}},"""
            + """{"type":"delete","item":{"key":"b","encoding":"utf8","createRevision":0,"modRevision":5,"version":0}}]}"""
            + "\n"
    )]
    public async Task Watch_Changes_ArePrintedUntilHistoryIsGone(string format, string printed)
    {
        using var server = new ScriptedServer(request =>
            request.Target.StartsWith("/v1/kv")
                ? Reply.Json(200, """{"revision":4,"count":0,"more":false,"items":[]}""")
                : Reply.Binary(Encoding.UTF8.GetBytes(Events.ReplaceLineEndings("\n")))
        );

        Shell.Ran ran = await Shell.RunAsync(server, "watch", "--prefix", "a", "--from-revision", "5", "-o", format);

        ran.AssertExit(2, printed);
        Assert.Contains("watch from revision 9", ran.Error);
        Assert.EndsWith("progress=3s&from_revision=5", server.Requests[^1].Target);

        // The user may have no permission beyond the prefix.
        Assert.All(server.Requests, request => Assert.Contains("prefix=a", request.Target));
    }

    [Theory]
    [InlineData("watch", "either a key, or --prefix")]
    [InlineData("watch a --prefix b", "either a key, or --prefix")]
    [InlineData("watch a --from-revision 0", "--from-revision")]
    public async Task Watch_WrongArguments_ExitsWith2AndSaysWhy(string line, string said)
    {
        Shell.Ran ran = await Shell.RunAsync(line.Split(' '));

        ran.AssertReports(2, said);
    }
}
