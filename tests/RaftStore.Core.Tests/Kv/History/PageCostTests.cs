using RaftStore.Kv.Commands;
using RaftStore.Kv.History;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.History;

/// <summary>What a page costs, in steps of a few hundred keys or changes.</summary>
public sealed class PageCostTests
{
    private static readonly KvRange Everything = KvRange.From(default);

    [Fact]
    public void ChangeLogPage_LongHistory_TakesNoMoreSteps()
    {
        Assert.Equal((4, 4), (CountPageSteps(revisions: 2000), CountPageSteps(revisions: 40_000)));

        static int CountPageSteps(int revisions)
        {
            using KvStore store = Fill(Enumerable.Range(0, revisions));
            using KvReader reader = store.OpenReader()!;
            ChangeLogPage page = new(
                reader,
                Everything,
                since: 0,
                reader.View.Revision,
                maxRevisions: 1000,
                maxChanges: 10
            );
            int steps = CountSteps(page.Step);
            Assert.Equal((1000, reader.View.Revision - 1000), (page.Revisions.Count, page.Next));
            return steps;
        }
    }

    [Theory]
    [InlineData(2000)]
    [InlineData(200_000)]
    public void ChangeLogPage_QuietPrefix_CostsOnlyItsOwnChanges(int others)
    {
        // Key 1 changes five times, far apart.
        using KvStore store = Fill(
            Enumerable.Range(0, others).Select(number => number % (others / 5) == 0 ? 1 : 1000 + (number % 5000))
        );
        using KvReader reader = store.OpenReader()!;
        ChangeLogPage page = new(
            reader,
            KvRange.Prefix(Bytes.Numbered("key", 1)),
            since: 0,
            reader.View.Revision,
            maxRevisions: 100,
            maxChanges: 10
        );

        Assert.InRange(CountSteps(page.Step), 1, 10);
        Assert.Equal((5, null), (page.Revisions.Count, page.Next));
    }

    [Fact]
    public void ChangeLogPage_MoreRevisionsThanOneSearchKeeps_ListsEachOnce()
    {
        using KvStore store = Fill(Enumerable.Range(0, 60_000).Select(number => number % 20 == 0 ? 1 : 2));
        using KvReader reader = store.OpenReader()!;
        List<long> listed = [];
        for (long? until = reader.View.Revision; until is not null; )
        {
            ChangeLogPage page = new(
                reader,
                KvRange.Only(Bytes.Numbered("key", 1)),
                since: 0,
                until.Value,
                maxRevisions: 5000,
                maxChanges: 0
            );
            CountSteps(page.Step);
            listed.AddRange(page.Revisions.Select(one => one.Revision));
            until = page.Next;
        }

        Assert.Equal(Enumerable.Range(0, 3000).Select(number => 2L + (20 * number)).Reverse(), listed);
    }

    [Fact]
    public void DiffPage_OneChangeAmongManyKeys_SkipsTheUnchangedOnes()
    {
        using KvStore store = Fill([.. Enumerable.Range(0, 40_000), 20_000]);
        using KvReader reader = store.OpenReader()!;
        DiffPage page = new(
            reader,
            Everything,
            (reader.View.Revision - 1, reader.View.Revision),
            maxKeys: 10,
            keysOnly: true
        );

        // A scan of all keys would take 157 steps.
        Assert.InRange(CountSteps(page.Step), 1, 3);
        Assert.Equal(Bytes.Numbered("key", 20_000), Assert.Single(page.Keys));
    }

    [Fact]
    public void Count_OfThePastAfterManyUpdates_TakesOneTimeSlice()
    {
        using KvStore store = Fill([.. Enumerable.Range(0, 40_000), .. Enumerable.Range(0, 40_001)]);
        using KvReader reader = store.OpenReader()!;

        Assert.True(reader.Read(new RangeQuery(Everything) { Revision = 40_001 }).TryCount(out long count));
        Assert.Equal(40_000, count);
    }

    [Fact]
    public void Count_OfThePastAmongRareCreationsAndDeletions_MatchesTheListing()
    {
        Random random = new(1);
        using KvStore store = Fill(Enumerable.Range(0, 3000));
        for (int index = 3001; index <= 40_000; index++)
        {
            // A few hot keys have versions in several leaves.
            byte[] key = Bytes.Numbered("key", random.Next(2) == 0 ? random.Next(10) * 300 : random.Next(3010));
            store.Apply(
                index,
                clusterTimeMs: 0,
                random.Next(1000) == 0 ? DeleteCommand.Encode(key) : PutCommand.Encode(key, "v"u8)
            );
        }

        store.Publish();
        using KvReader reader = store.OpenReader()!;
        for (int i = 0; i < 200; i++)
        {
            KvRange range = KvRange.From(Bytes.Numbered("key", random.Next(3000)));
            RangeQuery query = new(range) { Revision = random.NextInt64(1, reader.View.Revision) };
            RangeCursor cursor = reader.Read(query);
            long count = 0;
            CountSteps(() => !cursor.TryCount(out count));
            Assert.Equal(reader.Read(query).Items().Count(), count);
        }
    }

    private static KvStore Fill(IEnumerable<int> keys)
    {
        KvStore store = new();
        foreach ((int index, int key) in keys.Index())
        {
            store.Apply(
                index + 1,
                clusterTimeMs: 0,
                PutCommand.Encode(Bytes.Numbered("key", key), BitConverter.GetBytes(index))
            );
        }

        store.Publish();
        return store;
    }

    private static int CountSteps(Func<bool> step)
    {
        int steps = 1;
        while (step())
        {
            steps++;
        }

        return steps;
    }
}
