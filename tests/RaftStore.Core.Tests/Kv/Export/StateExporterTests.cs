using System.Buffers;
using System.Runtime.InteropServices;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Export;
using RaftStore.Kv.History;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.Export;

public sealed class StateExporterTests
{
    private const long StartMs = 1_800_000_000_000;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Export_WhileTheStoreChanges_ImportsAsTheSameState(int seed)
    {
        using KvStore store = new(new KvState(KvLimits.Default, versions: new VersionStore(segmentBytes: 512)));
        RandomCommands commands = new(seed) { CompactOneIn = 20, TransactOneIn = 4 };
        Apply(store, 0, new SetClockCommand(StartMs).Encode().Span);
        for (int round = 0; round < 40; round++)
        {
            using KvReader reader = store.Current.OpenReader();
            (KvStore imported, KvSnapshotInfo facts) = Copy(reader, Change);
            using (imported)
            {
                Assert.Equal(reader.View.Hash, facts.StateHash);
                Assert.Equal(Describe(reader.View), Describe(SnapshotBytes.Reload(imported).Current));
            }
        }

        void Change()
        {
            byte[] command = commands.Next(store.Current.Revision, out _);
            Apply(store, commands.ClusterTimeMs, command);
        }
    }

    [Fact]
    public void Export_WhileVersionsAreMoved_FollowsThem()
    {
        KvState state = new(KvLimits.Default, versions: new VersionStore(segmentBytes: 512));
        using KvStore store = new(state);
        int moves = 0;
        using (store.Current.OpenReader(ReaderKind.Node))
        {
            for (int i = 0; i < 3000; i++)
            {
                Apply(store, 0, PutCommand.Encode(Bytes.Numbered("k", i % 3 == 0 ? i : 0), Bytes.Numbered("v", i)));
            }

            Apply(store, 0, CompactCommand.Encode(store.Current.Revision));
            for (long ms = 100; store.HasBacklog(); ms += 100)
            {
                Apply(store, ms, []);
            }
        }

        using KvReader reader = store.Current.OpenReader();
        store.Reclaim(2900, isMemoryShort: true);
        state.Versions.Moved += (_, _, _) => moves++;
        using KvStore imported = Copy(reader, () => store.Reclaim(60, isMemoryShort: true)).Store;

        Assert.True(moves > 100, $"{moves} moves");
        Assert.Equal(Describe(reader.View), Describe(imported.Current));
    }

    [Fact]
    public void Import_TimeOfADroppedChange_IsCompacted()
    {
        using KvStore store = new();
        Apply(store, 0, new SetClockCommand(StartMs).Encode().Span);
        Apply(store, 10_000, Guards.As(3, PutCommand.Encode("k"u8, "old"u8)).Span);
        Apply(store, 20_000, PutCommand.Encode("k"u8, new byte[1000]));
        using KvReader reader = store.Current.OpenReader();
        using KvStore imported = Copy(reader, () => { }).Store;
        using KvReader after = imported.Current.OpenReader();

        Assert.Equal(StartMs + 20_000, imported.Current.AttributionOf("k"u8).TimeMs);
        Assert.True(after.RevisionsAt(StartMs + 15_000).Last < imported.Current.CompactedRevision);
    }

    [Fact]
    public void VisitValues_BitFlippedInMemory_Throws()
    {
        KvState state = new(KvLimits.Default);
        using KvStore store = new(state);
        Apply(store, 0, PutCommand.Encode("k"u8, "v"u8));
        MemoryMarshal.GetReference(state.Versions.Find("k"u8).Live!.Value.Value) ^= 1;
        using KvReader reader = store.Current.OpenReader();

        Assert.Throws<KvInvariantException>(() => Copy(reader, () => { }));
    }

    private static void Apply(KvStore store, long timeMs, ReadOnlySpan<byte> command) =>
        store.ApplyNext(command, timeMs);

    internal static (KvStore Store, KvSnapshotInfo Facts) Copy(KvReader reader, Action betweenSteps)
    {
        using StateExporter exporter = new(reader);
        (List<StoredItem> items, ArrayBufferWriter<byte> annex) = ([], new());
        ItemVisitor collect = (in KvItemSpan item) =>
        {
            items.Add(item.ToItem());
            return true;
        };
        foreach (
            object? _ in exporter.Prepare().Concat(exporter.VisitValues(collect)).Concat(exporter.WriteAnnex(annex))
        )
        {
            betweenSteps();
        }

        Assert.Equal(items.Select(item => item.ModRevision).Order(), items.Select(item => item.ModRevision));
        using StateImporter importer = new(checksOnly: false);
        Queue<byte[]> blocks = new([.. annex.WrittenSpan.ToArray().Chunk(7), []]);
        importer.UseAnnex(() => blocks.Dequeue());
        foreach (StoredItem item in Enumerable.Reverse(items))
        {
            importer.AddKey(
                [.. item.Key.Span, .. item.Value.Span],
                item.Key.Length,
                item.CreateRevision,
                item.ModRevision,
                item.Version,
                item.Lease
            );
        }

        (KvStore? store, KvSnapshotInfo facts) = importer.Complete(reader.View.Revision);
        return (store!, facts);
    }

    private static string[] Describe(KvView view) =>
        [
            .. view.ItemsAt(view.Revision)
                .Select(item => $"{Bytes.Describe(item)} {view.AttributionOf(item.Key.Span)}"),
            .. view
                .Summary.Tables.Filled.Where(table => table is not (ClockView or DroppedDeletionView))
                .Select(table => $"{table.Id} {table.Hash}"),
            $"{view.Revision} {view.AppliedIndex} {view.ClusterTimeMs} {view.LiveBytes}",
        ];
}
