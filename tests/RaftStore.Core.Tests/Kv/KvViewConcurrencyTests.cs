using System.Buffers;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests;

/// <summary>
/// Readers on other threads use old revisions and snapshots while one thread applies entries and constantly drops
/// history.
/// </summary>
public sealed class KvViewConcurrencyTests
{
    private const int KeysOfARound = 40;
    private const int Rounds = 250;

    [Fact]
    public async Task Views_StoreChangesLater_StayUnchanged()
    {
        // A round writes its number to every key. At each revision that ends a round, all keys have the same number in
        // every view. In the middle of one, the first keys have one more than the others.
        // Freed versions are poisoned. With such small segments, versions also move and segments are unmapped all the
        // time.
        KvLimits limits = new() { HistoryAgeMs = 0, MinHistoryRevisions = 3 * KeysOfARound };
        using KvStore store = new(new KvState(limits, versions: new VersionStore(segmentBytes: 512)));
        using CancellationTokenSource written = new();
        Task<int>[] readers =
        [
            Task.Run(() => ReadRounds(store, seed: 1, written.Token)),
            Task.Run(() => ReadRounds(store, seed: 2, written.Token)),
            Task.Run(() => WriteSnapshots(store, written.Token)),
        ];
        long index = 0;
        for (int round = 1; round <= Rounds; round++)
        {
            byte[] value = Bytes.Of(round.ToString());
            for (int key = 0; key < KeysOfARound; key++)
            {
                index++;
                store.Apply(index, index, PutCommand.Encode(Bytes.Numbered("k", key), value));
                if (index % 7 == 0)
                {
                    store.Publish();
                }
            }
        }

        store.Publish();
        await written.CancelAsync();
        int[] checks = await Task.WhenAll(readers);
        Assert.All(checks, count => Assert.True(count > 0));
        Assert.Equal(1 + (Rounds * KeysOfARound), store.Current.Revision);
        Assert.True(store.Current.CompactedRevision >= store.Current.Revision - (3 * KeysOfARound) - 1);
    }

    private static int ReadRounds(KvStore store, int seed, CancellationToken written)
    {
        Random random = new(seed);
        Queue<KvReader> held = new();
        int checks = 0;
        while (checks < 50 || !written.IsCancellationRequested)
        {
            // Some views are kept long after the store has dropped the versions they use.
            held.Enqueue(store.OpenReader()!);
            using KvReader reader = held.Count > 20 ? held.Dequeue() : store.OpenReader()!;
            KvView view = reader.View;
            long revision = view.CompactedRevision + random.NextInt64(view.Revision - view.CompactedRevision + 1);
            CheckRound(view, revision);
            CheckRound(view, view.Revision);
            CheckRound(view, view.CompactedRevision);
            checks++;
        }

        return checks;
    }

    private static void CheckRound(KvView view, long revision)
    {
        long writes = Math.Max(0, revision - 1);
        long round = writes / KeysOfARound;
        long ahead = writes % KeysOfARound;
        List<StoredItem> items = view.List(KvRange.From(default), revision, 1_000, reverse: false).Items;
        Assert.Equal(round == 0 ? ahead : KeysOfARound, items.Count);
        Assert.Equal(items.Count, view.Count(KvRange.From(default), revision));
        for (int key = 0; key < items.Count; key++)
        {
            long expected = key < ahead ? round + 1 : round;
            Assert.Equal(expected.ToString(), Bytes.Text(items[key].Value));
            Assert.Equal(expected, items[key].Version);
        }
    }

    private static int WriteSnapshots(KvStore store, CancellationToken written)
    {
        int checks = 0;
        while (checks < 5 || !written.IsCancellationRequested)
        {
            using KvReader reader = store.OpenReader()!;
            KvView view = reader.View;
            ArrayBufferWriter<byte> target = new();
            view.WriteSnapshot(target, _ => Thread.Yield());
            Assert.Equal(view.Hash, SnapshotBytes.Load(target.WrittenSpan).Current.Hash);
            checks++;
        }

        return checks;
    }
}
