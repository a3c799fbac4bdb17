using RaftStore.Contracts;
using RaftStore.Kv.Commands;
using RaftStore.Services.Errors;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tenants;

/// <summary>
/// A well-behaved client that changes its own prefix, reads its history and reverts it. I18: changes have their true
/// time and author, a time finds its revision, and a revert restores its target in one revision.
/// </summary>
internal sealed class HistoryClient(ClientContext context, ServiceClient client)
{
    private const string Prefix = "own/config/";
    private const int Keys = 6;

    /// <summary>More than the client's prefix has revisions or keys.</summary>
    private const int PageLimit = 1000;

    /// <summary>How wrong a time may be although all clocks are right. A leader ignores a drift of 100 ms.</summary>
    private const int ToleranceMs = 150;

    private readonly RandomStream _random = context.RandomFor("history client");

    /// <summary>The committed changes of the prefix, up to <see cref="_knownRevision"/>.</summary>
    private readonly List<Change> _changes = [];
    private long _knownRevision = 1;

    private bool AreClocksRight => context.World.ClockErrorsMs.TrueForAll(errorMs => errorMs == 0);

    public async Task RunAsync()
    {
        Func<Task>[] actions =
        [
            WriteAsync,
            WriteAsync,
            WriteAsync,
            RevertAsync,
            RevertAsync,
            UndoAsync,
            CompareAsync,
            FindByTimeAsync,
        ];
        for (; !context.IsEnding; await context.DelayAsync(_random.Between(1, 100)))
        {
            await actions[_random.Below(actions.Length)]();
        }
    }

    private static string TextOf(ReadOnlyMemory<byte> bytes) => Encoding.ASCII.GetString(bytes.Span);

    private static string Describe(SortedDictionary<string, Change> items) =>
        string.Join(
            ", ",
            items.Values.Select(item => $"{item.Key}={item.Value}{(item.Lease == 0 ? "" : " with a lease")}")
        );

    /// <summary>Puts or deletes a key, and checks the time and the author in the log.</summary>
    /// <returns>The new revision; null if there is none, or if the write has failed.</returns>
    private async Task<long?> WriteAsync()
    {
        (long sentMs, DateTimeOffset sent) = (context.NowMs, context.World.TimeOfDay);
        (byte[] key, byte[] value) = (
            [.. Encoding.ASCII.GetBytes(Prefix), (byte)('a' + _random.Below(Keys))],
            [(byte)('0' + _random.Below(4))]
        );
        (bool isDelete, LeaseBinding lease) = (
            _random.OneIn(5),
            _random.OneIn(4) ? LeaseBinding.WithTtl(1000) : LeaseBinding.None
        );
        (KvResult result, Problem? problem) = await client.WriteAsync(
            (host, call) =>
                isDelete
                    ? host.Store.WriteAsync(call, new DeleteCommand(key))
                    : host.Store.WriteAsync(call, new PutCommand(key, value, lease: lease))
        );
        if (!context.Expect("a write", problem, sentMs) || (isDelete && result.Deleted == 0))
        {
            return null;
        }

        (DateTimeOffset received, long revision) = (context.World.TimeOfDay, result.Revision);
        if (
            await SendAsync("a log", () =>
                client.ListChangesAsync(Prefix, Moment.FromRevision(revision - 1), PageLimit)
            ) is
            { } log
        )
        {
            RevisionChanges logged = log.Revisions[^1];
            bool isFromAClock = context.World.ClockErrorsMs.Exists(errorMs =>
                logged.Time >= sent.AddMilliseconds(errorMs - ToleranceMs)
                && logged.Time <= received.AddMilliseconds(errorMs + ToleranceMs)
            );
            SimAssert.That(
                isFromAClock,
                $"revision {revision} has the time {logged.Time:O}, which no clock showed between {sent:O} and {received:O}"
            );
            SimAssert.That(
                (logged.Revision, logged.Author) == (revision, context.Profile.HasAccounts ? client.User : "anonymous"),
                $"{client.User} wrote revision {revision}, but the log has revision {logged.Revision} by {logged.Author}"
            );
        }

        return revision;
    }

    private async Task FindByTimeAsync()
    {
        long earliest = context.Reference.View.Revision;
        await context.DelayAsync(ToleranceMs);
        DateTimeOffset time = context.World.TimeOfDay;
        await context.DelayAsync(ToleranceMs);
        long? later = await WriteAsync();
        long sentMs = context.NowMs;
        (long revision, Problem? problem) = await client.FindRevisionAsync(Moment.FromTime(time));
        if (problem?.Type == ProblemType.TimeInDoubt)
        {
            // Cluster time follows the monotonic clocks, so their drift also causes doubt.
            SimAssert.That(
                !AreClocksRight || context.World.Profile.MaxDriftPercent > 0,
                $"all clocks are right, but: {problem.Detail}"
            );
            context.World.Coverage.Hit("time in doubt after a wrong clock");
        }
        else if (
            problem?.Type != ProblemType.Compacted
            && context.Expect("a read at a time", problem, sentMs)
            && AreClocksRight
        )
        {
            SimAssert.That(
                revision >= earliest && !(revision >= later),
                $"a read at {time:O} sees revision {revision}, but {earliest} was committed before then, and {later} was sent after"
            );
            context.World.Coverage.Hit("time found its revision");
        }
    }

    private async Task CompareAsync()
    {
        long older = DrawRevision();
        long newer = _random.Between(older, context.Reference.View.Revision);
        (Moment from, Moment to) = (Moment.FromRevision(older), Moment.FromRevision(newer));
        IReadOnlyList<byte[]>? diff = await SendAsync("a diff", () => client.DiffAsync(Prefix, from, to, PageLimit));
        ChangeLogResponse? log = await SendAsync("a log", () => client.ListChangesAsync(Prefix, from, PageLimit, to));
        if (diff is null || log is null)
        {
            return;
        }

        (SortedDictionary<string, Change> before, SortedDictionary<string, Change> after) = (
            ItemsAt(older),
            ItemsAt(newer)
        );
        IEnumerable<string> differing = before
            .Keys.Union(after.Keys)
            .Order(StringComparer.Ordinal)
            .Where(key => before.GetValueOrDefault(key)?.Value != after.GetValueOrDefault(key)?.Value);
        SimAssert.That(
            diff.Select(key => TextOf(key)).SequenceEqual(differing),
            $"the diff of [{Describe(before)}] and [{Describe(after)}] has {diff.Count} keys, or the wrong ones"
        );
        IEnumerable<(long, string)> logged = log
            .Revisions.Reverse()
            .SelectMany(revision => revision.Changes, (revision, change) => (revision.Revision, TextOf(change.Key)));
        SimAssert.That(
            logged.SequenceEqual(ChangesBetween(older, newer).Select(change => (change.Revision, change.Key))),
            $"the log from revision {older} to {newer} differs from the committed changes: [{string.Join(", ", logged)}]"
        );
        context.World.Coverage.Hit("diff and log compared with the committed changes", diff.Count > 0 ? 1 : 0);
    }

    private async Task RevertAsync()
    {
        Moment to = Moment.FromRevision(DrawRevision());
        if (await SendAsync("a preview", () => client.PreviewAsync(Prefix, to)) is not { } preview)
        {
            return;
        }

        await (_random.OneIn(3) ? WriteAsync() : Task.CompletedTask);
        (long sentMs, long? unchangedSince) = (context.NowMs, _random.OneIn(4) ? null : preview.Revision);
        (RevertResponse? done, Problem? problem) = await client.RevertAsync(Prefix, to, unchangedSince);
        if (problem?.Type == ProblemType.ConditionFailed)
        {
            SimAssert.That(
                ChangesBetween(preview.Revision, context.Reference.View.Revision).Any(),
                $"a revert fails without a change: {problem.Detail}"
            );
            context.World.Coverage.Hit("revert refused after a change");
        }
        else if (problem?.Type != ProblemType.Compacted && context.Expect("a revert", problem, sentMs))
        {
            CheckRevert(done!);
            SimAssert.That(
                unchangedSince is null || (done!.Puts, done.Deletes) == (preview.Puts, preview.Deletes),
                $"a revert makes {done!.Puts} puts and {done.Deletes} deletes, but its preview had {preview.Puts} and {preview.Deletes}"
            );
        }
    }

    private async Task UndoAsync()
    {
        Change[] recent = [.. ChangesBetween(0, context.Reference.View.Revision).TakeLast(Keys)];
        if (recent.Length == 0)
        {
            return;
        }

        long revision = recent[_random.Below(recent.Length)].Revision;
        HashSet<string> keys = [.. ChangesBetween(revision - 1, revision).Select(change => change.Key)];
        long sentMs = context.NowMs;
        (RevertResponse? done, Problem? problem) = await client.UndoAsync(Prefix, revision);
        if (problem?.Type == ProblemType.ConditionFailed)
        {
            SimAssert.That(
                ChangesBetween(revision, context.Reference.View.Revision).Any(change => keys.Contains(change.Key)),
                $"an undo of revision {revision} fails without a change: {problem.Detail}"
            );
        }
        else if (problem?.Type != ProblemType.Compacted && context.Expect("an undo", problem, sentMs))
        {
            CheckRevert(done!, keys);
            if (done!.Puts + done.Deletes > 0)
            {
                keys.IntersectWith(ChangesBetween(done.Revision - 1, done.Revision).Select(change => change.Key));
                SimAssert.That(
                    !ChangesBetween(revision, done.Revision - 1).Any(change => keys.Contains(change.Key)),
                    $"the undo of revision {revision} in revision {done.Revision} overwrites a later change"
                );
                context.World.Coverage.Hit("undo took back one revision");
            }
        }
    }

    /// <param name="scope">The only keys that may change; null for all.</param>
    private void CheckRevert(RevertResponse done, HashSet<string>? scope = null)
    {
        long changes = done.Puts + done.Deletes;
        long previous = changes > 0 ? done.Revision - 1 : done.Revision;
        (SortedDictionary<string, Change> target, SortedDictionary<string, Change> before) = (
            ItemsAt(done.To),
            ItemsAt(previous)
        );
        SortedDictionary<string, Change> expected = new(StringComparer.Ordinal);
        foreach (string key in target.Keys.Union(before.Keys))
        {
            bool hasLease =
                target.GetValueOrDefault(key) is { Lease: not 0 } || before.GetValueOrDefault(key) is { Lease: not 0 };
            if ((hasLease || scope?.Contains(key) == false ? before : target).GetValueOrDefault(key) is { } item)
            {
                expected.Add(key, item);
            }
        }

        string after = Describe(ItemsAt(done.Revision));
        SimAssert.That(
            after == Describe(expected) && ChangesBetween(previous, done.Revision).Count() == changes,
            $"a revert of [{Describe(before)}] to [{Describe(target)}] leaves [{after}] at revision {done.Revision}, and reports {changes} changes"
        );
        context.World.Coverage.Hit("revert restored a prefix", changes > 1 ? 1 : 0);
        context.World.Coverage.Hit("revert left keys with a lease", done.Leased > 0 ? 1 : 0);
    }

    /// <returns>Null if the request has failed, or if its history was compacted meanwhile.</returns>
    private async Task<T?> SendAsync<T>(string what, Func<Task<(T? Value, Problem? Problem)>> request)
        where T : class
    {
        long sentMs = context.NowMs;
        (T? value, Problem? problem) = await request();
        return problem?.Type != ProblemType.Compacted && context.Expect(what, problem, sentMs) ? value : null;
    }

    private long DrawRevision() =>
        _random.Between(context.Reference.View.CompactedRevision, context.Reference.View.Revision);

    private IEnumerable<Change> ChangesBetween(long older, long newer)
    {
        if (newer > _knownRevision)
        {
            _changes.AddRange(
                context
                    .Reference.Changes(_knownRevision, newer)
                    .Select(change => change.Item)
                    .Where(item => item.Key.Span.StartsWith(Encoding.ASCII.GetBytes(Prefix)))
                    .Select(item => new Change(
                        item.ModRevision,
                        TextOf(item.Key),
                        item.Version == 0 ? null : TextOf(item.Value),
                        item.Lease
                    ))
            );
            _knownRevision = newer;
        }

        return _changes.Where(change => change.Revision > older && change.Revision <= newer);
    }

    private SortedDictionary<string, Change> ItemsAt(long revision) =>
        new(
            ChangesBetween(0, revision)
                .GroupBy(change => change.Key, (_, changes) => changes.Last())
                .Where(last => last.Value is not null)
                .ToDictionary(last => last.Key),
            StringComparer.Ordinal
        );

    /// <param name="Value">Null for a deletion.</param>
    private sealed record Change(long Revision, string Key, string? Value, long Lease);
}
