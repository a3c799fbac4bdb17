using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Invariants;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Rewrites a snapshot so that one value is different but every checksum is valid, including the state hash. A node
/// cannot detect this corruption without comparing its state with other nodes.
/// </summary>
internal static class SnapshotCorruptor
{
    /// <summary>Rewrites the newest snapshot in a data directory that is not in use.</summary>
    /// <returns>
    /// The changed version; null if there is no snapshot, or if it lacks an uncompressed value of
    /// <c>Workload.LastingKey</c>.
    /// </returns>
    public static CorruptKeyVersion? Rewrite(SimulatedDisk files, string dataPath)
    {
        using DataDirectory directory = files.OpenDataDirectory(dataPath);
        ClusterId cluster = directory.Identity!.Cluster;
        SnapshotStore store = SnapshotStore.Open(files, directory.SnapshotPath, cluster, files.Keys);
        if (store.Latest is not { } latest || latest.Key != files.Keys.Current)
        {
            return null;
        }

        byte[] content = Read(store, latest);
        if (Alter(content) is not { } altered)
        {
            return null;
        }

        // Delete the checkpoint file, or startup would detect the corruption from the state hash stored there.
        files.Delete(CheckpointFile.PathIn(directory.WalPath));
        files.SyncDirectory(directory.WalPath);
        files.Delete($"{directory.SnapshotPath}/{latest.FileName}");
        SnapshotStore emptied = SnapshotStore.Open(files, directory.SnapshotPath, cluster, files.Keys);
        using SnapshotFileWriter writer = emptied.Create(latest.Metadata);
        writer.Write(content);
        writer.Commit();
        return altered;
    }

    private static byte[] Read(SnapshotStore store, SnapshotFile file)
    {
        ArrayBufferWriter<byte> content = new();
        using SnapshotFileReader reader = store.OpenContent(file);
        for (ReadOnlyMemory<byte> block = reader.ReadBlock(); !block.IsEmpty; block = reader.ReadBlock())
        {
            content.Write(block.Span);
        }

        return content.WrittenSpan.ToArray();
    }

    private static CorruptKeyVersion? Alter(byte[] content)
    {
        List<SnapshotValueLocation> places = [.. PlacesIn(content)];
        if (places.Find(place => place.KeyText == Workload.LastingKey && !place.IsCompressed) is not { } chosen)
        {
            return null;
        }

        content[chosen.ValueOffset] = CorruptKeyVersion.Mark;
        VersionTotals totals = default;
        foreach (SnapshotValueLocation place in places)
        {
            byte[] keyAndValue = [.. place.Key.Span, .. content.AsSpan(place.ValueOffset, place.ValueBytes)];
            totals.Add(new KvItemSpan(keyAndValue, place.Key.Length, place.Stamp, place.IsCompressed));
        }

        // The header ends with the state's hash.
        StateSummary header = KvSnapshotFormat.ReadHeader(content, out _, out _) with { VersionSum = totals.HashSum };
        BinaryPrimitives.WriteUInt128LittleEndian(
            content.AsSpan(KvSnapshotFormat.HeaderBytes - Unsafe.SizeOf<UInt128>()),
            header.Hash()
        );
        return new CorruptKeyVersion(chosen.KeyText, chosen.Stamp.ModRevision);
    }

    private static IEnumerable<SnapshotValueLocation> PlacesIn(byte[] content)
    {
        int offset = KeysOffset(content);
        while (offset < content.Length)
        {
            int keyBytes = BinaryPrimitives.ReadInt32LittleEndian(content.AsSpan(offset));
            int versions = BinaryPrimitives.ReadInt32LittleEndian(content.AsSpan(offset + sizeof(int)));
            ReadOnlyMemory<byte> key = content.AsMemory(offset + KvSnapshotFormat.KeyHeaderBytes, keyBytes);
            offset += KvSnapshotFormat.KeyHeaderBytes + keyBytes;
            for (int i = 0; i < versions; i++)
            {
                VersionMetadata stamp = KvSnapshotFormat.ReadVersionHeader(content.AsSpan(offset), out int valueBytes);
                yield return new SnapshotValueLocation(
                    key,
                    stamp,
                    offset + KvSnapshotFormat.HeaderBytesOf(stamp),
                    valueBytes,
                    KvSnapshotFormat.IsCompressed(content.AsSpan(offset))
                );
                offset += KvSnapshotFormat.HeaderBytesOf(stamp) + valueBytes;
            }
        }
    }

    // In a snapshot, the keys come after the tables. Only the lengths of the tables are needed to find the keys.
    private static int KeysOffset(byte[] content)
    {
        _ = KvSnapshotFormat.ReadHeader(content, out int tables, out _);
        int offset = KvSnapshotFormat.HeaderBytes;
        for (; tables > 0; tables--)
        {
            _ = KvSnapshotFormat.ReadTableHeader(content.AsSpan(offset), out long records);
            offset += KvSnapshotFormat.TableHeaderBytes;
            for (; records > 0; records--)
            {
                offset += TableView.RecordHeaderBytes + BinaryPrimitives.ReadInt32LittleEndian(content.AsSpan(offset));
            }
        }

        return offset;
    }

    private sealed record SnapshotValueLocation(
        ReadOnlyMemory<byte> Key,
        VersionMetadata Stamp,
        int ValueOffset,
        int ValueBytes,
        bool IsCompressed
    )
    {
        public string KeyText => Encoding.ASCII.GetString(Key.Span);
    }
}
