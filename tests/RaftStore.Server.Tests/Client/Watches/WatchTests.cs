using System.Text;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Watches;

/// <summary>Watches whose connections break.</summary>
public sealed class WatchTests
{
    private const string Begin = "event: progress\nid: 4\ndata: {\"revision\":4}\n\n";

    private static readonly WatchOptions FromStart = new() { FromRevision = 5 };

    [Fact]
    public async Task Watch_ConnectionEnds_ContinuesAfterTheLastRevision()
    {
        using var server = new ScriptedServer(
            (_, before) =>
                Reply.Binary(
                    Encoding.UTF8.GetBytes(
                        before switch
                        {
                            0 => Begin + Change(5, "a") + Change(7, "b"),
                            1 => "event: progress\nid: 9\ndata: {\"revision\":9}\n\n",
                            _ => Change(12, "c"),
                        }
                    )
                )
        );
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);
        List<string> seen = [];

        await foreach (
            WatchUpdate update in client.WatchAsync(
                KeyRange.Prefix("k"),
                new()
                {
                    WithPrevious = true,
                    Only = KeyChangeKind.Put,
                    FromRevision = 5,
                }
            )
        )
        {
            KeyChange change = Assert.Single(update.Changes);
            seen.Add($"{update.Revision}:{Encoding.UTF8.GetString(change.Entry.Value.Span)}");
            if (update.Revision == 12)
            {
                break;
            }
        }

        Assert.Equal(["5:a", "7:b", "12:c"], seen);
        string target = "/v1/watch?prev=true&filter=put&prefix=k&progress=3s&from_revision=";
        Assert.Equal([target + "5", target + "8", target + "10"], server.Requests.Select(request => request.Target));
    }

    // Defect: once every node had ended it, it stayed with the last one, even if that was cut off.
    [Fact]
    public async Task Watch_EndedByEveryNode_StillMovesOn()
    {
        using var restarted = new ScriptedServer(
            (_, before) => Reply.Binary(Encoding.UTF8.GetBytes(before == 0 ? Begin : Change(5, "a")))
        );
        using var cutOff = new ScriptedServer(Reply.Binary(Encoding.UTF8.GetBytes(Begin)));
        using RaftStoreClient client = Clients.WithLongTimeouts(restarted.Endpoint, cutOff.Endpoint);

        Assert.Equal(
            5,
            (await client.WatchAsync("k", FromStart).FirstAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(1))).Revision
        );
    }

    [Theory]
    [InlineData("compacted")]
    [InlineData("lagging")]
    public async Task Watch_HistoryGone_Fails(string name)
    {
        using var server = new ScriptedServer(
            Reply.Binary(Encoding.UTF8.GetBytes($"{Begin}event: {name}\ndata: {{\"resume\":77}}\n\n"))
        );
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => CountAsync(client.WatchAsync("k", FromStart)));

        Assert.Equal((410, Contracts.ErrorTypes.Compacted), (failure.Status, failure.Type));
        Assert.Contains("77", failure.Message);
    }

    [Fact]
    public async Task Watch_RefusedAtTheBeginning_Fails()
    {
        using var server = new ScriptedServer(Reply.Problem(410, "compacted", outcome: null));
        using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() =>
            CountAsync(client.WatchAsync("k", new WatchOptions { FromRevision = 2 }))
        );

        Assert.Equal((410, Contracts.ErrorTypes.Compacted), (failure.Status, failure.Type));
        Assert.EndsWith("&from_revision=2", Assert.Single(server.Requests).Target);
    }

    [Fact]
    public async Task Watch_NodeFreezes_ContinuesElsewhere()
    {
        ScriptedServer? first = null;
        using ScriptedServer frozen = first = new(_ =>
        {
            first!.Probe = Reply.Silence;
            return Endless(Begin);
        });
        using ScriptedServer other = new(_ => Endless(Change(5, "a")));
        LineLogger log = new();
        await using RaftStoreClient client = Clients.Default([frozen.Endpoint, other.Endpoint], options =>
            options.LoggerFactory = log
        );

        Assert.Equal(5, (await client.WatchAsync("k", FromStart).FirstAsync()).Revision);
        Assert.Contains(log.Lines, line => line.Contains($"{frozen.Endpoint.Authority} does not respond"));
    }

    [Fact]
    public async Task Watch_KeysOnly_AsksForNoValues()
    {
        using ScriptedServer server = new(_ => Endless(Change(5, "a")));
        await using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        await client.WatchAsync("k", new WatchOptions { FromRevision = 5, KeysOnly = true }).FirstAsync();

        Assert.Contains("keys_only=true", server.Requests[0].Target);
    }

    // Defect: only a watch that had received a message waited for the restore.
    [Fact]
    public async Task Follow_AnotherClusterBeforeTheWatchHasBegun_WaitsAndSaysWhy()
    {
        LineLogger log = new();
        using ScriptedServer server = new(request =>
            !request.Target.StartsWith("/v1/watch") ? Reply.Json(200, "", "RaftStore-Revision: 4")
            : log.Lines.Any(line => line.Contains("keeps trying")) ? Endless(Change(5, "a"))
            : Reply.Problem(421, "wrong-cluster", "not-applied")
        );
        await using RaftStoreClient client = Clients.Default([server.Endpoint], options =>
            (options.ClusterId, options.UnreachableRounds, options.LoggerFactory) = (null, 2, log)
        );

        Assert.Equal([4, 5], await client.FollowAsync("k").Take(2).Select(view => view.Revision).ToListAsync());
    }

    [Fact]
    public async Task Watch_AllNodesDown_RaisesAnEventAndEndsAfterMaxOutage()
    {
        using ScriptedServer server = new(_ => Endless(Change(5, "a")));
        ManualClock clock = new();
        await using RaftStoreClient client = Clients.Default([server.Endpoint], options =>
            options.TimeProvider = clock
        );
        TaskCompletionSource told = new();
        client.StateChanged += (_, _) =>
            throw new InvalidOperationException("This must not keep the event from the next handler.");
        client.StateChanged += (_, change) =>
            _ = change.State == RaftStoreConnectionState.Disconnected && told.TrySetResult();
        await using IAsyncEnumerator<WatchUpdate> watch = client
            .WatchAsync("k", new WatchOptions { FromRevision = 5, MaxOutage = TimeSpan.FromMilliseconds(500) })
            .GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());

        server.Dispose();
        Task<bool> next = watch.MoveNextAsync().AsTask();
        await told.Task.WaitAsync(Eventually.Deadline);
        Assert.False(next.IsCompleted);

        await Eventually.HoldsAsync("the watch ends", () =>
        {
            clock.Advance(TimeSpan.FromMilliseconds(100));
            return Task.FromResult(next.IsCompleted);
        });
        Assert.True((await Clients.FailsAsync(() => next)).IsTransient);
    }

    [Fact]
    public async Task Watch_ClientDisposed_Ends()
    {
        using ScriptedServer server = new(_ => Endless(Change(5, "a")));
        RaftStoreClient client = Clients.Default([server.Endpoint]);
        await using IAsyncEnumerator<WatchUpdate> watch = client.WatchAsync("k", FromStart).GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());
        Task next = watch.MoveNextAsync().AsTask();

        await client.DisposeAsync();

        await Assert.ThrowsAsync<RaftStoreDisposedException>(() => next);
    }

    private static Reply Endless(string events) =>
        new(Encoding.UTF8.GetBytes($"HTTP/1.1 200 OK\r\n\r\n{events}"), ThenHang: true);

    internal static string Change(long revision, string value)
    {
        string value64 = Convert.ToBase64String(Encoding.UTF8.GetBytes(value));
        string item =
            $$"""{"key":"aw==","value":"{{value64}}","createRevision":5,"modRevision":{{revision}},"version":1}""";
        string data = $$"""{"revision":{{revision}},"events":[{"type":"put","item":{{item}}}]}""";
        return $"event: change\nid: {revision}\ndata: {data}\n\n";
    }

    private static async Task<int> CountAsync(IAsyncEnumerable<WatchUpdate> updates)
    {
        int count = 0;
        await foreach (WatchUpdate update in updates)
        {
            count += update.Changes.Count;
        }

        return count;
    }
}
