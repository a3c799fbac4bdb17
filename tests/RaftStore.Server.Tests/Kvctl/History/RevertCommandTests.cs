using System.Text.Json.Nodes;
using RaftStore.Contracts;
using RaftStore.Kvctl.Tests.Fakes;
using static RaftStore.Kvctl.Tests.History.Bodies;

namespace RaftStore.Kvctl.Tests.History;

/// <summary><c>kvctl revert</c>, for a prefix with twelve deleted keys and one key that has a lease.</summary>
public sealed class RevertCommandTests
{
    private static readonly RevertResponse Preview = new(9, 4, 12, 0, 1, [Bytes("p/held")]);
    private static readonly Reply Done = Of(Preview with { Revision = 15 });

    [Fact]
    public async Task Revert_Confirmed_ShowsAFewKeysAndSendsThePreviewsRevision()
    {
        using ScriptedServer server = Serve(_ => Done);

        Shell.Ran ran = await RunAsync(server, "y\n");

        Assert.Equal((0, 10), (ran.Code, ran.Text.Split("\n+++ p/").Length - 1));
        Assert.EndsWith(
            $"""
            and 2 more; --dry-run shows all
            from revision 9 back to 4: 12 keys to restore, 0 to delete
            left alone because of a lease: 1 key
                p/held
            restored 12, deleted 0, revision 15
            to undo this: kvctl undo 15

            """,
            ran.Text
        );
        Assert.Equal(
            """/v1/revert?prefix=p/ {"to":"4","unchangedSince":9}""",
            $"{server.Requests[^1].Target} {server.Requests[^1].BodyText}"
        );
    }

    [Theory]
    [InlineData("n\n", 1, "nothing was changed")]
    [InlineData("\n", 1, "nothing was changed")]
    [InlineData("", 2, "Add --yes")]
    public async Task Revert_NotConfirmed_WritesNothing(string answer, int code, string said)
    {
        using ScriptedServer server = Serve(_ => Done);

        Shell.Ran ran = await RunAsync(server, answer);

        ran.AssertReports(code, said);
        Assert.DoesNotContain(server.Requests, request => request.Method == "POST");
    }

    [Fact]
    public async Task Revert_DryRun_ShowsEveryKeyWithoutALeaseAndWritesNothing()
    {
        using ScriptedServer server = Serve(_ => Done);

        Shell.Ran text = await RunAsync(server, "", "--dry-run", "--yes");
        JsonNode json = JsonNode.Parse((await RunAsync(server, "", "--dry-run", "-o", "json")).Text)!;

        Assert.Equal((0, 12), (text.Code, text.Text.Split("\n+++ p/k").Length - 1));
        Assert.Equal(
            (false, 12, "p/held"),
            ((bool)json["applied"]!, json["changes"]!.AsArray().Count, (string?)json["leasedKeys"]![0]!["key"])
        );
        Assert.DoesNotContain(server.Requests, request => request.Method == "POST");
    }

    [Fact]
    public async Task Revert_JsonWithoutYes_ShowsThePreviewOnStandardError()
    {
        using ScriptedServer server = Serve(_ => Done);

        Shell.Ran ran = await RunAsync(server, "y\n", "-o", "json");

        Assert.Equal(15, (int)JsonNode.Parse(ran.Text)!["revision"]!);
        Assert.Matches(@"(?s)\+\+\+ p/k10\n.*p/held.*\[y/N\]", ran.Error);
    }

    [Fact]
    public async Task Revert_NothingDiffers_DoesNotAsk()
    {
        using var server = new ScriptedServer(_ => Of(new RevertResponse(9, 4, 0, 0, 0, [])));

        Shell.Ran ran = await RunAsync(server, "");

        ran.AssertExit(0, "nothing to revert from revision 9 to 4; kvctl log shows when the prefix changed\n", "");
    }

    [Fact]
    public async Task Revert_ToBeforeTheFirstWrite_SaysThatTheStoreWasEmpty()
    {
        using var server = new ScriptedServer(_ => Of(new RevertResponse(9, 1, 0, 3, 0, [])));

        Assert.Contains("still empty", (await RunAsync(server, "", "--yes", "-o", "json")).Error);
    }

    [Theory]
    [InlineData(412, "condition-failed", 3, "see kvctl log p/ --since 9")]
    [InlineData(409, "time-in-doubt", 2, "revert: not applied. D.")]
    [InlineData(403, "forbidden", 7, "revert: not applied. D.")]
    public async Task Revert_Refused_HasTheDocumentedExitCode(int status, string name, int code, string said)
    {
        using ScriptedServer server = Serve(_ => Reply.Problem(status, name, "not-applied"));

        Shell.Ran ran = await RunAsync(server, "", "--yes");

        ran.AssertReports(code, said);
    }

    // The node says "unknown" because the idempotency key might have been used before.
    [Fact]
    public async Task Revert_EveryAttemptRefused_IsNotApplied()
    {
        using ScriptedServer server = Serve(_ => Reply.Problem(507, "quota-reached", "unknown"));

        (await RunAsync(server, "", "--yes")).AssertReports(4, "not applied");
    }

    [Fact]
    public async Task Revert_OutlastsTheNodesTimeout_IsRetriedWithTheSameKey()
    {
        using ScriptedServer server = Serve(before => before == 1 ? Reply.Problem(504, "timeout", "unknown") : Done);

        Shell.Ran ran = await RunAsync(server, "", "--yes", "-o", "json");

        Assert.Equal((0, 15), (ran.Code, (int)JsonNode.Parse(ran.Text)!["revision"]!));
        Assert.Equal(server.Requests[1].Headers["Idempotency-Key"], server.Requests[2].Headers["Idempotency-Key"]);
    }

    private static Task<Shell.Ran> RunAsync(ScriptedServer server, string answer, params string[] options) =>
        Shell.RunAsync(
            ["revert", "p/", "--to", "4", "--timeout", "80s", "--endpoints", server.Endpoint.ToString(), .. options],
            Bytes(answer)
        );

    /// <param name="revert">Responds to the write, given the number of earlier requests.</param>
    private static ScriptedServer Serve(Func<int, Reply> revert) =>
        new(
            (request, before) =>
                request.Method == "POST" ? revert(before)
                : PathOf(request) == "/v1/revert" ? Of(Preview)
                : Of(
                    new DiffResponse(
                        9,
                        4,
                        [
                            new(After: Item("p/held", "v", lease: 7)),
                            .. Enumerable.Range(10, 12).Select(i => new KeyDifference(After: Item($"p/k{i}", "v"))),
                        ]
                    )
                )
        );
}
