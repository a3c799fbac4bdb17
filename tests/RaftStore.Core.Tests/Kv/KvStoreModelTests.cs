using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests;

/// <summary>
/// Compares the store with the simplest possible one, over random commands with constant trimming of history.
/// </summary>
public sealed class KvStoreModelTests
{
    public static TheoryData<int, long, int, long, long, KvStatus[]> Runs =>
        new()
        {
            // seed, age of history in ms, percent of the quota for history, revisions kept at least, quota in bytes,
            // what must have happened
            { 1, 600_000, 25, 1_000, 8L << 30, [KvStatus.Done, KvStatus.ConditionFailed] },
            { 2, 500, 25, 5, 2_000_000, [KvStatus.Done, KvStatus.ConditionFailed] },
            { 3, 600_000, 50, 5, 8_000, [KvStatus.Done, KvStatus.ConditionFailed] },
            { 4, 0, 0, 0, 1_000, [KvStatus.Done, KvStatus.ConditionFailed, KvStatus.QuotaReached] },
            { 5, 1_000, 50, 30, 12_000, [KvStatus.Done, KvStatus.ConditionFailed] },
            { 6, 300, 100, 1, 1_500, [KvStatus.Done, KvStatus.ConditionFailed, KvStatus.QuotaReached] },
        };

    [Theory]
    [MemberData(nameof(Runs))]
    public void Store_RandomCommands_MatchesNaiveStore(
        int seed,
        long ageMs,
        int historyPercent,
        long minRevisions,
        long quotaBytes,
        KvStatus[] mustHappen
    )
    {
        KvLimits limits = new()
        {
            HistoryAgeMs = ageMs,
            HistoryPercent = historyPercent,
            MinHistoryRevisions = minRevisions,
            QuotaBytes = quotaBytes,
        };
        RandomCommands commands = new(seed);
        SortedSet<KvStatus> happened = [];
        KvStore store = Run(limits, commands, (_, _, result) => happened.Add(result.Status));

        Assert.Equal(mustHappen, happened);
        Assert.Equal(minRevisions < 1_000, store.Current.CompactedRevision > 0);
        Assert.True(store.Current.Revision > 300, $"only {store.Current.Revision} revisions were made");
    }

    [Theory]
    [InlineData(11, 12, 0, 4)]
    [InlineData(12, 30, 0, 4)]
    [InlineData(13, 25, 3, 1)]
    [InlineData(14, 60, 0, 5)]
    [InlineData(15, 60, 39, 5)]
    public void Store_Compacted_MatchesNaiveStore(int seed, int compactOneIn, int maxPauseMs, int historyKiB)
    {
        // While time stands still, a backlog lasts for many entries, so that later compactions and the policy interact
        // with it.
        KvLimits limits = new()
        {
            QuotaBytes = 100L * (historyKiB << 10),
            HistoryPercent = 1,
            HistoryAgeMs = 600_000,
            MinHistoryRevisions = 20,
        };
        RandomCommands commands = new(seed) { CompactOneIn = compactOneIn, MaxPauseMs = maxPauseMs };
        SortedSet<KvStatus> happened = [];
        int withBacklog = 0;
        Run(limits, commands, (naive, store, result) =>
        {
            happened.Add(result.Status);
            Assert.Equal(naive.CompactionBlocker, store.CompactionBlocker);
            withBacklog += store.HasBacklog() ? 1 : 0;
        });

        Assert.Equal(
            [KvStatus.Done, KvStatus.ConditionFailed, KvStatus.AlreadyCompacted, KvStatus.FutureRevision],
            happened
        );
        Assert.True(maxPauseMs > 0 || withBacklog > 50, $"there was a backlog at {withBacklog} entries only");
    }

    [Theory]
    [InlineData(21, 2, 8L << 30)]
    [InlineData(22, 2, 1_000)]
    [InlineData(23, 1, 8L << 30)]
    public void Store_RandomTransactions_MatchesNaiveStore(int seed, int transactOneIn, long quotaBytes)
    {
        KvLimits limits = new()
        {
            HistoryAgeMs = 500,
            MinHistoryRevisions = 5,
            QuotaBytes = quotaBytes,
        };
        RandomCommands commands = new(seed) { TransactOneIn = transactOneIn, CompactOneIn = 50 };
        HashSet<KvStatus> happened = [];
        int readItems = 0;
        Run(limits, commands, (naive, _, result) =>
        {
            happened.Add(result.Status);
            Assert.Equal(naive.Reads, ReadsOf(result));
            readItems += naive.Reads.Count;
            naive.Reads.Clear();
        });

        Assert.Contains(KvStatus.ComparisonFailed, happened);
        Assert.Equal(quotaBytes < 1 << 20, happened.Contains(KvStatus.QuotaReached));
        Assert.True(readItems > 10, $"only {readItems} items were read");
    }

    /// <summary>Applies a thousand commands to a new store and to its model, and compares them.</summary>
    private static KvStore Run(
        KvLimits limits,
        RandomCommands commands,
        Action<NaiveStore, KvStore, KvResult> afterEach
    )
    {
        NaiveStore naive = new(limits);
        KvState state = new(limits, versions: new VersionStore(segmentBytes: 512));
        KvStore store = new(state);
        for (int index = 1; index <= 1_000; index++)
        {
            long before = naive.Revision;
            byte[] command = commands.Next(before, out Func<NaiveStore, KvStatus> expected);
            naive.BeginEntry(commands.ClusterTimeMs);
            KvResult result = store.Apply(index, commands.ClusterTimeMs, command);
            Assert.Equal(expected(naive), result.Status);
            naive.EndEntry(
                naive.Revision == before ? 0 : naive.Retained().Count(version => version.ModRevision == naive.Revision)
            );
            Assert.Equal(naive.Revision, result.Revision);
            afterEach(naive, store, result);
            if (index % 10 == 0)
            {
                store.Publish();
                CompareSums(naive, state, store.Current);
            }

            if (index % 50 == 0)
            {
                CompareReads(naive, store.Current, commands);
            }
        }

        return store;
    }

    /// <summary>
    /// The items that the reads of a transaction returned. The item that a failed comparison saw does not count.
    /// </summary>
    private static IEnumerable<string> ReadsOf(KvResult transaction) =>
        transaction.Parts.SelectMany(part =>
            part is { Status: KvStatus.Done, Previous: { } item } ? [Bytes.Describe(item)] : ReadsOf(part)
        );

    private static void CompareSums(NaiveStore naive, KvState state, KvView view)
    {
        Assert.Equal((naive.Revision, naive.CompactedRevision), (view.Revision, view.CompactedRevision));
        Assert.Equal((naive.DroppedRevision, naive.OwedTrims), (view.Summary.DroppedRevision, view.Summary.OwedTrims));
        Assert.Equal(
            (naive.KeyCount, naive.StoredBytes, naive.ClusterTimeMs),
            (view.KeyCount, view.StoredBytes, view.ClusterTimeMs)
        );
        Assert.Equal(naive.Retained().Count(), state.Totals.Versions);
        Assert.Equal(
            naive.Retained().DistinctBy(version => Convert.ToHexString(version.Key)).Count(),
            view.Summary.EntryCount
        );

        // Writing a snapshot computes the hash again from the versions in memory, and loading it once more. No cluster
        // has a share of 100 percent.
        byte[] snapshot = SnapshotBytes.Write(view);
        Assert.True(view.Limits.HistoryPercent == 100 || view.Hash == SnapshotBytes.Load(snapshot).Current.Hash);
        Assert.Equal(
            naive.EventsAfter(view.WatchableRevision - 1).Select(version => version.Describe()),
            view.ChangesAfter(view.WatchableRevision - 1).Select(Bytes.Describe)
        );
        Assert.Equal(Math.Max(1, view.CompactedRevision), view.WatchableRevision);
        Assert.Equal(naive.HistoryBytes, state.HistoryBytes);
    }

    private static void CompareReads(NaiveStore naive, KvView view, RandomCommands commands)
    {
        long step = Math.Max(1, (view.Revision - view.CompactedRevision) / 12);
        for (long revision = view.CompactedRevision; revision <= view.Revision; revision += step)
        {
            KvRange range = commands.Range();
            string[] expected = [.. naive.List(range, revision).Select(version => version.Describe())];
            Assert.Equal(
                expected,
                view.List(range, revision, int.MaxValue, reverse: false).Items.Select(Bytes.Describe)
            );
            Assert.Equal(
                expected.Reverse(),
                view.List(range, revision, int.MaxValue, reverse: true).Items.Select(Bytes.Describe)
            );
            Assert.Equal(expected.Length, view.Count(range, revision));
            var page = view.List(range, revision, limit: 3, reverse: false);
            Assert.Equal(expected.Take(3), page.Items.Select(Bytes.Describe));
            Assert.Equal(expected.Length > 3, page.More);
            if (revision > 0)
            {
                CompareQueries(view, new RangeQuery(range) { Revision = revision }, (int)(revision % 5));
            }

            for (int key = 0; key < 24; key += 5)
            {
                byte[] name = Bytes.Numbered("k", key);
                bool found = view.TryGet(name, revision, out StoredItem item);
                Assert.Equal(naive.LiveAt(name, revision)?.Describe(), found ? Bytes.Describe(item) : null);
                Assert.Equal(naive.DeletedRevision(name, revision), view.DeletedRevision(name, revision));
            }
        }
    }

    private static void CompareQueries(KvView view, RangeQuery query, int limit)
    {
        List<StoredItem> all = view.List(query.Range, query.Revision, int.MaxValue, reverse: false).Items;
        query = query with
        {
            Limit = limit,
            Created = new RevisionBounds(query.Revision / 4, 0),
            Modified = new RevisionBounds(0, query.Revision - 1),
        };
        StoredItem[] allowed =
        [
            .. all.Where(item => item.CreateRevision >= query.Revision / 4 && item.ModRevision < query.Revision),
        ];
        foreach (RangeSortOrder order in Enum.GetValues<RangeSortOrder>())
        {
            IComparable Place(StoredItem item) =>
                order switch
                {
                    RangeSortOrder.Key => 0,
                    RangeSortOrder.Version => item.Version,
                    RangeSortOrder.CreateRevision => item.CreateRevision,
                    RangeSortOrder.ModRevision => item.ModRevision,
                    _ => Convert.ToHexString(item.Value.Span),
                };
            StoredItem[] rising = [.. allowed.OrderBy(Place)];
            StoredItem[] falling =
                order == RangeSortOrder.Key ? [.. allowed.Reverse()] : [.. allowed.OrderByDescending(Place)];
            foreach ((bool isDescending, StoredItem[] expected) in new[] { (false, rising), (true, falling) })
            {
                var response = view.Query(query with { Order = order, IsDescending = isDescending });

                Assert.Equal(
                    expected.Take(limit == 0 ? int.MaxValue : limit).Select(Bytes.Describe),
                    response.Items.Select(Bytes.Describe)
                );
                Assert.Equal((all.Count, limit > 0 && expected.Length > limit), (response.Count, response.More));
            }
        }
    }
}
