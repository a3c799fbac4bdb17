using System.Text;
using RaftStore.Kv.Mvcc;

namespace RaftStore.Kv.Tests.Mvcc;

/// <summary>The storage engine against a list of all changes ever made.</summary>
public sealed class VersionStoreTests : IDisposable
{
    private readonly VersionStore _store = new(segmentBytes: 8192);
    private readonly List<Change> _changes = [];
    private long _revision = 1;
    private int _ordinal;

    public void Dispose() => _store.Dispose();

    public static TheoryData<int, int, int> Workloads =>
        new()
        {
            { 1, 5, 3 },
            { 2, 300, 8 },
            { 3, 40_000, 600 },
        };

    [Theory]
    [MemberData(nameof(Workloads))]
    public void Store_RandomChangesAndReclaiming_MatchesTheModel(int seed, int keys, int changesPerRevision) =>
        ChangeAndCompare(seed, keys, changesPerRevision, rounds: 16);

    [Theory]
    [MemberData(nameof(Workloads))]
    [Trait("Category", "Extended")]
    public void Store_ManyMoreChanges_MatchesTheModel(int seed, int keys, int changesPerRevision) =>
        ChangeAndCompare(seed, keys, changesPerRevision, rounds: 40);

    private void ChangeAndCompare(int seed, int keys, int changesPerRevision, int rounds)
    {
        Random random = new(seed);
        for (int round = 0; round < rounds; round++)
        {
            // The store grows and shrinks in turns, so that nodes split and merge.
            for (int revision = 0; revision < 2400 / changesPerRevision; revision++)
            {
                NextRevision();
                for (int i = random.Next(2 * changesPerRevision); i >= 0; i--)
                {
                    string key = KeyOf(random.Next(keys));
                    Write(
                        key,
                        _store.Find(Encode(key)).IsLive && random.Next(4) == 0
                            ? null
                            : new string('v', random.Next(random.Next(50) == 0 ? 2000 : 30))
                    );
                }
            }

            if (round % 15 == 14)
            {
                NextRevision();
                Expected(ChangeId.Latest)
                    .Skip(random.Next(keys / 20))
                    .SkipLast(random.Next(3))
                    .ToList()
                    .ForEach(live => Write(live.Key, null));
            }

            CompareWithModel(random, keys);
            ReclaimBefore(random.NextInt64(Math.Max(1, _store.ReclaimedRevision), _revision + 2));
            CompareWithModel(random, keys);
        }
    }

    [Fact]
    public void Key_DeletedAndPutInOneRevision_KeepsBothChangesInOrder()
    {
        NextRevision();
        Write("k", "old");
        NextRevision();
        Write("z", "first");
        Write("k", null);
        Write("k", "new");

        Assert.Equal(["k=old", "z=first", "k=", "k=new"], Events().Select(change => $"{change.Key}={change.Value}"));
        Assert.Equal(
            ["k", "z"],
            Scan(KvRange.From(default), new ChangeId(3, 0), isReverse: false).Select(change => change.Key)
        );
        Assert.Equal(
            ["z"],
            Scan(KvRange.From(default), new ChangeId(3, 1), isReverse: false).Select(change => change.Key)
        );
        ReclaimBefore(4);
        Assert.Equal("new", Encoding.ASCII.GetString(_store.Find("k"u8).Live!.Value.Value));
        Assert.Equal(2, _store.Index.Root.Versions);
    }

    [Fact]
    public void Keys_Of64KiBThatDifferInTheLastBytes_AreKeptApart()
    {
        NextRevision();
        string[] keys =
        [
            .. Enumerable.Range(0, 300).Select(number => KeyOf(number).PadLeft(HardLimits.MaxKeyBytes, 'x')),
        ];
        Array.ForEach(keys, key => Write(key, "v"));
        Write(keys[7], null);
        ReclaimBefore(3);

        Assert.Equal(
            keys.Where(key => key != keys[7]),
            Scan(KvRange.From(default), ChangeId.Latest, isReverse: false).Select(change => change.Key)
        );
    }

    [Fact]
    public void Scan_StoreChangesBetweenItsBatches_SeesOnlyItsRevision()
    {
        NextRevision();
        Enumerable.Range(0, 2000).ToList().ForEach(number => Write(KeyOf(2 * number), "v"));
        Random random = new(4);
        foreach (bool isReverse in (bool[])[false, true])
        {
            ChangeId asOf = ChangeId.EndOf(_revision);
            List<Change> seen = Scan(KvRange.From(default), asOf, isReverse, betweenBatches: () =>
            {
                NextRevision();
                string key = KeyOf(random.Next(4000));
                Write(key, _store.Find(Encode(key)).IsLive ? null : "w");
                ReclaimBefore(asOf.Revision + 1);
            });
            Assert.Equal(isReverse ? Enumerable.Reverse(Expected(asOf)) : Expected(asOf), seen);
        }
    }

    [Fact]
    public void Read_OfAReclaimedRevision_Fails()
    {
        for (int i = 0; i < 2; i++)
        {
            NextRevision();
            Write("k", "v");
        }

        ReclaimBefore(4);

        Assert.Equal(1, Count(KvRange.From(default), ChangeId.EndOf(3)));
        Assert.Throws<RevisionCompactedException>(() => Count(KvRange.From(default), ChangeId.EndOf(2)));
        Assert.Throws<RevisionCompactedException>(() =>
            Scan(KvRange.From(default), new ChangeId(3, -1), isReverse: false)
        );
    }

    private static string KeyOf(int number) => $"k{number:D6}";

    private static byte[] Encode(string text) => Encoding.ASCII.GetBytes(text);

    private static Change Copy(in KvItemSpan item) =>
        new(
            Encoding.ASCII.GetString(item.Key),
            item.Version == 0 ? null : Encoding.ASCII.GetString(item.Value),
            item.Stamp
        );

    private static (long Versions, long LiveKeys, int Height) CheckCounts(IndexNode node)
    {
        (long Versions, long LiveKeys, int Height)[] children = node is InnerNode inner
            ? [.. inner.Children.Select(CheckCounts)]
            : [(node.Count, ((LeafNode)node).CountLive(node.Count), 0)];
        Assert.Equal(
            (node.Versions, node.LiveKeys),
            (children.Sum(child => child.Versions), children.Sum(child => child.LiveKeys))
        );
        Assert.True(node.Count > 0 || node.Parent is null);
        return (node.Versions, node.LiveKeys, Assert.Single(children.Select(child => child.Height).Distinct()) + 1);
    }

    private void NextRevision() => (_revision, _ordinal) = (_revision + 1, 0);

    private void Write(string key, string? value)
    {
        KeyLookupResult was = _store.Find(Encode(key));
        VersionMetadata stamp = new(
            value is null ? 0 : was.Live?.CreateRevision ?? _revision,
            _revision,
            value is null ? 0 : (was.Live?.Version ?? 0) + 1,
            Lease: _ordinal % 3 == 0 ? long.MinValue + _revision : 0,
            ClusterTimeMs: _revision * 1000,
            _ordinal++
        );
        _store.Append(was, Encode(key), new StoredValue(Encode(value ?? "")), stamp);
        _changes.Add(new Change(key, value, stamp));
    }

    private void ReclaimBefore(long revision)
    {
        while (_store.CanReclaim(revision, index: 0))
        {
            _store.ReclaimOldestEvent();
        }

        while (_store.IsFragmented(divisor: 16))
        {
            _store.MoveOneVersion();
        }
    }

    private List<Change> Expected(ChangeId asOf) =>
        [
            .. _changes
                .TakeWhile(change => !change.Stamp.Id.IsAfter(asOf))
                .Reverse()
                .DistinctBy(change => change.Key)
                .Where(change => change.Value is not null)
                .OrderBy(change => change.Key, StringComparer.Ordinal),
        ];

    private IEnumerable<Change> Events()
    {
        for (long position = _store.Events.Start; position < _store.Events.End; position++)
        {
            yield return Copy(_store.EventAt(position).AsSpan());
        }
    }

    private List<Change> Scan(KvRange range, ChangeId asOf, bool isReverse, Action? betweenBatches = null)
    {
        List<Change> seen = [];
        for (RangeScan scan = new(_store, range, asOf, isReverse); !scan.IsOver; betweenBatches?.Invoke())
        {
            // The visitor declines every fifth item, and is offered it again.
            int left = 4;
            scan.VisitBatch(
                (in KvItemSpan item) =>
                {
                    if (left-- > 0)
                    {
                        seen.Add(Copy(item));
                    }

                    return left >= 0;
                }
            );
        }

        return seen;
    }

    private void CompareWithModel(Random random, int keys)
    {
        CheckCounts(_store.Index.Root);
        Assert.True(
            _changes.Where(change => change.Stamp.ModRevision > _store.ReclaimedRevision).SequenceEqual(Events()),
            "the events differ"
        );
        long revision = random.NextInt64(_store.ReclaimedRevision, _revision + 1);
        ChangeId asOf = random.Next(2) == 0 ? ChangeId.EndOf(revision) : new ChangeId(revision + 1, random.Next(-1, 5));
        List<Change> all = Expected(asOf);
        for (int i = 0; i < 4; i++)
        {
            byte[] start = i == 0 ? [] : Encode(KeyOf(random.Next(keys)));
            KvRange range =
                i % 2 == 0 ? KvRange.From(start) : KvRange.Between(start, Encode(KeyOf(random.Next(keys + 1))));
            List<Change> expected = all.FindAll(change => range.Contains(Encode(change.Key)));
            Assert.Equal(expected.Count, Count(range, asOf));
            Assert.True(expected.SequenceEqual(Scan(range, asOf, isReverse: false)), "the scan differs");
            Assert.True(
                Enumerable.Reverse(expected).SequenceEqual(Scan(range, asOf, isReverse: true)),
                "the reverse scan differs"
            );
        }
    }

    /// <param name="Value">Null for a deletion.</param>
    private sealed record Change(string Key, string? Value, VersionMetadata Stamp);

    private long Count(KvRange range, ChangeId asOf) =>
        new RangeCursor(_store, new RangeQuery(range), asOf, new CostMeter()).Count();
}
