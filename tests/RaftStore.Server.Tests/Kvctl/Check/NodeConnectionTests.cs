using System.Diagnostics;
using System.Net.Sockets;
using RaftStore.Kvctl.Check;
using RaftStore.Verification.Operations;

namespace RaftStore.Kvctl.Tests.Check;

/// <summary>What a response, or its absence, says about an operation.</summary>
public sealed class NodeConnectionTests
{
    private static readonly Operation Get = new()
    {
        Client = 1,
        Kind = OperationKind.Get,
        Key = "check/k",
        InvokedAt = 0,
        Outcome = OperationOutcome.Ok,
    };
    private static readonly Operation Put = Get with { Kind = OperationKind.Put, Value = "v" };
    private static readonly Operation Delete = Get with { Kind = OperationKind.Delete };
    private static readonly Operation List = Get with { Kind = OperationKind.Range, Key = "check/a", End = "check/z" };

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Reads_AskForTheConsistencyOfTheCheck(bool isStale)
    {
        using ScriptedServer server = new(Reply.Empty(503));
        using NodeConnection connection = new(new("n1", server.Endpoint), Stopwatch.StartNew(), Eventually.Deadline)
        {
            ReadsStale = isStale,
        };

        await connection.RunAsync(Get);
        await connection.RunAsync(List);

        Assert.Equal(
            [isStale, isStale],
            server.Requests.Select(request => request.Target.Contains("consistency=stale"))
        );
    }

    // HttpClient (.NET 10.0.12) throws a bare SocketException if the reset arrives just after it has connected. Some of
    // the attempts hit that race.
    [Fact]
    public async Task Put_ConnectionResetAtOnce_FailsWithoutAnException()
    {
        using TcpListener listener = Ports.Listen();
        CheckTargetNode node = new("n1", new Uri($"http://{listener.LocalEndpoint}"));
        using NodeConnection connection = new(node, Stopwatch.StartNew(), TimeSpan.FromSeconds(30));

        // Ends when the listener is closed.
        _ = Task.Factory.StartNew(
            ResetAll,
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
        await Parallel.ForAsync(0, 2000, async (_, stop) =>
            Assert.True(
                (await connection.RunAsync(Put, stop)).Outcome
                    is OperationOutcome.NotApplied
                        or OperationOutcome.Unknown
            )
        );

        void ResetAll()
        {
            while (true)
            {
                listener.AcceptSocket().Close(timeout: 0);
            }
        }
    }

    [Fact]
    public async Task Get_ValueOrNone_IsRecorded()
    {
        Operation found = await RunAsync(Reply.Binary("v"u8.ToArray(), "RaftStore-Revision: 9", "ETag: \"4\""), Get);
        Assert.Equal(
            (OperationOutcome.Ok, "v", 4L, 9L),
            (found.Outcome, found.Value, found.ModRevision, found.Revision)
        );
        Operation missing = await RunAsync(Reply.NotFound(), Get);
        Assert.Equal(
            (OperationOutcome.Ok, null, 0L, 9L),
            (missing.Outcome, missing.Value, missing.ModRevision, missing.Revision)
        );
        Assert.Equal(OperationOutcome.NotApplied, (await RunAsync(Reply.Empty(404), Get)).Outcome);
    }

    [Fact]
    public async Task Write_EveryResponse_IsRecorded()
    {
        Operation done = await RunAsync(Reply.Json(200, """{"revision":5,"version":1}"""), Put);
        Assert.Equal((OperationOutcome.Ok, true, 5L), (done.Outcome, done.Changed, done.Revision));
        Operation nothing = await RunAsync(Reply.Json(200, """{"revision":5,"deleted":0}"""), Delete);
        Assert.Equal((OperationOutcome.Ok, false, 5L), (nothing.Outcome, nothing.Changed, nothing.Revision));
        Operation refused = await RunAsync(
            Reply.Problem(412, "condition-failed", "not-applied", "RaftStore-Revision: 8", "ETag: \"3\""),
            Put with
            {
                Condition = Precondition.IfAbsent,
            }
        );
        Assert.Equal(
            (OperationOutcome.Ok, false, 8L, 3L),
            (refused.Outcome, refused.Changed, refused.Revision, refused.ModRevision)
        );
    }

    [Fact]
    public async Task Write_Failed_IsUnknownUnlessTheNodeSaysNotApplied()
    {
        Assert.Equal(
            OperationOutcome.NotApplied,
            (await RunAsync(Reply.Problem(503, "no-leader", "not-applied"), Put)).Outcome
        );
        Assert.Equal(OperationOutcome.Unknown, (await RunAsync(Reply.Problem(504, "timeout", "unknown"), Put)).Outcome);
        Assert.Equal(OperationOutcome.Unknown, (await RunAsync(Reply.Empty(503), Put)).Outcome);
        Assert.Equal(OperationOutcome.Unknown, (await RunAsync(Reply.Json(200, "not json"), Put)).Outcome);
        Assert.Equal(OperationOutcome.Unknown, (await RunAsync(Reply.Silence, Put)).Outcome);
        Assert.Equal(OperationOutcome.Unknown, (await RunAsync(Reply.Close, Put)).Outcome);
        using NodeConnection nobody = new(
            new CheckTargetNode("n1", ScriptedServer.RefusingEndpoint()),
            Stopwatch.StartNew(),
            TimeSpan.FromSeconds(10)
        );
        Assert.Equal(OperationOutcome.NotApplied, (await nobody.RunAsync(Put)).Outcome);
    }

    [Fact]
    public async Task Write_ConnectionDies_IsNotRetried()
    {
        int writes = 0;
        using ScriptedServer server = new(request =>
            Interlocked.Increment(ref writes) == 1
                ? Reply.Json(200, """{"revision":1,"version":1,"deleted":1}""")
                : Reply.Close
        );
        using NodeConnection node = new(
            new CheckTargetNode("n1", server.Endpoint),
            Stopwatch.StartNew(),
            TimeSpan.FromSeconds(10)
        );
        await node.RunAsync(Put);
        Assert.Equal(OperationOutcome.Unknown, (await node.RunAsync(Put)).Outcome);
        Assert.Equal(OperationOutcome.Unknown, (await node.RunAsync(Delete)).Outcome);
        Assert.Equal(3, server.Requests.Count);
    }

    [Fact]
    public async Task List_ShortenedPage_EndsAfterItsLastKey()
    {
        Operation list = await RunAsync(
            Reply.Json(
                200,
                """{"revision":7,"count":1,"more":true,"cursor":"c","items":["""
                    + """{"key":"Y2hlY2svYg==","value":"dg==","createRevision":2,"modRevision":2,"version":1}]}""",
                "RaftStore-Revision: 7"
            ),
            List
        );
        Assert.Equal((OperationOutcome.Ok, 7L, "check/b\0"), (list.Outcome, list.Revision, list.End));
        Assert.Equal([new RangeReadItem("check/b", "v", 2)], list.Items);
    }

    [Theory]
    [InlineData("null")]
    [InlineData("{}")]
    [InlineData("""{"revision":7,"count":1,"succeeded":false,"responses":[]}""")]
    [InlineData("""{"revision":7,"count":1,"items":[null],"succeeded":false,"responses":[{"get":{"items":[null]}}]}""")]
    public async Task Request_SuccessWithAnInvalidBody_IsUnknown(string body)
    {
        foreach (
            Operation operation in new[]
            {
                Put,
                Delete,
                List,
                Put with
                {
                    Value = "2",
                    Condition = Precondition.IfAbsent,
                },
            }
        )
        {
            Assert.Equal(OperationOutcome.Unknown, (await RunAsync(Reply.Json(200, body), operation)).Outcome);
        }
    }

    private static async Task<Operation> RunAsync(Reply reply, Operation operation)
    {
        using ScriptedServer server = new(_ => reply);
        using NodeConnection node = new(
            new CheckTargetNode("n1", server.Endpoint),
            Stopwatch.StartNew(),
            TimeSpan.FromSeconds(reply == Reply.Silence ? 1 : 30)
        );
        Operation ended = await node.RunAsync(operation);
        Assert.True(ended.CompletedAt >= ended.InvokedAt);
        return ended;
    }
}
