using System.Collections.Immutable;
using RaftStore.Kv.Commands;
using RaftStore.Kv.History;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Store;
using RaftStore.Simulation.Tracing;
using Items = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace RaftStore.Simulation.Retentions;

/// <summary>
/// Keeps every revision for ever, and knows which ones a retention owes and an erasure forbids. Every read of the past
/// must be exact, or be refused by right. A real store supplies the changes of each new revision, and nothing older.
/// </summary>
/// <param name="cover">Is told of the rare situations that a check meets.</param>
internal sealed class RetentionModel(Action<string> cover) : IDisposable
{
    /// <summary>More than any version counts beside its key and value, with a tombstone and two notes.</summary>
    private const int OverheadBytes = 800;

    private readonly KvStore _store = KvStore.ForNewLog();

    // Indexed by revision; null for one that was skipped. An empty store is at revision 1.
    private readonly List<Revision?> _revisions =
    [
        .. Enumerable.Repeat(new Revision(Items.Empty.WithComparers(StringComparer.Ordinal), [], 0, default, null), 2),
    ];
    private readonly SortedDictionary<string, Promise> _promises = new(StringComparer.Ordinal);
    private readonly List<(string Prefix, long Before, long Index, bool HasValues)> _erasures = [];

    public KvView View => _store.Current;

    public void Dispose() => _store.Dispose();

    /// <summary>Applies the next entry.</summary>
    public KvResult Apply(long clusterTimeMs, ReadOnlySpan<byte> command)
    {
        using KvReader before = _store.OpenReader(ReaderKind.Node)!;
        KvResult result = _store.Apply(View.AppliedIndex + 1, clusterTimeMs, command);
        _store.Publish();
        string? message = null;
        if (CommandLayout.TryRead(command, out GuardedCommand guarded))
        {
            message = guarded.Guard?.Message;
            command = guarded.Inner;
        }

        bool isRevert = CommandLayout.TryRead(command, out RevertCommand revert);
        if (View.Revision > before.View.Revision)
        {
            ChangeNote? note = message is null ? null : new(message);
            if (isRevert)
            {
                note =
                    revert.Scope == RevertScope.Revision
                        ? new(message, revert.UnchangedSince)
                        : new(message, RevertedTo: Math.Max(1, revert.To));
            }

            AddRevision(before, note);
        }

        if (isRevert)
        {
            CheckRevert(revert, result, before.View);
        }
        else if (result.Status == KvStatus.Done)
        {
            TakePromise(command, before.View);
        }

        foreach ((string prefix, Promise promise) in _promises)
        {
            LetLapse(prefix, promise);
        }

        return result;
    }

    /// <summary>Reads a prefix at a revision in every way. The reader may be at any entry that was applied.</summary>
    public void Check(KvReader reader, string prefix, long revision)
    {
        KvView view = reader.View;
        KvRange range = RangeOf(prefix);
        string what = $"'{prefix}' at revision {revision}, after entry {view.AppliedIndex}";
        if (view.Past.Of(range, revision) != RevisionAvailability.Readable)
        {
            SimAssert.That(!IsOwed(prefix, revision, view), $"a retention has lost {what}");
            cover(IsErased(prefix, revision, view) ? "erased revision refused" : "revision beyond a retention refused");
            return;
        }

        SimAssert.That(
            !IsErased(prefix, revision, view, isCertain: true) && _revisions[(int)revision] is not null,
            $"{what} can be read"
        );
        RangeCursor cursor = reader.Read(new RangeQuery(range) { Revision = revision });
        string[] expected = ItemsAt(prefix, revision);
        string[] items = [.. cursor.Items().Select(item => $"{TextOf(item.Key)}={TextOf(item.Value)}")];
        long count;
        while (!cursor.TryCount(out count)) { }

        SimAssert.That(items.SequenceEqual(expected) && count == expected.Length, $"{what} has the wrong {count} keys");
        CheckLog(reader, prefix, revision, what);
        CheckTime(reader, prefix, revision, what);
        if (revision < view.Past.Dropped)
        {
            cover("revision read from a retention");
        }
    }

    private static KvRange RangeOf(string prefix) => KvRange.Prefix(Encoding.Latin1.GetBytes(prefix));

    private static string TextOf(ReadOnlyMemory<byte> bytes) => Encoding.Latin1.GetString(bytes.Span);

    private static bool IsWithin(string key, string prefix) => key.StartsWith(prefix, StringComparison.Ordinal);

    private string[] ItemsAt(string prefix, long revision) =>
        [
            .. _revisions[(int)revision]!
                .Items.Where(item => IsWithin(item.Key, prefix))
                .Select(item => $"{item.Key}={item.Value}"),
        ];

    /// <param name="isCertain">True to leave out the erasures that found no readable value, and so may hide nothing.</param>
    private bool IsErased(string prefix, long revision, KvView view, bool isCertain = false) =>
        _erasures.Exists(one =>
            one.Index <= view.AppliedIndex
            && (one.HasValues || !isCertain)
            && revision < one.Before
            && (IsWithin(prefix, one.Prefix) || IsWithin(one.Prefix, prefix))
        );

    private bool IsOwed(string prefix, long revision, KvView view) =>
        _revisions[(int)revision] is not null
        && !IsErased(prefix, revision, view)
        && _promises.Any(one =>
            IsWithin(prefix, one.Key) && one.Value.Index <= view.AppliedIndex && one.Value.From <= revision
        );

    private void AddRevision(KvReader before, ChangeNote? note)
    {
        Items items = _revisions[^1]!.Items;
        List<(string, int)> changes = [];
        Attribution attribution = default;
        using KvReader after = _store.OpenReader(ReaderKind.Node, before)!;
        after.VisitChanges(before.View.Revision, (in KvChangeSpan change) =>
        {
            StoredItem item = change.Item.ToItem();
            string key = TextOf(item.Key);
            changes.Add((key, key.Length + (items.GetValueOrDefault(key)?.Length ?? 0) + OverheadBytes));
            items = item.Version == 0 ? items.Remove(key) : items.SetItem(key, TextOf(item.Value));
            attribution = change.Item.Stamp.Attribution;
            return true;
        });
        _revisions.AddRange(new Revision?[View.Revision - _revisions.Count]);
        _revisions.Add(new Revision(items, [.. changes], View.ClusterTimeMs, attribution, note));
    }

    private void TakePromise(ReadOnlySpan<byte> command, KvView before)
    {
        if (CommandLayout.TryRead(command, out CompactCommand erase) && !erase.Prefix.IsEmpty)
        {
            string prefix = TextOf(erase.Prefix);
            bool hasValues = Enumerable
                .Range(1, (int)erase.Revision)
                .Any(number =>
                    _revisions[number]
                        ?.Changes.Any(change =>
                            IsWithin(change.Key, prefix)
                            && _revisions[number - 1]?.Items.ContainsKey(change.Key) == true
                            && number > before.Past.Oldest(KvRange.Only(Encoding.Latin1.GetBytes(change.Key)))
                        ) == true
                );
            _erasures.Add((prefix, erase.Revision, View.AppliedIndex, hasValues));
        }
        else if (CommandLayout.TryRead(command, out SetRetentionCommand set))
        {
            _promises.Remove(TextOf(set.Prefix), out Promise? earlier);
            if (set.MaxBytes > 0)
            {
                _promises[TextOf(set.Prefix)] = new(set.AgeMs, set.MaxBytes, earlier?.Index ?? View.AppliedIndex)
                {
                    From = earlier?.From ?? Math.Max(1, before.CompactedRevision),
                };
            }
        }
    }

    /// <summary>Gives up the revisions before the newest change that is too old, or does not fit.</summary>
    private void LetLapse(string prefix, Promise promise)
    {
        long bytes = 0;
        for (int number = _revisions.Count - 1; number > promise.From; number--)
        {
            long own = _revisions[number]
                ?.Changes.Where(change => IsWithin(change.Key, prefix))
                .Sum(change => change.Bytes)
                ?? 0;
            bytes += own;
            if (
                own > 0
                && (bytes > promise.MaxBytes || View.ClusterTimeMs - _revisions[number]!.ClusterTimeMs >= promise.AgeMs)
            )
            {
                promise.From = number;
            }
        }
    }

    private void CheckRevert(RevertCommand revert, KvResult result, KvView before)
    {
        string prefix = TextOf(revert.Prefix);
        bool isSkipped =
            revert.Scope == RevertScope.Revision && _revisions.ElementAtOrDefault((int)revert.UnchangedSince) is null;
        if (result.Status == KvStatus.AlreadyCompacted)
        {
            SimAssert.That(
                isSkipped || !IsOwed(prefix, revert.To, before),
                $"a retention cannot revert '{prefix}' to {revert.To}"
            );
        }
        else if (result.Status == KvStatus.Done && !isSkipped && revert.Scope != RevertScope.Key)
        {
            IEnumerable<string> keys =
                revert.Scope == RevertScope.Revision
                    ? _revisions[(int)revert.UnchangedSince]!
                        .Changes.Select(change => change.Key)
                        .Where(key => IsWithin(key, prefix))
                    : [prefix];
            foreach (string key in keys)
            {
                SimAssert.That(
                    !IsErased(key, revert.To, before, isCertain: true)
                        && ItemsAt(key, revert.To).SequenceEqual(ItemsAt(key, View.Revision)),
                    $"a revert of '{key}' does not give revision {revert.To}, which must be readable"
                );
            }

            if (revert.To < before.Past.Dropped && View.Revision > before.Revision)
            {
                cover(revert.IsWholeRevision ? "whole revision undone from a retention" : "revert from a retention");
            }
        }
    }

    private void CheckLog(KvReader reader, string prefix, long since, string what)
    {
        List<string> logged = [];
        for (long? until = reader.View.Revision; until is not null; )
        {
            ChangeLogPage page = new(reader, RangeOf(prefix), since, until.Value, maxRevisions: 40, maxChanges: 1000);
            while (page.Step()) { }

            logged.AddRange(
                page.Revisions.Select(one =>
                    Describe(
                        one.Revision,
                        one.Changes.Select(change => TextOf(change.Key)),
                        one.Attribution,
                        reader.View.NoteOf(one.Revision)
                    )
                )
            );
            until = page.Next;
        }

        List<string> expected = [];
        for (int number = (int)reader.View.Revision; number > since; number--)
        {
            string[] keys =
            [
                .. _revisions[number]?.Changes.Select(change => change.Key).Where(key => IsWithin(key, prefix)) ?? [],
            ];
            if (keys.Length > 0)
            {
                expected.Add(Describe(number, keys, _revisions[number]!.Attribution, _revisions[number]!.Note));
            }
        }

        SimAssert.That(
            logged.SequenceEqual(expected),
            $"the log of {what} is wrong: {logged.Except(expected).Concat(expected.Except(logged)).FirstOrDefault()}"
        );

        static string Describe(long revision, IEnumerable<string> keys, Attribution attribution, ChangeNote? note) =>
            $"{revision} {string.Join(' ', keys)} {attribution} {note?.Message} {note?.Undid} {note?.RevertedTo}";
    }

    /// <summary>The time of a revision must find that revision's keys, if the clocks leave no doubt.</summary>
    private void CheckTime(KvReader reader, string prefix, long revision, string what)
    {
        Revision one = _revisions[(int)revision]!;
        Revision? next = revision < reader.View.Revision ? _revisions[(int)revision + 1] : null;

        // A new leader's clock may give two revisions the same time, or reverse them.
        bool isAlone =
            one.Attribution.IsKnown
            && next?.ClusterTimeMs > one.ClusterTimeMs
            && next.Attribution.TimeMs - one.Attribution.TimeMs == next.ClusterTimeMs - one.ClusterTimeMs;
        (long first, long last) = reader.RevisionsAt(one.Attribution.TimeMs, RangeOf(prefix));
        if (isAlone && first == last && reader.View.Table<Kv.Tables.ClockView>().History.Periods.Length == 1)
        {
            SimAssert.That(
                last >= revision && ItemsAt(prefix, last).SequenceEqual(ItemsAt(prefix, revision)),
                $"the time of {what} finds {last}"
            );
        }
    }

    /// <param name="Changes">Each key, and an upper bound on what its change takes in history.</param>
    private sealed record Revision(
        Items Items,
        ImmutableArray<(string Key, int Bytes)> Changes,
        long ClusterTimeMs,
        Attribution Attribution,
        ChangeNote? Note
    );

    /// <param name="Index">The entry that created the retention.</param>
    private sealed record Promise(long AgeMs, long MaxBytes, long Index)
    {
        /// <summary>The oldest revision that must be readable.</summary>
        public long From { get; set; }
    }
}
