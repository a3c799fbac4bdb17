using System.Text.Json.Nodes;
using RaftStore.Contracts;
using RaftStore.Kvctl.Tests.Fakes;
using static RaftStore.Kvctl.Tests.History.Bodies;

namespace RaftStore.Kvctl.Tests.History;

/// <summary><c>kvctl diff</c>.</summary>
public sealed class DiffCommandTests
{
    [Theory]
    [InlineData(
        "--to=9",
        "&limit=1000",
        "--- /dev/null\n+++ a\n@@ -0,0 +1,1 @@\n+1\n--- b\n+++ b\n@@ -1,1 +1,1 @@\n-1\n+2\n--- c\n+++ /dev/null\n@@ -1,1 +0,0 @@\n-3\n"
    )]
    [InlineData("--keys-only", "&limit=1000&keys_only=true", "created\ta\nchanged\tb\ndeleted\tc\n")]
    [InlineData("--summary", "&count_only=true", "from revision 4 to 9: 1 created, 1 changed, 1 deleted\n")]
    public async Task Diff_Text_ShowsCreatedChangedAndDeletedKeys(string option, string query, string expected)
    {
        using ScriptedServer server = Serve();

        Shell.Ran ran = await Shell.RunAsync(server, "diff", "--from", "4", option);

        ran.AssertExit(0, expected);
        Assert.Equal("/v1/diff?from=4&to=9" + query, server.Requests[^1].Target);
    }

    [Fact]
    public async Task Diff_Json_IsOneDocument()
    {
        using ScriptedServer server = Serve();

        JsonNode diff = JsonNode.Parse((await Shell.RunAsync(server, "diff", "--from", "4", "-o", "json")).Text)!;

        Assert.Equal((4, 9), ((int)diff["from"]!, (int)diff["to"]!));
        Assert.Equal(
            [">1", "1>2", "3>"],
            diff["changes"]!.AsArray().Select(change => $"{change!["before"]?["value"]}>{change["after"]?["value"]}")
        );
    }

    private static ScriptedServer Serve() =>
        new(request =>
            PathOf(request) == "/v1/revision"
                ? Of(new MomentResponse(9, 0))
                : Of(
                    new DiffResponse(
                        4,
                        9,
                        [new(After: Item("a", "1")), new(Item("b", "1"), Item("b", "2")), new(Item("c", "3"))]
                    )
                    {
                        Counts = new(1, 1, 1),
                    }
                )
        );
}
