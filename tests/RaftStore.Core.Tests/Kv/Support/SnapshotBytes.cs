using System.Buffers;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.Store;

namespace RaftStore.Kv.Tests.Support;

/// <summary>Snapshots in memory.</summary>
internal static class SnapshotBytes
{
    internal static byte[] Write(KvView view)
    {
        ArrayBufferWriter<byte> target = new();
        view.WriteSnapshot(target);
        return target.WrittenSpan.ToArray();
    }

    /// <summary>A node's own snapshot.</summary>
    internal static byte[] WriteCompressed(KvStore store)
    {
        ArrayBufferWriter<byte> target = new();
        using KvReader reader = store.OpenReader()!;
        reader.WriteCompressedSnapshot(target);
        return target.WrittenSpan.ToArray();
    }

    internal static KvStore Load(ReadOnlySpan<byte> bytes, SnapshotLoadMode mode = SnapshotLoadMode.Load)
    {
        KvSnapshotLoader loader = new(mode);
        loader.Add(bytes);
        return KvStore.FromSnapshot(loader);
    }

    /// <summary>A copy of a store, as a node has it after loading a snapshot.</summary>
    internal static KvStore Reload(KvStore store) => Load(WriteCompressed(store));

    internal static void AssertSame(KvView expected, KvView actual)
    {
        Assert.Equal(expected.Summary, actual.Summary);
        Assert.Equal(expected.KeyCount, actual.KeyCount);
        for (long revision = expected.CompactedRevision; revision <= expected.Revision; revision++)
        {
            Assert.Equal(Items(expected, revision), Items(actual, revision));
        }

        static IEnumerable<string> Items(KvView view, long revision) =>
            view.List(KvRange.From(default), revision, int.MaxValue, reverse: false).Items.Select(Bytes.Describe);
    }
}
