using System.Diagnostics;
using RaftStore.Kv.Commands;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests;

/// <summary>
/// No entry may hold up the entries after it. The limits are on events and allocated bytes, which do not depend on how
/// busy the machine is; the longest calls are printed.
/// </summary>
public sealed class KvStoreStallTests(ITestOutputHelper output)
{
    /// <summary>
    /// Maximum allocation of a call: the largest growth step of any array, and a thousand new headers.
    /// </summary>
    private const long MaxAllocatedBytes = 256 << 10;

    private long _longestTicks;
    private long _longestUncollectedTicks;
    private TimeSpan _pausesBefore = GC.GetTotalPauseDuration();

    [Fact]
    [Trait("Category", "Extended")]
    public void Compact_MillionVersionsOfOneKey_RunsInShortSlices()
    {
        const int Versions = 1_000_000;
        KvState state = new(KvLimits.Default);
        KvStore store = new(state);
        byte[] put = PutCommand.Encode("hot"u8, new byte[64]);
        for (int i = 0; i < Versions; i++)
        {
            Apply(store, state, 0, put);
        }

        Report($"writing {Versions} versions");
        Apply(store, state, 0, CompactCommand.Encode(store.Current.Revision));
        Report("the command");
        Assert.Equal((1 + Versions, Versions - 1), (store.Current.CompactedRevision, state.Totals.Versions));

        // One put per millisecond, as with 1,000 writes a second.
        long puts = 0;
        while (store.HasBacklog())
        {
            Apply(store, state, ++puts, put);
            Assert.True(store.Current.TryGet("hot"u8, 1 + Versions + puts, out StoredItem item));
            Assert.Equal(Versions + puts, item.Version);
        }

        Report($"dropping them during {puts} puts");
        Assert.InRange(puts, Versions / (KvState.TrimsPerMs + 2), Versions / KvState.TrimsPerMs);
        Assert.Equal((1 + puts) * ("hot".Length + 64), store.Current.StoredBytes);
    }

    [Fact]
    [Trait("Category", "Extended")]
    public void Compact_MillionVersionsOfManyKeys_RunsInShortSlices()
    {
        const int Keys = 50_000;
        const int Rounds = 10;
        KvState state = new(KvLimits.Default);
        KvStore store = new(state);
        for (int round = 0; round < Rounds; round++)
        {
            for (int key = 0; key < Keys; key++)
            {
                Apply(store, state, 0, PutCommand.Encode(Bytes.Numbered("k", key), "value"u8));
            }

            for (int part = 0; part < Keys; part += 10_000)
            {
                // The cost of ten thousand deletions is limited by their number, not by the slices tested here.
                KvRange range = Bytes.Range(Bytes.Numbered("k", part), Bytes.Numbered("k", part + 10_000));
                store.ApplyNext(DeleteRangeCommand.Encode(range));
            }
        }

        Report($"writing {Keys * Rounds} versions");
        Apply(store, state, 0, CompactCommand.Encode(store.Current.Revision));
        long timeMs = 0;
        while (store.HasBacklog())
        {
            timeMs += KvState.TrimWindowMs;
            store.ApplyNext([], timeMs);
        }

        // Revisions of ten thousand events are dropped whole, and the excess is made up for later.
        Assert.InRange(timeMs, 0, (2L * Keys * Rounds / KvState.TrimsPerMs) + 1_000);
        Assert.Equal((0, 0), (store.Current.StoredBytes, store.Current.Summary.EntryCount));
    }

    private void Apply(KvStore store, KvState state, long timeMs, byte[] command)
    {
        long events = state.Totals.Versions;
        long allocated = GC.GetAllocatedBytesForCurrentThread();
        int collections = GC.CollectionCount(0);
        long started = Stopwatch.GetTimestamp();
        store.ApplyNext(command, timeMs);
        long ticks = Stopwatch.GetTimestamp() - started;
        _longestTicks = Math.Max(_longestTicks, ticks);
        _longestUncollectedTicks =
            GC.CollectionCount(0) == collections ? Math.Max(_longestUncollectedTicks, ticks) : _longestUncollectedTicks;
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocated, 0, MaxAllocatedBytes);
        Assert.InRange(
            events - state.Totals.Versions,
            -1,
            (KvState.TrimsPerMs * KvState.TrimWindowMs) + KvState.SpareTrims
        );
    }

    private static double Ms(long ticks) => Stopwatch.GetElapsedTime(0, ticks).TotalMilliseconds;

    private void Report(string what)
    {
        TimeSpan pauses = GC.GetTotalPauseDuration();
        output.WriteLine(
            $"{what}: the longest call took {Ms(_longestTicks):F2} ms, without a garbage collection in it {Ms(_longestUncollectedTicks):F2} ms; "
                + $"collections paused {(pauses - _pausesBefore).TotalMilliseconds:F2} ms in all"
        );
        _longestTicks = 0;
        _longestUncollectedTicks = 0;
        _pausesBefore = pauses;
    }
}
