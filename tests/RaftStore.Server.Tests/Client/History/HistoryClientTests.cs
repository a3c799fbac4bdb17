using RaftStore.Client.Tests.Fakes;
using RaftStore.Contracts;

namespace RaftStore.Client.Tests.History;

/// <summary>The history against one server process, and against scripts for what a healthy node does not do.</summary>
public sealed class HistoryClientTests(NodeWithUsers node) : IClassFixture<NodeWithUsers>
{
    private readonly RaftStoreClient _store = node.Root;

    [Fact]
    public async Task Log_SeveralPages_ListsEveryRevisionWithItsAuthor()
    {
        await using RaftStoreClient app = node.Connect(options => options.Token = node.AppToken);
        long first = (await _store.PutAsync("app/log/a", "1")).Revision;
        await app.PutAsync("app/log/b", "1");
        await _store.DeleteRangeAsync(KeyRange.Prefix("app/log/"));
        KeyRange range = KeyRange.Prefix("app/log/");

        RevisionSummary[] all = await app
            .History.LogAsync(range, new LogOptions { PageSize = 1, MaxChanges = 1 })
            .ToArrayAsync();

        Assert.Equal(
            ["user root 0+2 Delete app/log/a app/log/", "token app 1+0 Put app/log/b ", "user root 1+0 Put app/log/a "],
            all.Select(revision =>
                $"{revision.Info!.AuthorKind} {revision.Info.Author} {revision.Puts}+{revision.Deletes} "
                + $"{revision.Changes[0].Kind} {revision.Changes.Single().Key} {revision.CommonPrefix}"
            )
        );
        Assert.Equal(
            2,
            await app
                .History.LogAsync(range, new LogOptions { PageSize = 1, Since = Moment.FromRevision(first) })
                .CountAsync()
        );
        Assert.Equal(1, await app.History.LogAsync(range, new LogOptions { MinDeletes = 2 }).CountAsync());
        Assert.Equal(2, await app.History.LogAsync(KeyRange.Only("app/log/a")).CountAsync());
        ReadOptions then = new() { At = Moment.FromRevision(all[1].Revision), WithLastChange = true };
        Assert.Equal(all[1].Info, (await app.GetAsync("app/log/b", then))!.LastChange);
    }

    [Fact]
    public async Task Reads_AtATime_SeeThatState()
    {
        await _store.PutAsync("at/k", "old");
        DateTimeOffset written = await TimeOfAsync();

        // Changes within one millisecond have the same time, and the leader's clock may be off by a little.
        long last = 0;
        await Eventually.HoldsAsync("the leader's clock has moved on", async () =>
        {
            last = (await _store.PutAsync("at/k", "old")).Revision;
            return await TimeOfAsync() > written.AddMilliseconds(2);
        });
        await _store.DeleteAsync("at/k");
        Moment at = Moment.FromTime(written);

        Assert.InRange((await _store.History.ResolveAsync(at)).Revision, 2, last - 1);
        Assert.Equal("old", (await _store.GetAsync("at/k", new ReadOptions { At = at }))!.Value.ToString());
        Assert.Single((await _store.ListAsync(KeyRange.Prefix("at/"), new ListOptions { At = at })).Entries);
        Assert.Single((await _store.ListPageAsync(KeyRange.Prefix("at/"), new ListOptions { At = at })).Entries);
        Assert.Equal(1, await _store.CountAsync(KeyRange.Prefix("at/"), new ListOptions { At = at }));
        await Assert.ThrowsAsync<ArgumentException>(() =>
            _store.GetAsync("at/k", new ReadOptions { At = at, Revision = 2 })
        );

        async Task<DateTimeOffset> TimeOfAsync() =>
            (await _store.GetAsync("at/k", new ReadOptions { WithLastChange = true }))!.LastChange!.Time;
    }

    [Fact]
    public async Task Diff_WriteBetweenPages_ComparesTheFirstPagesRevisions()
    {
        long from = (await _store.Txn().Put("diff/a", "1").Put("diff/b", "1").CommitAsync()).Revision;
        await _store.Txn().Put("diff/a", "2").Delete("diff/b").Put("diff/c", "3").CommitAsync();
        List<string> seen = [];

        await foreach (
            EntryDifference change in _store.History.DiffAsync(
                KeyRange.Prefix("diff/"),
                Moment.FromRevision(from),
                new() { PageSize = 1 }
            )
        )
        {
            seen.Add($"{change.Key} {change.Before?.Value}>{change.After?.Value}");
            await _store.PutAsync("diff/c", "later");
        }

        Assert.Equal(["diff/a 1>2", "diff/b 1>", "diff/c >3"], seen);
    }

    [Fact]
    public async Task Revert_AfterAPreview_IsAppliedOnlyIfThePrefixIsUnchanged()
    {
        Moment to = Moment.FromRevision((await _store.PutAsync("undo/a", "1")).Revision);
        await _store.Txn().Delete("undo/a").Put("undo/held", "1", TimeSpan.FromHours(1)).CommitAsync();
        RevertResult outdated = await _store.History.PreviewRevertAsync(KeyRange.Prefix("undo/"), to);
        await _store.PutAsync("undo/b", "1");

        RevertResult refused = await _store.History.RevertAsync(
            KeyRange.Prefix("undo/"),
            to,
            new RevertOptions { UnchangedSince = outdated.Revision }
        );
        RevertResult preview = await _store.History.PreviewRevertAsync(KeyRange.Prefix("undo/"), to);
        RevertResult done = await _store.History.RevertAsync(
            KeyRange.Prefix("undo/"),
            to,
            new RevertOptions { UnchangedSince = preview.Revision }
        );

        Assert.Equal((false, false, true), (refused.Applied, preview.Applied, done.Applied));
        Assert.Equal(
            (preview.Revision + 1, 1, 1, "undo/held"),
            (done.Revision, done.Puts, done.Deletes, Assert.Single(done.LeasedKeys).ToString())
        );
        Assert.Equal(
            ["undo/a", "undo/held"],
            (await _store.ListAsync("undo/")).Entries.Select(entry => entry.Key.ToString())
        );
    }

    [Fact]
    public async Task Revert_ToAnAgeAndSlowerThanTheTimeout_RepeatsTheSameRevision()
    {
        ManualClock clock = new();
        using ScriptedServer server = new(
            (_, before) =>
            {
                clock.Advance(TimeSpan.FromSeconds(before == 1 ? 30 : 0));
                return before == 0 ? Reply.Json(200, """{"revision":4,"compactedRevision":0}""")
                    : before == 1 ? Reply.Problem(504, "timeout", "unknown")
                    : Reply.Json(200, """{"revision":9,"to":4,"puts":1,"deletes":0,"leased":0,"leasedKeys":[]}""");
            }
        );
        await using RaftStoreClient client = Clients.OnClock(clock, TimeSpan.FromSeconds(10), server.Endpoint);

        RevertResult result = await client.History.RevertAsync(
            KeyRange.Prefix("p"),
            Moment.FromAge(TimeSpan.FromMinutes(10)),
            new RevertOptions { IdempotencyKey = "once" }
        );

        Assert.Equal(9, result.Revision);
        Assert.Matches(@"^/v1/revision\?prefix=p&at=\d{4}-.*Z$", server.Requests[0].Target);
        Assert.Equal(["""{"to":"4"}""", """{"to":"4"}"""], server.Requests.Skip(1).Select(request => request.BodyText));
    }

    [Fact]
    public async Task Log_CompactedBetweenPages_EndsUnlessItHasAStart()
    {
        using ScriptedServer server = new(request =>
            request.Target.Contains("until=5")
                ? Reply.Problem(410, "compacted", null)
                : Reply.Json(200, """{"since":2,"revisions":[],"next":5}""")
        );
        await using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        Assert.Empty(await client.History.LogAsync(KeyRange.All).ToArrayAsync());
        RaftStoreException failure = await Clients.FailsAsync(() =>
            client
                .History.LogAsync(KeyRange.All, new LogOptions { Since = Moment.FromRevision(2) })
                .ToArrayAsync()
                .AsTask()
        );
        Assert.Equal(RaftStoreErrorCode.Compacted, failure.Code);
    }

    [Fact]
    public async Task Resolve_TimeInDoubt_HasItsOwnCode()
    {
        using ScriptedServer server = new(Reply.Problem(409, "time-in-doubt", null));
        await using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        Assert.Equal(
            RaftStoreErrorCode.TimeInDoubt,
            (await Clients.FailsAsync(() => client.History.ResolveAsync(Moment.FromAge(TimeSpan.Zero)))).Code
        );
    }
}
