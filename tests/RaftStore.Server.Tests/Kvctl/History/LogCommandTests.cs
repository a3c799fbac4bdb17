using System.Text.Json.Nodes;
using RaftStore.Contracts;
using RaftStore.Kvctl.Tests.Fakes;
using static RaftStore.Kvctl.Tests.History.Bodies;

namespace RaftStore.Kvctl.Tests.History;

/// <summary><c>kvctl log</c>.</summary>
public sealed class LogCommandTests
{
    private static readonly DateTimeOffset Noon = new(2020, 1, 1, 12, 0, 0, TimeSpan.Zero);

    private static readonly RevisionChanges[] Revisions =
    [
        new(9, "ada", "user", 0, 1000, [new("delete", Bytes("p/big/1"), 0, 0)], Noon, CommonPrefix: Bytes("p/big/")),
        Put(8) with
        {
            Author = "ci",
            AuthorKind = "token",
            TimeInDoubt = true,
        },
        Put(7) with
        {
            Time = Noon.AddYears(7000),
        },
        Put(6) with
        {
            Author = "unknown",
            AuthorKind = "unknown",
            Time = null,
        },
    ];

    [Fact]
    public async Task Log_Text_SummarizesLargeRevisionsAndExplainsDoubtsAndTheEnd()
    {
        using ScriptedServer server = Serve(Revisions);

        Shell.Ran ran = await Shell.RunAsync(server, "log", "p/");

        Assert.Equal(
            $"""
            9  2020-01-01T12:00:00.000Z  ada  1000 deletes
                delete p/big/1
                and 999 more: kvctl diff p/big/ --from 8 --to 9 --keys-only
                to undo this: kvctl undo 9 --prefix p/
            8  2020-01-01T12:00:00.000Z?  ci (token)  put p/a
            7  9020-01-01T12:00:00.000Z?  bob  put p/a
            6  unknown  unknown  put p/a

            """,
            ran.Text
        );
        Assert.StartsWith("kvctl: the times of revisions 7 to 8 are in doubt", ran.Error);
        Assert.EndsWith("the history ends here; revisions up to 5 are compacted\n", ran.Error);
    }

    [Fact]
    public async Task Log_DeletionAcrossTheStore_SuggestsUndoingOnlyIt()
    {
        using ScriptedServer server = Serve([Revisions[0] with { CommonPrefix = [] }]);

        Shell.Ran ran = await Shell.RunAsync(server, "log", "--min-deletes", "100");

        Assert.EndsWith(
            "and 999 more: kvctl diff '' --from 8 --to 9 --keys-only\n    to undo this: kvctl undo 9\n",
            ran.Text
        );
        Assert.Contains("min_deletes=100", server.Requests[0].Target);
    }

    [Fact]
    public async Task Log_SinceIsCompacted_SaysHowToSeeWhatIsLeft()
    {
        using var server = new ScriptedServer(Reply.Problem(410, "compacted", null));

        Shell.Ran ran = await Shell.RunAsync(server, "log", "--since", "1h");

        Assert.Equal(
            (2, "kvctl: log: D. Without --since and --until, the log shows all that is left.\n"),
            (ran.Code, ran.Error)
        );
    }

    [Fact]
    public async Task Log_Json_HasTimesAndAuthors()
    {
        using ScriptedServer server = Serve(Revisions);

        JsonArray revisions = JsonNode.Parse(
            (await Shell.RunAsync(server, "log", "p/", "--since", "5", "-o", "json")).Text
        )!["revisions"]!.AsArray();

        Assert.Equal(
            [
                "ada 2020-01-01T12:00:00.000Z ",
                "ci 2020-01-01T12:00:00.000Z true",
                "bob 9020-01-01T12:00:00.000Z true",
                "unknown  ",
            ],
            revisions.Select(revision => $"{revision!["author"]} {revision["time"]} {revision["timeInDoubt"]}")
        );
        Assert.Equal("p/big/1", (string?)revisions[0]!["changes"]![0]!["key"]);
        Assert.StartsWith("/v1/changes?prefix=p/&since=5&", Assert.Single(server.Requests).Target);
    }

    [Theory]
    [InlineData(true, 20, "add --until 80")]
    [InlineData(false, 30, "the history ends here")]
    public async Task Log_NoLimit_StopsEarlyOnlyOnATerminal(bool isTerminal, int lines, string said)
    {
        using ScriptedServer server = Serve([.. Enumerable.Range(0, 30).Select(age => Put(100 - age))]);

        Shell.Ran ran = await Shell.RunAsync(
            ["log", "--timeout", "80s", "--endpoints", server.Endpoint.ToString()],
            [],
            isTerminal,
            _ => null
        );

        Assert.Equal((0, lines), (ran.Code, ran.Text.Count(character => character == '\n')));
        Assert.Contains(said, ran.Error);
    }

    private static RevisionChanges Put(long revision) =>
        new(revision, "bob", "user", 1, 0, [new("put", Bytes("p/a"), 1, 1)], Noon);

    private static ScriptedServer Serve(RevisionChanges[] revisions) =>
        new(request =>
            PathOf(request) switch
            {
                "/v1/changes" => Of(new ChangeLogResponse(5, revisions)),
                "/v1/retentions" => Of(new RetentionList(9, [])),
                _ => Of(new MomentResponse(9, 5)),
            }
        );
}
