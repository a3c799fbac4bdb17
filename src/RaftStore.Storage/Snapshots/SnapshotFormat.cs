using System.Buffers;
using System.Globalization;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Snapshots;

/// <summary>The format of a snapshot file.</summary>
/// <remarks>
/// Little-endian. The header:
/// <code>
///  0  u32  magic "RSSN"
///  4  u16  format, 2
///  6  u16  zero
///  8  u32  length of the header in bytes, its checksum included
/// 12  u32  length of the configuration in bytes
/// 16  u64  cluster id
/// 24  i64  index of the last entry included
/// 32  i64  term of that entry
/// 40  i64  cluster time in milliseconds
/// 48  the configuration, in the layout of ConfigurationCodec in RaftStore.Raft
///  …  u32  CRC-32C of everything before it
/// </code>
/// Then blocks of content, each:
/// <code>
///  0  u32  length of the bytes, 1 to 262144
///  4  u32  CRC-32C of the length and the bytes, seeded with the previous block's CRC (the header's CRC for the first
///          block)
///  8  the bytes
/// </code>
/// Then the trailer, 64 bytes:
/// <code>
///  0  u32  zero: no block has this length
///  4  u32  CRC-32C of the 56 bytes after it
///  8  u64  number of blocks
/// 16  u64  bytes of content
/// 24  32 bytes  SHA-256 of everything before the trailer, or zeros
/// 56  u32  magic "RSSE"
/// 60  u32  zero
/// </code>
/// </remarks>
internal static class SnapshotFormat
{
    internal const int BlockHeaderBytes = 8;
    internal const int TrailerBytes = 64;
    internal const int HashBytes = 32;

    /// <summary>The largest block. Blocks are read, checked and returned one at a time.</summary>
    internal const int MaxBlockBytes = 256 << 10;

    /// <summary>The longest accepted header; a configuration of a thousand members fits.</summary>
    internal const int MaxHeaderBytes = 1 << 20;

    private const int FixedHeaderBytes = 48;
    private const int ChecksumBytes = 4;
    private const ushort Format = 2;
    internal const uint HeaderMagic = 0x4E535352; // "RSSN"
    private const uint TrailerMagic = 0x45535352; // "RSSE"
    private const string Suffix = ".snap";

    /// <summary>The file name of a snapshot. The names sort from oldest to newest in ordinal order.</summary>
    internal static string NameOf(EntryId last) =>
        string.Create(CultureInfo.InvariantCulture, $"{last.Index:x16}-{last.Term:x16}{Suffix}");

    /// <summary>True for the names of complete snapshots.</summary>
    internal static bool IsSnapshotName(string name) => name.EndsWith(Suffix, StringComparison.Ordinal);

    internal static byte[] EncodeHeader(ClusterId cluster, SnapshotMetadata metadata)
    {
        ArrayBufferWriter<byte> target = new();
        Span<byte> head = target.GetSpan(FixedHeaderBytes)[..FixedHeaderBytes];
        head.Clear();
        BinaryPrimitives.WriteUInt32LittleEndian(head, HeaderMagic);
        BinaryPrimitives.WriteUInt16LittleEndian(head[4..], Format);
        byte[] configuration = ConfigurationCodec.Encode(metadata.Configuration);
        BinaryPrimitives.WriteUInt32LittleEndian(head[12..], (uint)configuration.Length);
        BinaryPrimitives.WriteUInt64LittleEndian(head[16..], cluster.Value);
        BinaryPrimitives.WriteInt64LittleEndian(head[24..], metadata.LastIncluded.Index);
        BinaryPrimitives.WriteInt64LittleEndian(head[32..], metadata.LastIncluded.Term);
        BinaryPrimitives.WriteInt64LittleEndian(head[40..], metadata.ClusterTimeMs);
        target.Advance(FixedHeaderBytes);
        target.Write(configuration);

        // The four zeros make room for the checksum.
        byte[] header = [.. target.WrittenSpan, 0, 0, 0, 0];
        Invariant.Check(header.Length <= MaxHeaderBytes, $"a snapshot header cannot have {header.Length} bytes");
        BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(8), (uint)header.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(
            header.AsSpan(header.Length - ChecksumBytes),
            Crc32C.Compute(header.AsSpan(0, header.Length - ChecksumBytes))
        );
        return header;
    }

    /// <summary>Reads and checks the header of a file.</summary>
    /// <param name="expected">The cluster that the snapshot must belong to; null for any.</param>
    /// <param name="cluster">The cluster that the snapshot belongs to.</param>
    /// <param name="headerBytes">The header's length.</param>
    /// <param name="headerCrc">The header's checksum, which seeds the checksum of the first block.</param>
    /// <exception cref="DataDirectoryException">
    /// The header is damaged, belongs to another cluster, or has a newer format.
    /// </exception>
    internal static SnapshotMetadata ReadHeader(
        IReadableFile file,
        long offset,
        string path,
        ClusterId? expected,
        out ClusterId cluster,
        out int headerBytes,
        out uint headerCrc
    )
    {
        cluster = ClusterId.None;
        Span<byte> start = stackalloc byte[FixedHeaderBytes];
        long fileBytes = file.LengthBytes;
        headerBytes = 0;
        headerCrc = 0;
        if (file.Read(offset, start) < start.Length || BinaryPrimitives.ReadUInt32LittleEndian(start) != HeaderMagic)
        {
            throw Damaged(path, offset, "its first bytes are not those of a snapshot");
        }

        uint claimed = BinaryPrimitives.ReadUInt32LittleEndian(start[8..]);
        if (claimed is < FixedHeaderBytes + ChecksumBytes or > MaxHeaderBytes || claimed > fileBytes - TrailerBytes)
        {
            throw Damaged(path, offset + 8, $"its header claims {claimed} bytes, but the file has {fileBytes}");
        }

        byte[] header = new byte[claimed];
        headerBytes = file.Read(offset, header);
        headerCrc = BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(header.Length - ChecksumBytes));
        if (headerBytes < header.Length || headerCrc != Crc32C.Compute(header.AsSpan(0, header.Length - ChecksumBytes)))
        {
            throw Damaged(path, offset, "the checksum of its header does not match");
        }

        ushort format = BinaryPrimitives.ReadUInt16LittleEndian(start[4..]);
        if (format != Format)
        {
            throw new DataDirectoryException(
                path,
                offset + 4,
                $"the snapshot has format {format}, but this version reads only format {Format}. Start the version of RaftStore that wrote it, or a newer one"
            );
        }

        cluster = new ClusterId(BinaryPrimitives.ReadUInt64LittleEndian(start[16..]));
        if (expected is { } own && cluster != own)
        {
            throw new DataDirectoryException(
                path,
                offset + 16,
                $"the snapshot belongs to cluster {cluster}, but this directory to cluster {own}: files of two nodes were mixed. Put back the ones that "
                    + $"belong here"
            );
        }

        return DecodeMetadata(path, offset, header, fileBytes);
    }

    internal static void EncodeTrailer(Span<byte> target, long blockCount, long contentBytes, ReadOnlySpan<byte> hash)
    {
        target[..TrailerBytes].Clear();
        BinaryPrimitives.WriteInt64LittleEndian(target[8..], blockCount);
        BinaryPrimitives.WriteInt64LittleEndian(target[16..], contentBytes);
        hash.CopyTo(target[24..]);
        BinaryPrimitives.WriteUInt32LittleEndian(target[56..], TrailerMagic);
        BinaryPrimitives.WriteUInt32LittleEndian(target[4..], Crc32C.Compute(target[8..TrailerBytes]));
    }

    /// <summary>Reads the trailer from the end of a file, and validates the trailer and the lengths in it.</summary>
    /// <param name="hash">A buffer that receives the SHA-256 hash stored in the trailer.</param>
    /// <exception cref="DataDirectoryException">
    /// The trailer is damaged, or does not match the file's length.
    /// </exception>
    internal static (long BlockCount, long ContentBytes) ReadTrailer(
        IReadableFile file,
        long end,
        string path,
        long headerEnd,
        Span<byte> hash
    )
    {
        long offset = end - TrailerBytes;
        Span<byte> trailer = stackalloc byte[TrailerBytes];
        bool isWhole = offset >= headerEnd && file.Read(offset, trailer) == TrailerBytes;
        if (
            !isWhole
            || BinaryPrimitives.ReadUInt32LittleEndian(trailer[4..]) != Crc32C.Compute(trailer[8..])
            || BinaryPrimitives.ReadUInt32LittleEndian(trailer[56..]) != TrailerMagic
            || BinaryPrimitives.ReadUInt32LittleEndian(trailer) != 0
        )
        {
            throw Damaged(path, Math.Max(0, offset), "it is incomplete: its end is missing");
        }

        long blockCount = BinaryPrimitives.ReadInt64LittleEndian(trailer[8..]);
        long contentBytes = BinaryPrimitives.ReadInt64LittleEndian(trailer[16..]);

        // The blocks must fill the space between header and trailer exactly, and none is empty. The division keeps the
        // multiplication after it from overflowing.
        long space = offset - headerEnd;
        if (
            blockCount < 0
            || contentBytes < blockCount
            || blockCount > space / BlockHeaderBytes
            || contentBytes != space - (blockCount * BlockHeaderBytes)
        )
        {
            throw Damaged(
                path,
                offset + 8,
                $"its end claims {contentBytes} bytes in {blockCount} blocks, which does not match the file's length"
            );
        }

        trailer.Slice(24, HashBytes).CopyTo(hash);
        return (blockCount, contentBytes);
    }

    internal static uint BlockCrc(uint chain, ReadOnlySpan<byte> content)
    {
        Span<byte> length = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(length, (uint)content.Length);
        return Crc32C.Append(Crc32C.Append(chain, length), content);
    }

    /// <summary>Builds the exception for a damaged file.</summary>
    internal static DataDirectoryException Damaged(string path, long offsetBytes, string what) =>
        WalDirectory.Damage(path, offsetBytes, $"the snapshot is damaged: {what}");

    private static SnapshotMetadata DecodeMetadata(string path, long offset, ReadOnlySpan<byte> header, long fileBytes)
    {
        EntryId last = new(
            BinaryPrimitives.ReadInt64LittleEndian(header[24..]),
            BinaryPrimitives.ReadInt64LittleEndian(header[32..])
        );
        long clusterTimeMs = BinaryPrimitives.ReadInt64LittleEndian(header[40..]);
        uint length = BinaryPrimitives.ReadUInt32LittleEndian(header[12..]);
        ReadOnlySpan<byte> rest = header[FixedHeaderBytes..^ChecksumBytes];
        Configuration? configuration = length == rest.Length ? ConfigurationCodec.TryDecode(rest) : null;
        if (configuration is null || last.Index <= 0 || last.Term <= 0 || clusterTimeMs < 0)
        {
            throw Damaged(
                path,
                offset + 24,
                $"its header is invalid: entry {last}, cluster time {clusterTimeMs} ms and a configuration of {length} bytes"
            );
        }

        return new SnapshotMetadata(last, clusterTimeMs, configuration, fileBytes);
    }
}
