using System.Buffers;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using RaftStore.Kv;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Raft;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Tests.Harness;

/// <summary>Corrupts a node's state in ways that no entry could.</summary>
internal static class Tampering
{
    private const BindingFlags Hidden = BindingFlags.Instance | BindingFlags.NonPublic | BindingFlags.Public;

    /// <summary>Adds a revision that no write made. The next entry, which is written too, reveals it.</summary>
    public static void Corrupt(ReplicaCluster cluster, TestNode node)
    {
        cluster.Run(500);
        object state = typeof(KvStore).GetField("_state", Hidden)!.GetValue(node.Replica.Store)!;
        PropertyInfo revision = state.GetType().GetProperty("Revision", Hidden)!;
        revision.SetValue(state, (long)revision.GetValue(state)! + 1);
        cluster.Commit(cluster.Nodes.First(other => other.Status.Role == RaftRole.Leader), "corrupted", "x");
    }

    /// <summary>Flips a bit in the first key's value in memory, without updating any hash.</summary>
    public static void FlipBit(TestNode node)
    {
        using KvReader reader = node.Replica.OpenReader()!;
        reader
            .Read(new RangeQuery(KvRange.From(default)) { Limit = 1 })
            .Visit(
                (in KvItemSpan item) =>
                {
                    // The last byte is part of the value also if that is compressed.
                    MemoryMarshal.GetReference(StoredBytes(ref Unsafe.AsRef(in item))[^1..]) ^= 0x20;
                    return true;
                }
            );
    }

    /// <summary>Flips a bit in the last value of a snapshot file, and corrects the file's checksums.</summary>
    /// <returns>The original file.</returns>
    public static byte[] FlipBitOfSnapshot(MemoryFileSystem disk, string path)
    {
        byte[] whole;
        using (IFile file = disk.Open(path, FileOpenMode.Read))
        {
            whole = new byte[file.LengthBytes];
            file.Read(0, whole);
        }

        SnapshotStore store = SnapshotStore.OpenReadOnly(disk, path[..path.LastIndexOf('/')], ReplicaCluster.ClusterId);
        SnapshotFile snapshot = store.Latest!;
        ArrayBufferWriter<byte> content = new();
        using (SnapshotFileReader reader = store.OpenContent(snapshot))
        {
            for (ReadOnlyMemory<byte> block = reader.ReadBlock(); !block.IsEmpty; block = reader.ReadBlock())
            {
                content.Write(block.Span);
            }
        }

        byte[] altered = content.WrittenSpan.ToArray();
        altered[^1] ^= 0x20;
        ArrayBufferWriter<byte> rewritten = new();
        using SnapshotEncoder encoder = new(ReplicaCluster.ClusterId, snapshot.Metadata, bytes =>
            rewritten.Write(bytes)
        );
        encoder.Write(altered);
        encoder.Complete();
        Overwrite(disk, path, rewritten.WrittenSpan);
        return whole;
    }

    /// <summary>Flips a bit in a file, as a failing disk would.</summary>
    public static void FlipBitAt(MemoryFileSystem disk, string path, long offsetBytes)
    {
        byte[] one = new byte[1];
        using IFile file = disk.Open(path, FileOpenMode.ReadWrite);
        file.Read(offsetBytes, one);
        one[0] ^= 0x20;
        file.Write(offsetBytes, one);
    }

    /// <summary>Replaces a file's content, also for those who have it open.</summary>
    public static void Overwrite(MemoryFileSystem disk, string path, ReadOnlySpan<byte> bytes)
    {
        using IFile file = disk.Open(path, FileOpenMode.ReadWrite);
        file.Write(0, bytes);
    }

    /// <summary>Corrupts a node, and waits until it has noticed and has written the mark.</summary>
    public static void Quarantine(ReplicaCluster cluster, TestNode node)
    {
        Corrupt(cluster, node);
        cluster.RunUntil(() => node.Status.Divergence is not null, "the wrong node is quarantined", limitMs: 10_000);
        cluster.RunUntil(() => IsMarked(node), "the quarantine is written down", limitMs: 10_000);
    }

    /// <summary>Whether its next start would find the mark.</summary>
    public static bool IsMarked(TestNode node) => node.Disk.FileExists("data/quarantine.json");

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_stored")]
    private static extern ref ReadOnlySpan<byte> StoredBytes(ref KvItemSpan item);
}
