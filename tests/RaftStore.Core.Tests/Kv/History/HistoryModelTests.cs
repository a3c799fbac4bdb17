using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.History;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.History;

/// <summary>
/// Reverts, previews, diffs and logs of random histories, compared with <see cref="NaiveHistory"/>. The store changes
/// between the steps of a page.
/// </summary>
public sealed class HistoryModelTests
{
    private const long StartMs = 1_700_000_000_000;
    private const int Rounds = 250;

    private static readonly string[] Prefixes = ["", "", "a", "b", "b000", "b0001", "c", "d"];

    // The long values are compressed, and differ only in their last byte.
    private static readonly string[] Values = ["", "x", "y", new string('z', 400) + "1", new string('z', 400) + "2"];

    private static readonly KvRange[] SomeKeys =
    [
        Bytes.Range("a000050", "b000120"),
        Bytes.Range("b000150", "b000151"),
        Bytes.Range("b000180", "e"),
    ];

    private readonly NaiveHistory _model = new();
    private readonly HashSet<string> _seen = [];
    private KvStore _store = new(new KvState(KvLimits.Default, versions: new VersionStore(segmentBytes: 4096)));
    private Random _random = new(0);
    private int _keysPerPrefix;

    private KvView View => _store.Current;

    // The last case has enough keys for an index of three levels.
    [Theory]
    [InlineData(1, 300)]
    [InlineData(5, 300)]
    [InlineData(3, 600)]
    [InlineData(4, 6000)]
    public void History_RandomCommands_MatchesNaiveHistory(int seed, int keysPerPrefix)
    {
        (_random, _keysPerPrefix) = (new Random(seed), keysPerPrefix);
        new Step(new SetClockCommand(StartMs).ToBytes()).ApplyTo(_store);
        Array.ForEach([1, 2], id => Apply(new GrantLeaseCommand(id, TtlMs: 60_000).Encode()));
        foreach (
            string[] keys in "abc"
                .SelectMany(letter => Enumerable.Range(0, keysPerPrefix).Select(number => KeyOf(letter, number)))
                .Chunk(100)
        )
        {
            Put(keys, lease: 0);
        }

        // Most of the index is then older than any revision that can be read.
        Apply(CompactCommand.Encode(View.Revision));
        Action[] actions = [Write, Write, Write, CheckRevert, CheckRevert, CheckUndo, CheckDiff, CheckLog];
        for (int round = 1; round <= Rounds; round++)
        {
            actions[_random.Next(actions.Length)]();
            _store = round % 60 == 0 ? SnapshotBytes.Load(SnapshotBytes.Write(View)) : _store;
        }

        Assert.Equal(
            _model.Items.Select(pair => (pair.Key, pair.Value)),
            View.ItemsAt(View.Revision).Select(item => (Bytes.Text(item.Key), Naive(item)))
        );
        Assert.Equal(
            ["diff had pages", "leased keys left", "log had pages", "refused", "reverted", "undo refused", "undone"],
            _seen.Order(StringComparer.Ordinal)
        );
    }

    private static string KeyOf(char letter, int number) => Bytes.Text(Bytes.Numbered($"{letter}", number));

    private static NaiveItem Naive(StoredItem item) => new(Bytes.Text(item.Value), item.Lease);

    private static KvRange RangeOf(string prefix) => KvRange.Prefix(Bytes.Of(prefix));

    private void Write()
    {
        // Half of the writes meet among the first keys. Some create keys after the last one.
        (char letter, int first) = (
            "abc"[_random.Next(3)],
            _random.Next(_random.Next(2) == 0 ? 200 : _keysPerPrefix + 50)
        );
        int count = 1 + _random.Next(_random.Next(3) == 0 ? 100 : 4);
        string[] keys = [.. Enumerable.Range(first, count).Select(number => KeyOf(letter, number))];
        long lease = _random.Next(1, 3);
        switch (_random.Next(12))
        {
            case < 5:
                _random.Shuffle(keys);
                Put(keys, lease: 0);
                break;
            case < 8:
                Put(keys, lease);
                break;
            case < 10:
                Apply(DeleteRangeCommand.Encode(Bytes.Range(keys[0], KeyOf(letter, first + count))));
                Record(keys.Where(_model.Items.ContainsKey).Select(key => (key, (NaiveItem?)null)));
                break;
            case 10:
                Apply(new RevokeLeaseCommand(lease).Encode());
                Record(
                    _model.Items.Where(pair => pair.Value.Lease == lease).Select(pair => (pair.Key, (NaiveItem?)null))
                );
                Apply(new GrantLeaseCommand(lease, TtlMs: 60_000).Encode());
                break;
            default:
                Apply(CompactCommand.Encode((View.CompactedRevision + DrawRevision()) / 2));
                break;
        }
    }

    private void Put(string[] keys, long lease)
    {
        (string Key, NaiveItem? Item)[] writes =
        [
            .. keys.Select(key => (key, (NaiveItem?)new NaiveItem(Values[_random.Next(Values.Length)], lease))),
        ];
        KvOperations puts = new();
        foreach ((string key, NaiveItem? item) in writes)
        {
            puts.Put(
                new PutCommand(
                    Bytes.Of(key),
                    Bytes.Of(item!.Value),
                    lease: lease == 0 ? LeaseBinding.None : LeaseBinding.Of(lease)
                )
            );
        }

        Apply(puts.ToTransaction().Encode());
        Record(writes);
    }

    private void CheckRevert()
    {
        (string prefix, long to, long previewed) = (DrawPrefix(), DrawRevision(), View.Revision);
        CheckPreview(prefix, to);
        bool isConditional = _random.Next(3) > 0;
        for (int writes = _random.Next(3); writes > 0; writes--)
        {
            Write();
        }

        (long before, bool isCompacted) = (View.Revision, to < View.CompactedRevision);

        KvResult result = Apply(
            new RevertCommand(Bytes.Of(prefix), to, isConditional ? previewed : long.MaxValue).Encode()
        );

        (string Key, NaiveItem? Item)[] plan =
            result.Status == KvStatus.Done ? _model.PlanRevert(prefix, to, before) : [];
        Record(plan);
        Assert.Equal(isCompacted, result.Status == KvStatus.AlreadyCompacted);
        if (result.Status == KvStatus.RangeChanged)
        {
            // Keys that have a lease whenever they exist must not fail the condition.
            Assert.True(isConditional);
            Assert.Contains(_model.ChangesBetween(prefix, previewed, before), change =>
                change.HasVersionWithoutLease || _model.Compare(change.Key, to, before)[0].Before?.Lease == 0
            );
            _seen.Add("refused");
        }
        else if (!isCompacted)
        {
            Assert.Equal((KvStatus.Done, View.Revision), (result.Status, result.Revision));
            Assert.Equal(
                (plan.Count(write => write.Item is not null), plan.Count(write => write.Item is null)),
                ((int)result.Version, (int)result.Deleted)
            );
            Assert.Equal(_model.PlanRevert(prefix, to, isConditional ? previewed : before), plan);
            Assert.DoesNotContain(_model.Compare(prefix, previewed, before), change =>
                isConditional && change.HasVersionWithoutLease
            );
            Assert.All(plan, write =>
                Assert.Equal(
                    write.Item,
                    View.TryGet(Bytes.Of(write.Key), View.Revision, out StoredItem item) ? Naive(item) : null
                )
            );
            See("reverted", plan.Length > 0);
        }
    }

    private void CheckUndo()
    {
        string prefix = DrawPrefix();
        long now = View.Revision;
        long revision = DrawRevision() + 1;

        KvResult result = Apply(RevertCommand.Undo(Bytes.Of(prefix), revision).Encode());

        if (revision > now)
        {
            Assert.Equal(KvStatus.FutureRevision, result.Status);
            return;
        }

        NaiveChange[] changes = [.. _model.ChangesBetween(prefix, revision - 1, revision)];
        HashSet<string> later = [.. _model.ChangesBetween(prefix, revision, now).Select(change => change.Key)];
        if (result.Status == KvStatus.RangeChanged)
        {
            Assert.Contains(changes, change => later.Contains(change.Key));
            _seen.Add("undo refused");
            return;
        }

        NaiveChange[] undone = [.. changes.Where(change => change.Differs && !change.HasLease)];
        Record(undone.Select(change => (change.Key, change.Before)));
        Assert.Equal((KvStatus.Done, undone.Length), (result.Status, (int)(result.Version + result.Deleted)));
        Assert.DoesNotContain(undone, change => later.Contains(change.Key));
        Assert.All(undone, change =>
            Assert.Equal(
                change.Before,
                View.TryGet(Bytes.Of(change.Key), View.Revision, out StoredItem item) ? Naive(item) : null
            )
        );
        See("undone", undone.Length > 0 && later.Count > 0);
    }

    private void CheckPreview(string prefix, long to)
    {
        using KvReader reader = _store.OpenReader()!;
        RevertPreview preview = new(reader, new RevertCommand(Bytes.Of(prefix), to));
        Run(preview.Step);

        NaiveChange[] written = _model.Compare(prefix, to, reader.View.Revision);
        (string Key, NaiveItem? Item)[] plan = _model.PlanRevert(prefix, to, reader.View.Revision);
        string[] leased = [.. written.Where(change => change.Differs && change.HasLease).Select(change => change.Key)];
        Assert.Equal<long>(
            [plan.Count(write => write.Item is not null), plan.Count(write => write.Item is null), leased.Length],
            [preview.Puts, preview.Deletes, preview.Leased]
        );
        Assert.Equal(
            written.Sum(change => 8 + ((change.Key.Length + (change.Before?.Value.Length ?? 0)) / 128)),
            preview.Cost
        );
        Assert.Equal(leased.Take(RevertPreview.MaxLeasedKeys), preview.LeasedKeys.Select(key => Bytes.Text(key)));
        See("leased keys left", leased.Length > 0);
    }

    private void CheckDiff()
    {
        using KvReader reader = OpenReader();
        (string prefix, long from, long to, int maxKeys) = (
            DrawPrefix(),
            DrawRevision(),
            DrawRevision(),
            _random.Next(1, 100)
        );
        List<string> keys = [];
        DiffCursor? next = null;
        do
        {
            DiffPage page = new(reader, RangeOf(prefix), (from, to), maxKeys, keysOnly: false, next);
            Run(page.Step);
            keys.AddRange(page.Keys.Select(key => Bytes.Text(key)));
            next = page.Next;
            Assert.InRange(page.Keys.Count, next is null ? 0 : maxKeys, maxKeys);
            See("diff had pages", next is not null);
        } while (next is not null);

        IEnumerable<NaiveChange> expected = _model
            .Compare(prefix, Math.Min(from, to), Math.Max(from, to))
            .Where(change => change.Differs);
        Assert.Equal(
            expected.Select(change => change.Key).Where(key => reader.View.Permissions.MayRead(Bytes.Of(key))),
            keys
        );
    }

    private void CheckLog()
    {
        using KvReader reader = OpenReader();
        (string prefix, long since, int maxRevisions, int maxChanges) = (
            DrawPrefix(),
            DrawRevision(),
            _random.Next(1, 4),
            _random.Next(6)
        );
        (long until, int minDeletes) = (Math.Max(since, View.Revision - _random.Next(4)), _random.Next(4) == 0 ? 2 : 0);
        List<LoggedRevision> logged = [];
        for (long? next = until; next is not null; )
        {
            ChangeLogPage page = new(reader, RangeOf(prefix), since, next.Value, maxRevisions, maxChanges)
            {
                MinDeletes = minDeletes,
            };
            Run(page.Step);
            logged.AddRange(page.Revisions);
            next = page.Next;
            Assert.InRange(page.Revisions.Count, next is null ? 0 : maxRevisions, maxRevisions);
            See("log had pages", next is not null);
        }

        IEnumerable<long> revisions = Enumerable
            .Range(0, (int)(until - since))
            .Select(age => until - age)
            .Where(revision =>
                Shown(revision) is [_, ..] shown && shown.Count(change => change.After is null) >= minDeletes
            );
        Assert.Equal(revisions, logged.Select(revision => revision.Revision));
        foreach (LoggedRevision revision in logged)
        {
            NaiveChange[] shown = Shown(revision.Revision);
            int deletes = shown.Count(change => change.After is null);
            Assert.Equal(
                (_model.AttributionOf(revision.Revision), shown.Length - deletes, deletes),
                (revision.Attribution, (int)revision.Puts, (int)revision.Deletes)
            );
            Assert.Equal(
                shown
                    .Take(maxChanges)
                    .Select(change =>
                        (change.Key, change.After is null, change.After?.Value.Length ?? 0, change.After?.Lease ?? 0)
                    ),
                revision.Changes.Select(change =>
                    (Bytes.Text(change.Key), change.Version == 0, change.ValueBytes, change.Lease)
                )
            );
            string shared = shown.Aggregate(shown[0].Key, (common, change) =>
                common[..common.AsSpan().CommonPrefixLength(change.Key)]
            );
            Assert.Equal(shown.Length > maxChanges ? Bytes.Of(shared) : null, revision.CommonPrefix);
        }

        NaiveChange[] Shown(long revision) =>
            [
                .. _model
                    .ChangesBetween(prefix, revision - 1, revision)
                    .Where(change => reader.View.Permissions.MayRead(Bytes.Of(change.Key))),
            ];
    }

    /// <summary>Half of the readers may read only parts of each prefix.</summary>
    private KvReader OpenReader()
    {
        KvReader reader = _store.OpenReader()!;
        AuthRole role = new(
            "some",
            [.. SomeKeys.Select(keys => new KeyPermission(keys, KeyAccess.Read))],
            AdminPermissions.None
        );
        reader.Restrict(View.For(_random.Next(2) == 0 ? AccountPermissions.All : AccountPermissions.Of([role])));
        return reader;
    }

    private void Run(Func<bool> step)
    {
        do
        {
            if (_random.Next(4) == 0)
            {
                Write();
            }
        } while (step());
    }

    private string DrawPrefix() => Prefixes[_random.Next(Prefixes.Length)];

    private long DrawRevision() => _random.NextInt64(View.CompactedRevision, View.Revision + 1);

    private void See(string situation, bool occurs) => _seen.UnionWith(occurs ? [situation] : []);

    /// <summary>
    /// Applies a command for one of a few accounts. Some entries are applied in the smallest slices, and reclaim no
    /// memory.
    /// </summary>
    private KvResult Apply(ReadOnlyMemory<byte> command) =>
        new Step(Guards.As(AccountAt(View.AppliedIndex + 1), command.Span).ToArray(), ElapsedMs: 3).ApplyTo(
            _store,
            sliceVersions: _random.Next(3) == 0 ? 1 : int.MaxValue
        );

    private static long AccountAt(long index) => 2 + (index % 5);

    /// <summary>Gives the model the writes of the last entry.</summary>
    private void Record(IEnumerable<(string Key, NaiveItem? Item)> writes)
    {
        _model.Write(writes, new Attribution(StartMs + View.ClusterTimeMs, AccountAt(View.AppliedIndex)));
        Assert.Equal(_model.Revision, View.Revision);
    }
}
