using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;
using static RaftStore.Kv.Tests.Support.SnapshotBytes;

namespace RaftStore.Kv.Tests.Snapshots;

/// <summary>A snapshot is loaded in parts, which other threads build.</summary>
public sealed class SnapshotPartTests
{
    private const int OffloadedPartBytes = 128 << 10;

    // With parts of 200 bytes, nearly every version begins one. With 3 keys, each key's history spans many.
    [Theory]
    [InlineData(200, 3)]
    [InlineData(200, 2000)]
    [InlineData(30_000, 40)]
    [InlineData(OffloadedPartBytes, 3)]
    [InlineData(OffloadedPartBytes, 2000)]
    public void Load_InManyParts_GivesAStoreThatBehavesTheSame(int partBytes, int keys)
    {
        Random random = new(partBytes + keys);
        using KvStore store = new();
        Apply(random, keys, 3000, store);
        KvSnapshotLoader loader = new() { PartBytes = partBytes, Offload = Task.Run };
        foreach (byte[] block in WriteCompressed(store).Chunk(10_000))
        {
            loader.Add(block);
        }

        using KvStore loaded = KvStore.FromSnapshot(loader);

        Assert.Equal(store.State.Totals, loaded.State.Totals);
        Assert.Equal(ChangesOf(store), ChangesOf(loaded));
        for (long revision = 1; revision <= store.Current.Revision; revision += 97)
        {
            Assert.Equal(
                store.Current.Count(Bytes.Range("k000001", "k001"), revision),
                loaded.Current.Count(Bytes.Range("k000001", "k001"), revision)
            );
        }

        // Reclaiming all history follows every tombstone's address, and empties the parts' segments.
        Apply(random, keys, 300, store, loaded);
        byte[] compact = CompactCommand.Encode(store.Current.Revision);
        ApplyToAll(compact, store, loaded);
        while (store.HasBacklog())
        {
            ApplyToAll([], store, loaded);
        }

        Assert.Equal(WriteCompressed(store), WriteCompressed(loaded));
    }

    [Fact]
    public void Load_HistoryAcrossAHugeGapInRevisions_ListsItsChangesInOrder()
    {
        Random random = new(1);
        using KvStore store = new();
        Apply(random, keys: 50, 2000, store);
        ApplyToAll(new BumpRevisionCommand(1L << 50).Encode().ToArray(), store);
        Apply(random, keys: 50, 1, store);

        using KvStore loaded = Reload(store);

        Assert.True(store.HasBacklog());
        Assert.Equal(ChangesOf(store), ChangesOf(loaded));
    }

    [Fact]
    public void Load_LargeSnapshot_LeavesTheVersionsToOtherThreads()
    {
        using KvStore store = new();
        Apply(new Random(1), keys: 100, 3000, store);
        byte[] snapshot = WriteCompressed(store);
        int offloaded = 0;
        KvSnapshotLoader loader = new()
        {
            PartBytes = OffloadedPartBytes,
            Offload = call =>
            {
                offloaded++;
                return Task.Run(call);
            },
        };

        loader.Add(snapshot);

        Assert.InRange(offloaded, snapshot.Length / OffloadedPartBytes, 2 * snapshot.Length / OffloadedPartBytes);
        Assert.Equal(store.Current.Hash, loader.Check().StateHash);
    }

    // Defect: each core held a long value, so a start took more memory than with one thread.
    [Fact]
    public void Load_ValuesLongerThanAllParts_AreLoadedOneAtATime()
    {
        using KvStore store = new();
        for (byte key = 0; key < 4; key++)
        {
            ApplyToAll(PutCommand.Encode([key], new byte[8 * OffloadedPartBytes]), store);
        }

        Task previous = Task.CompletedTask;
        KvSnapshotLoader loader = new(SnapshotLoadMode.Check)
        {
            PartBytes = OffloadedPartBytes,
            Offload = call =>
            {
                Assert.True(previous.IsCompleted);
                previous = Task.Run(() =>
                {
                    Thread.SpinWait(1_000_000);
                    call();
                });
                return previous;
            },
        };

        loader.Add(WriteCompressed(store));

        Assert.Equal(store.Current.Hash, loader.Check().StateHash);
        Assert.NotSame(Task.CompletedTask, previous);
    }

    [Theory]
    [InlineData(SnapshotLoadMode.Load)]
    [InlineData(SnapshotLoadMode.Check)]
    public void Load_BlockThatFailsOnAnotherThread_IsRefused(SnapshotLoadMode mode)
    {
        using KvStore store = new();
        byte[] value = new byte[0x1234];
        ApplyToAll(PutCommand.Encode("a"u8, value), store);
        Apply(new Random(1), keys: 100, 3000, store);
        byte[] snapshot = WriteCompressed(store);

        // The block now claims one byte more than it holds.
        snapshot[snapshot.AsSpan().IndexOf(StoredValue.Compress(value, new byte[value.Length]).Bytes)]++;
        KvSnapshotLoader loader = new(mode) { PartBytes = OffloadedPartBytes, Offload = Task.Run };

        Assert.Contains("invalid compressed value", Assert.Throws<FormatException>(() => loader.Add(snapshot)).Message);
        Assert.Throws<FormatException>(loader.Check);
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(0, 2)]
    [InlineData(1, 2)]
    public void EndLoading_OrdinalsWithARepeatOrAGap_AreRefused(int first, int second)
    {
        using VersionStore store = new();
        EventCounts history = new();
        foreach ((byte key, int ordinal) in ((byte, int)[])[(1, first), (2, second)])
        {
            store.Append(
                store.Find([key]),
                [key],
                default,
                new VersionMetadata(2, 2, 1, 0, 0, ordinal),
                isEvent: false
            );
            history.Add(revision: 2);
        }

        Assert.False(store.EndLoading(droppedRevision: 0, history));
    }

    private static string[] ChangesOf(KvStore store) =>
        [.. store.Current.ChangesAfter(store.Current.Summary.DroppedRevision).Select(Bytes.Describe)];

    /// <summary>Applies puts of all sizes, deletes, and transactions whose keys are not in order.</summary>
    private static void Apply(Random random, int keys, int count, params KvStore[] stores)
    {
        for (int i = 0; i < count; i++)
        {
            KvOperations operations = new();
            for (int left = random.Next(1, 4); left > 0; left--)
            {
                byte[] key = random.Next(50) == 0 ? [0] : Bytes.Numbered("k", random.Next(keys));
                if (random.Next(4) == 0)
                {
                    operations.Delete(new DeleteCommand(key));
                    continue;
                }

                int randomBytes = random.Next(500) == 0 ? 200_000 : 300;
                operations.Put(
                    new PutCommand(key, [.. Bytes.Random(random, 0, randomBytes), .. new byte[random.Next(2) * 500]])
                );
            }

            ApplyToAll(new KvTransaction([], operations, new KvOperations()).Encode().ToArray(), stores);
        }
    }

    private static void ApplyToAll(byte[] command, params KvStore[] stores)
    {
        foreach (KvStore store in stores)
        {
            store.Apply(store.Current.AppliedIndex + 1, store.Current.ClusterTimeMs + 1, command);
            store.Publish();
        }
    }
}
