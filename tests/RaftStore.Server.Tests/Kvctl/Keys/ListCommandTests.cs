using System.Text.Json;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Keys;

public sealed class ListCommandTests
{
    private static readonly string[] Items =
    [
        """{"key":"YQ==","value":"MQoyXA==","createRevision":1,"modRevision":2,"version":2}""",
        """{"key":"YgkA","value":"/w==","createRevision":3,"modRevision":3,"version":1}""",
        """{"key":"Yw==","value":"","createRevision":4,"modRevision":4,"version":1}""",
    ];

    [Fact]
    public async Task List_Text_IsOneEscapedItemALine()
    {
        using ScriptedServer server = ThreeItems();

        Shell.Ran ran = await Shell.RunAsync(server, "list");

        ran.AssertExit(0, "a\t1\\n2\\\\\nb\\t\\u{0}\t\\xff\nc\t\n");
        Assert.Equal("/v1/kv", Assert.Single(server.Requests).Target);
    }

    [Fact]
    public async Task List_KeysOnly_RequestsNoValues()
    {
        using ScriptedServer server = ThreeItems();

        Shell.Ran ran = await Shell.RunAsync(server, "list", "users/", "--keys-only", "--consistency", "stale");

        Assert.Equal("a\nb\\t\\u{0}\nc\n", ran.Text);
        Assert.Equal("/v1/kv?prefix=users/&keys_only=true&consistency=stale", server.Requests[0].Target);
    }

    [Theory]
    [InlineData("ls --prefix users/", "prefix=users/")]
    [InlineData("list --start a --end b", "start=a&end=b")]
    [InlineData("list --end b --reverse", "end=b&reverse=true")]
    public async Task List_RangeOrOrder_IsInTheRequest(string line, string query)
    {
        using ScriptedServer server = ThreeItems();

        await Shell.RunAsync(server, line.Split(' '));

        Assert.Equal($"/v1/kv?{query}", server.Requests[0].Target);
    }

    [Fact]
    public async Task List_Json_IsOneDocument()
    {
        using ScriptedServer server = ThreeItems();

        Shell.Ran ran = await Shell.RunAsync(server, "list", "-o", "json");

        JsonElement json = JsonElement.Parse(ran.Output);
        Assert.Equal((9, 3), (json.Number("revision"), json.Number("count")));
        Assert.Equal(["utf8", "base64", "utf8"], json.Items("items").Select(item => item.Text("encoding")));
        Assert.Equal("/w==", json.GetProperty("items")[1].Text("value"));
    }

    [Theory]
    [InlineData("1", "a\t1\\n2\\\\\n")]
    [InlineData("2", "a\t1\\n2\\\\\nb\\t\\u{0}\t\\xff\n")]
    [InlineData("3", "a\t1\\n2\\\\\nb\\t\\u{0}\t\\xff\nc\t\n")]
    public async Task List_Limit_IsExact(string limit, string expected)
    {
        using ScriptedServer server = ThreeItems();

        Shell.Ran ran = await Shell.RunAsync(server, "list", "--limit", limit);

        Assert.Equal(expected, ran.Text);
        Assert.Equal($"/v1/kv?limit={limit}", Assert.Single(server.Requests).Target);
    }

    [Fact]
    public async Task List_Count_PrintsTheTotal()
    {
        using var server = new ScriptedServer(Reply.Json(200, """{"revision":9,"count":12345}"""));

        Shell.Ran text = await Shell.RunAsync(server, "list", "users/", "--count");
        Shell.Ran json = await Shell.RunAsync(server, "list", "--count", "-o", "json");

        Assert.Equal(("12345\n", """{"count":12345}""" + "\n"), (text.Text, json.Text));
        Assert.Equal("/v1/kv?prefix=users/&count_only=true", server.Requests[0].Target);
    }

    [Fact]
    public async Task List_RevisionCompactedMidway_ExitsWith4()
    {
        using var server = new ScriptedServer(_ =>
            Reply.Lines(Items[0], """{"error":{"type":"urn:raftstore:error:compacted","title":"T","status":410}}""")
        );

        Shell.Ran ran = await Shell.RunAsync(server, "list", "--keys-only");

        Assert.Equal(4, ran.Code);
    }

    [Theory]
    [InlineData("list", "/v1/kv?start64=YQA&revision=9&min_revision=9")]
    [InlineData("list --reverse --limit 3", "/v1/kv?end=a&reverse=true&revision=9&min_revision=9&limit=2")]
    public async Task List_ConnectionBreaksWithinALine_ContinuesAtTheSameRevision(string line, string resumed)
    {
        Reply whole = Reply.Lines(Items[..2]);
        using var server = new ScriptedServer(
            (_, before) => before == 0 ? whole.CutAt(whole.Bytes.Length - 5) : Reply.Lines(Items[1..])
        );

        Shell.Ran ran = await Shell.RunAsync(server, line.Split(' '));

        ran.AssertExit(0, "a\t1\\n2\\\\\nb\\t\\u{0}\t\\xff\nc\t\n");
        Assert.Equal(resumed, server.Requests[1].Target);
    }

    [Fact]
    public async Task List_ConnectionAlwaysBreaks_GivesUp()
    {
        Reply whole = Reply.Lines(Items[0]);
        using var server = new ScriptedServer(_ => whole.CutAt(whole.Bytes.Length - 5));

        Assert.Equal((4, 3), ((await Shell.RunAsync(server, "list")).Code, server.Requests.Count));
    }

    private static ScriptedServer ThreeItems() => new(_ => Reply.Lines(Items));
}
