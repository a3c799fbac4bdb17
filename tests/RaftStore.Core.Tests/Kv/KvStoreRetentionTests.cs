using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests;

public sealed class KvStoreRetentionTests
{
    [Fact]
    public void History_ReachesItsAge_IsDropped()
    {
        KvStore store = Bytes.Store(new KvLimits { HistoryAgeMs = 1_000, MinHistoryRevisions = 1 });
        store.ApplyNext(PutCommand.Encode("a"u8, "1"u8));
        store.ApplyNext(PutCommand.Encode("a"u8, "2"u8), 100);
        store.ApplyNext(PutCommand.Encode("a"u8, "3"u8), 200);
        store.ApplyNext([], 999);
        Assert.Equal(0, store.Current.CompactedRevision);

        // Revision 1 ended at 0 ms, revision 2 at 100 ms, revision 3 at 200 ms, and revision 4 has not ended.
        store.ApplyNext([], 1_000);
        Assert.Equal(2, store.Current.CompactedRevision);
        Assert.True(store.Current.TryGet("a"u8, 2, out _));
        store.ApplyNext([], 1_100);
        Assert.Equal(3, store.Current.CompactedRevision);
        Assert.Throws<ArgumentOutOfRangeException>(() => store.Current.TryGet("a"u8, 2, out _));
        Assert.True(store.Current.TryGet("a"u8, 3, out StoredItem item));
        Assert.Equal("2", Bytes.Text(item.Value));
        store.ApplyNext([], 100_000);
        Assert.Equal(3, store.Current.CompactedRevision);
    }

    [Fact]
    public void History_NewestRevisions_AlwaysStay()
    {
        KvStore store = Bytes.Store(new KvLimits { HistoryAgeMs = 0, MinHistoryRevisions = 1_000 });
        for (int i = 1; i <= 1_001; i++)
        {
            store.ApplyNext(PutCommand.Encode("a"u8, "v"u8), i);
        }

        Assert.Equal(2, store.Current.CompactedRevision);
        Assert.True(store.Current.TryGet("a"u8, 2, out _));
        store.ApplyNext([], 5_000_000);
        Assert.Equal(2, store.Current.CompactedRevision);
    }

    [Fact]
    public void History_TooLarge_IsDroppedEarly()
    {
        const int ValueBytes = 1_000;
        KvState state = new(
            new KvLimits
            {
                QuotaBytes = 40_000,
                HistoryPercent = 25,
                MinHistoryRevisions = 2,
            }
        );
        KvStore store = new(state);
        for (int i = 0; i < 100; i++)
        {
            store.ApplyNext(PutCommand.Encode("a"u8, Incompressible.Bytes(ValueBytes)));
            Assert.True(state.HistoryBytes <= 10_000);
        }

        // Nine replaced versions of 1,081 bytes fit below the limit; a tenth does not.
        Assert.Equal(9 * (1 + ValueBytes + KvLimits.VersionOverheadBytes), state.HistoryBytes);
        Assert.Equal(1 + 100 - 9, store.Current.CompactedRevision);
        Assert.Equal(10 * (1 + ValueBytes), store.Current.StoredBytes);
    }

    [Fact]
    public void Tombstone_AtCompactedRevision_IsDropped()
    {
        KvStore store = Bytes.Store(new KvLimits { HistoryAgeMs = 0, MinHistoryRevisions = 1 });
        store.ApplyNext(PutCommand.Encode("a"u8, "1"u8));
        store.ApplyNext(DeleteCommand.Encode("a"u8));
        KvView before = store.Current;
        Assert.Equal((2, 1), (before.CompactedRevision, before.Summary.EntryCount));
        store.ApplyNext(PutCommand.Encode("b"u8, "1"u8));
        KvView after = store.Current;
        Assert.Equal((3, 1), (after.CompactedRevision, after.Summary.EntryCount));
        Assert.False(after.TryGet("a"u8, 3, out _));
        Assert.Equal(2, after.StoredBytes);

        // The earlier view still has everything.
        Assert.True(before.TryGet("a"u8, 2, out _));
        Assert.False(before.TryGet("a"u8, 3, out _));
    }

    [Fact]
    public void Trimming_AfterLongPause_DropsMoreButLimited()
    {
        const int Window = KvState.TrimsPerMs * KvState.TrimWindowMs;
        KvState state = new(new KvLimits { HistoryAgeMs = 1_000, MinHistoryRevisions = 0 });
        KvStore store = new(state);
        for (int i = 0; i < 3_000; i++)
        {
            store.ApplyNext(PutCommand.Encode(Bytes.Numbered("k", i % 10), "v"u8));
        }

        Assert.Equal(3_000, EventCount(state));
        store.ApplyNext([], 2_000);

        // The ten events that created the keys cost almost nothing.
        Assert.Equal((3_000 - Window - 11, Window + 12), (EventCount(state), store.Current.CompactedRevision));
        store.ApplyNext(PutCommand.Encode("x"u8, "v"u8), 2_000);
        Assert.Equal(Window + 14, store.Current.CompactedRevision);
        store.ApplyNext([], 2_003);
        Assert.Equal(Window + 14 + (3 * KvState.TrimsPerMs) + 1, store.Current.CompactedRevision);
        Assert.Equal(CompactionBlocker.Entries, store.CompactionBlocker);
    }

    [Fact]
    public void Trimming_LargeRevision_IsDroppedWholeAndMadeUpForLater()
    {
        KvState state = new(KvLimits.Default);
        KvStore store = new(state);
        for (int i = 0; i < 50; i++)
        {
            store.ApplyNext(PutCommand.Encode(Bytes.Numbered("k", i), "v"u8));
        }

        store.ApplyNext(DeleteRangeCommand.Encode(KvRange.From(default)));
        store.ApplyNext(CompactCommand.Encode(52));

        // An entry may drop sixteen events that created a key, or one other.
        Assert.Equal((84, 52, 50), (EventCount(state), store.Current.CompactedRevision, state.Totals.Keys));
        ApplyEmpty(store, 2);
        Assert.Equal((52, 49, 0), (EventCount(state), state.DroppedRevision, state.OwedTrims));
        ApplyEmpty(store, 1);
        Assert.Equal((0, 52, (50 * 16) - 14), (EventCount(state), state.DroppedRevision, state.OwedTrims));
        Assert.Equal((0, 0), (state.Totals.Keys, store.Current.StoredBytes));

        // A put drops two: its own share and the spare one.
        store.ApplyNext(PutCommand.Encode("x"u8, "v"u8));
        store.ApplyNext(CompactCommand.Encode(53));
        Assert.Equal((1, (47 * 16) - 14), (EventCount(state), state.OwedTrims));
        ApplyEmpty(store, 46);
        Assert.True(store.HasBacklog());
        ApplyEmpty(store, 1);
        Assert.Equal((0, 53, 0), (EventCount(state), state.DroppedRevision, state.OwedTrims));
        Assert.False(store.HasBacklog());
    }

    [Fact]
    public void Compact_RevisionInHistory_TakesEffectAtOnceAndDropsGradually()
    {
        KvState state = new(KvLimits.Default);
        KvStore store = new(state);
        for (int i = 1; i <= 20; i++)
        {
            store.ApplyNext(PutCommand.Encode(Bytes.Of(i % 2 == 0 ? "even" : "odd"), Bytes.Numbered("v", i)));
        }

        using KvReader before = store.OpenReader()!;
        KvResult result = store.ApplyNext(CompactCommand.Encode(16));
        Assert.Equal(new KvResult(KvStatus.Done, 21, 0, 0, null), result);
        KvView after = store.Current;
        Assert.Equal((16, 21, 4), (after.CompactedRevision, after.Revision, state.DroppedRevision));
        Assert.Equal(RevisionAvailability.Compacted, after.Past.Of(range: default, 15));
        Assert.Equal(RevisionAvailability.Readable, after.Past.Of(range: default, 16));
        Assert.Equal(RevisionAvailability.Readable, after.Past.Of(range: default, 21));
        Assert.Equal(RevisionAvailability.Future, after.Past.Of(range: default, 22));
        Assert.Throws<ArgumentOutOfRangeException>(() => after.TryGet("odd"u8, 15, out _));
        Assert.True(store.HasBacklog());

        // Every readable version is there at every step, and nothing else is there in the end.
        for (long bytes = after.StoredBytes; store.HasBacklog(); bytes = store.Current.StoredBytes)
        {
            AssertReadable(store.Current);
            ApplyEmpty(store, 1);
            Assert.True(store.Current.StoredBytes <= bytes);
        }

        AssertReadable(store.Current);
        Assert.Equal(7 * "v000000".Length + (4 * "even".Length) + (3 * "odd".Length), store.Current.StoredBytes);
        Assert.True(before.TryGet("odd"u8, 2, out StoredItem item));
        Assert.Equal("v000001", Bytes.Text(item.Value));

        static void AssertReadable(KvView view)
        {
            for (int revision = 16; revision <= 21; revision++)
            {
                Assert.True(view.TryGet("odd"u8, revision, out StoredItem odd));
                Assert.True(view.TryGet("even"u8, revision, out StoredItem even));
                Assert.Equal(revision, Math.Max(odd.ModRevision, even.ModRevision));
                Assert.Equal(revision - 1, Math.Min(odd.ModRevision, even.ModRevision));
            }
        }
    }

    [Fact]
    public void Compact_NearTombstone_KeepsOnlyReadableVersions()
    {
        for (int target = 2; target <= 6; target++)
        {
            KvStore store = new();
            store.ApplyNext(PutCommand.Encode("a"u8, "1"u8));
            store.ApplyNext(PutCommand.Encode("a"u8, "2"u8));
            store.ApplyNext(DeleteCommand.Encode("a"u8));
            store.ApplyNext(PutCommand.Encode("a"u8, "4"u8));
            store.ApplyNext(DeleteCommand.Encode("a"u8));
            store.ApplyNext(CompactCommand.Encode(target));
            ApplyEmpty(store, 5);
            Assert.False(store.HasBacklog());
            KvView view = store.Current;
            string?[] expected = [null, null, "1", "2", null, "4", null];
            for (int revision = target; revision <= 6; revision++)
            {
                Assert.Equal(
                    expected[revision],
                    view.TryGet("a"u8, revision, out StoredItem item) ? Bytes.Text(item.Value) : null
                );
            }

            // Of key "a": its version at the target revision, unless it is a tombstone, and everything after it.
            int[] storedBytes = [0, 0, 2 + 2 + 1 + 2 + 1, 2 + 1 + 2 + 1, 2 + 1, 2 + 1, 0];
            Assert.Equal(
                (storedBytes[target], storedBytes[target] == 0 ? 0 : 1),
                (view.StoredBytes, view.Summary.EntryCount)
            );
        }
    }

    [Fact]
    public void Compact_PastOrFutureRevision_ChangesNothing()
    {
        KvStore store = new();
        Assert.Equal(KvStatus.Done, store.ApplyNext(CompactCommand.Encode(0)).Status);
        Assert.Equal(KvStatus.AlreadyCompacted, store.ApplyNext(CompactCommand.Encode(0)).Status);
        Assert.Equal(KvStatus.FutureRevision, store.ApplyNext(CompactCommand.Encode(2)).Status);
        for (int i = 0; i < 5; i++)
        {
            store.ApplyNext(PutCommand.Encode("a"u8, "v"u8));
        }

        store.ApplyNext(CompactCommand.Encode(5));
        ApplyEmpty(store, 5);
        Assert.Equal(new KvResult(KvStatus.AlreadyCompacted, 6, 0, 0, null), store.ApplyNext(CompactCommand.Encode(5)));
        Assert.Equal(KvStatus.AlreadyCompacted, store.ApplyNext(CompactCommand.Encode(4)).Status);
        Assert.Equal(new KvResult(KvStatus.FutureRevision, 6, 0, 0, null), store.ApplyNext(CompactCommand.Encode(7)));
        Assert.Equal((5, 6, 4), (store.Current.CompactedRevision, store.Current.Revision, store.Current.StoredBytes));
        Assert.Equal(KvStatus.Done, store.ApplyNext(CompactCommand.Encode(6)).Status);
    }

    private static void ApplyEmpty(KvStore store, int entries)
    {
        for (int i = 0; i < entries; i++)
        {
            store.ApplyNext([], store.Current.ClusterTimeMs);
        }
    }

    private static long EventCount(KvState state) =>
        state.Versions.Events.End - state.Versions.FindEventAfter(ChangeId.EndOf(state.DroppedRevision));
}
