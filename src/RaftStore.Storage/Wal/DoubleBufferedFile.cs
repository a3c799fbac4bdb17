using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>
/// A small preallocated file with two checksummed copies of a value. Each copy has its own block, so a failed write
/// cannot damage both. The caller decides when each copy of the value is written and synced.
/// </summary>
/// <remarks>
/// Two slots, at offsets 0 and 4096, of 64 bytes each, little-endian; the rest of the 8192 bytes is zero.
/// <code>
///  0  u32  CRC-32C of the 60 bytes after it
///  4  u32  magic
///  8  u16  format, 1
/// 10  u16  zero
/// 12  u32  zero
/// 16  u64  cluster id
/// 24  u64  sequence, incremented for every value written; the slot with the higher sequence is newer
/// 32  32 bytes of payload
/// </code>
/// </remarks>
internal sealed class DoubleBufferedFile : IDisposable
{
    internal const int SlotBytes = 64;
    internal const int PayloadBytes = 32;
    internal const int SlotCount = 2;

    /// <summary>
    /// Each slot has its own 4 KiB block. No disk sector is larger than 4 KiB, so a failed write cannot damage both
    /// slots.
    /// </summary>
    internal const int SlotStrideBytes = 4096;

    /// <summary>
    /// The highest valid value of a stored counter, such as a sequence number, a term or an index. No counter can reach
    /// 2^62 within a century, and 2^62 is far from overflowing a 64-bit integer.
    /// </summary>
    internal const long MaxCount = 1L << 62;

    private const ushort Format = 1;
    private const int PayloadStart = 32;

    private readonly IFile _file;
    private readonly uint _magic;
    private readonly ClusterId _cluster;
    private readonly byte[] _buffer = new byte[SlotBytes];
    private long _sequence;

    /// <summary>The slot with the newest value: 0 or 1.</summary>
    private int _newest;

    private DoubleBufferedFile(IFile file, string path, uint magic, ClusterId cluster)
    {
        _file = file;
        Path = path;
        _magic = magic;
        _cluster = cluster;
    }

    internal string Path { get; }

    /// <summary>Creates the file durably, with the same value in both slots.</summary>
    internal static void Create(
        IFileSystem files,
        string directory,
        string name,
        uint magic,
        ClusterId cluster,
        ReadOnlySpan<byte> payload
    )
    {
        byte[] content = new byte[SlotCount * SlotStrideBytes];
        for (int slot = 0; slot < SlotCount; slot++)
        {
            Encode(content.AsSpan(slot * SlotStrideBytes, SlotBytes), magic, cluster, sequence: 1, payload);
        }

        DurableFiles.Replace(files, directory, name, content);
    }

    /// <summary>Opens the file and reads the newest intact value.</summary>
    /// <exception cref="DataDirectoryException">
    /// Neither slot is intact, or the file belongs to another cluster or has a newer format.
    /// </exception>
    internal static DoubleBufferedFile Open(
        IFileSystem files,
        string path,
        uint magic,
        ClusterId cluster,
        Span<byte> payload
    )
    {
        DoubleBufferedFile slots = new(files.Open(path, FileOpenMode.ReadWrite), path, magic, cluster);
        try
        {
            byte[][] found = [slots.ReadSlot(0), slots.ReadSlot(1)];
            long[] sequences = [slots.SequenceOf(found[0], 0), slots.SequenceOf(found[1], SlotStrideBytes)];
            if (sequences[0] < 0 && sequences[1] < 0)
            {
                throw WalDirectory.Damage(path, 0, "both copies in this file are damaged, which no crash can cause");
            }

            int newest = sequences[1] > sequences[0] ? 1 : 0;
            slots._newest = newest;
            slots._sequence = sequences[newest];
            found[newest].AsSpan(PayloadStart, PayloadBytes).CopyTo(payload);
            return slots;
        }
        catch
        {
            slots.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Writes a value to both slots, syncing the first slot before writing the second. The older slot is written first,
    /// because the newer slot may hold the only intact copy.
    /// </summary>
    internal void WriteBothDurably(ReadOnlySpan<byte> payload)
    {
        _sequence++;
        WriteSlot(1 - _newest, payload);
        _file.DataSync();
        WriteSlot(_newest, payload);
        _file.DataSync();
    }

    /// <summary>Overwrites the older slot with a value, without syncing the file.</summary>
    internal void WriteAlternating(ReadOnlySpan<byte> payload)
    {
        _sequence++;
        _newest = 1 - _newest;
        WriteSlot(_newest, payload);
    }

    /// <summary>Makes the written values durable.</summary>
    internal void DataSync() => _file.DataSync();

    /// <inheritdoc/>
    public void Dispose() => _file.Dispose();

    private static void Encode(
        Span<byte> slot,
        uint magic,
        ClusterId cluster,
        long sequence,
        ReadOnlySpan<byte> payload
    )
    {
        slot.Clear();
        BinaryPrimitives.WriteUInt32LittleEndian(slot[4..], magic);
        BinaryPrimitives.WriteUInt16LittleEndian(slot[8..], Format);
        BinaryPrimitives.WriteUInt64LittleEndian(slot[16..], cluster.Value);
        BinaryPrimitives.WriteInt64LittleEndian(slot[24..], sequence);
        payload.CopyTo(slot[PayloadStart..]);
        BinaryPrimitives.WriteUInt32LittleEndian(slot, Crc32C.Compute(slot[4..]));
    }

    private void WriteSlot(int slot, ReadOnlySpan<byte> payload)
    {
        Encode(_buffer, _magic, _cluster, _sequence, payload);
        _file.Write((long)slot * SlotStrideBytes, _buffer);
    }

    private byte[] ReadSlot(int slot)
    {
        byte[] bytes = new byte[SlotBytes];

        // After a short read, the rest stays zero, and the checksum decides.
        _ = _file.Read((long)slot * SlotStrideBytes, bytes);
        return bytes;
    }

    /// <summary>The sequence number of a slot; -1 if the slot is damaged.</summary>
    private long SequenceOf(ReadOnlySpan<byte> slot, long offsetBytes)
    {
        if (
            BinaryPrimitives.ReadUInt32LittleEndian(slot) != Crc32C.Compute(slot[4..])
            || BinaryPrimitives.ReadUInt32LittleEndian(slot[4..]) != _magic
        )
        {
            return -1;
        }

        ushort format = BinaryPrimitives.ReadUInt16LittleEndian(slot[8..]);
        if (format != Format)
        {
            throw new DataDirectoryException(
                Path,
                offsetBytes,
                $"it has format {format}, but this version reads only format {Format}. Start the version of RaftStore that wrote it, or a newer one"
            );
        }

        ClusterId cluster = new(BinaryPrimitives.ReadUInt64LittleEndian(slot[16..]));
        if (cluster != _cluster)
        {
            throw new DataDirectoryException(
                Path,
                offsetBytes,
                $"it belongs to cluster {cluster}, but this directory to cluster {_cluster}: files of two nodes were mixed. Put back the ones that "
                    + $"belong here"
            );
        }

        long sequence = BinaryPrimitives.ReadInt64LittleEndian(slot[24..]);
        if (sequence is <= 0 or > MaxCount)
        {
            throw new DataDirectoryException(
                Path,
                offsetBytes,
                $"its checksum is correct, but it claims {sequence} writes, more than any disk can take. {WalDirectory.Advice}"
            );
        }

        return sequence;
    }
}
