namespace RaftStore.Storage.Wal;

/// <summary>The kind of a log record.</summary>
internal enum RecordKind : byte
{
    /// <summary>The record's body is an encoded batch of entries, stored byte for byte.</summary>
    Batch = 1,

    /// <summary>
    /// Truncates entries that conflict with the leader's. The record's body is the id of the last entry that is kept.
    /// </summary>
    Truncate = 2,

    /// <summary>
    /// Discards all entries, so that the log continues after a snapshot's last entry. The record's body is the id of
    /// the snapshot's last entry.
    /// </summary>
    Reset = 3,

    /// <summary>
    /// A batch in the format of <see cref="RecordCipher"/>. <see cref="RecordReader"/> decrypts it, and reports it as a
    /// <see cref="Batch"/>.
    /// </summary>
    EncryptedBatch = 4,
}

/// <summary>The header before every record's body.</summary>
/// <remarks>
/// Little-endian. A record begins at a multiple of 8 bytes, and its body is padded with zeros to a multiple of 8 bytes:
/// <code>
///  0  u32  CRC-32C of the 60 bytes after it
///  4  u32  chain: checksum of the previous record, or of the segment's header
///  8  u64  sequence of the segment
/// 16  u64  offset of this record in it
/// 24  u8   kind
/// 25  three zero bytes
/// 28  u32  epoch: how many times the log had been opened
/// 32  u32  length of the body in bytes, without padding
/// 36  u32  checksum of the body: for a batch in plaintext, the CRC in its first four bytes;
///          otherwise the body's CRC-32C
/// 40  i64  commit index at the time of the persist request; no later record truncates an entry up to this index
/// 48  u64  segment …
/// 56  u64  … and offset up to which the log was durable when this record was written
/// </code>
/// An entry id as a body: <c>i64 index | i64 term</c>.
/// </remarks>
internal readonly record struct RecordHeader(
    uint Chain,
    LogPosition Position,
    RecordKind Kind,
    uint Epoch,
    uint BodyBytes,
    uint BodyCrc,
    long CommitIndex,
    LogPosition ProvenDurable
)
{
    internal const int Bytes = 64;
    internal const int EntryIdBytes = 16;
    internal const int Alignment = 8;

    /// <summary>The length of a record whose body has the given length.</summary>
    internal static long RecordBytes(uint bodyBytes) => Bytes + (((long)bodyBytes + Alignment - 1) & -Alignment);

    /// <summary>Writes the header.</summary>
    /// <returns>The header's checksum, which the next record is chained to.</returns>
    internal uint Encode(Span<byte> target)
    {
        target[..Bytes].Clear();
        BinaryPrimitives.WriteUInt32LittleEndian(target[4..], Chain);
        BinaryPrimitives.WriteInt64LittleEndian(target[8..], Position.Segment);
        BinaryPrimitives.WriteInt64LittleEndian(target[16..], Position.OffsetBytes);
        target[24] = (byte)Kind;
        BinaryPrimitives.WriteUInt32LittleEndian(target[28..], Epoch);
        BinaryPrimitives.WriteUInt32LittleEndian(target[32..], BodyBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(target[36..], BodyCrc);
        BinaryPrimitives.WriteInt64LittleEndian(target[40..], CommitIndex);
        BinaryPrimitives.WriteInt64LittleEndian(target[48..], ProvenDurable.Segment);
        BinaryPrimitives.WriteInt64LittleEndian(target[56..], ProvenDurable.OffsetBytes);
        uint crc = Crc32C.Compute(target[4..Bytes]);
        BinaryPrimitives.WriteUInt32LittleEndian(target, crc);
        return crc;
    }

    /// <summary>
    /// True if the segment and offset fields of the header match the given position. The checksum is not verified.
    /// </summary>
    internal static bool ClaimsPosition(ReadOnlySpan<byte> source, LogPosition position) =>
        BinaryPrimitives.ReadInt64LittleEndian(source[8..]) == position.Segment
        && BinaryPrimitives.ReadInt64LittleEndian(source[16..]) == position.OffsetBytes;

    /// <summary>Reads the epoch field of a record header without verifying the checksum.</summary>
    internal static uint ClaimedEpoch(ReadOnlySpan<byte> source) =>
        BinaryPrimitives.ReadUInt32LittleEndian(source[28..]);

    /// <summary>Reads a header from any position.</summary>
    /// <returns>False if the header's checksum does not match.</returns>
    internal static bool TryDecode(ReadOnlySpan<byte> source, out RecordHeader header, out uint crc)
    {
        crc = BinaryPrimitives.ReadUInt32LittleEndian(source);
        bool intact = crc == Crc32C.Compute(source[4..Bytes]);
        header = intact
            ? new RecordHeader(
                BinaryPrimitives.ReadUInt32LittleEndian(source[4..]),
                new LogPosition(
                    BinaryPrimitives.ReadInt64LittleEndian(source[8..]),
                    BinaryPrimitives.ReadInt64LittleEndian(source[16..])
                ),
                (RecordKind)source[24],
                BinaryPrimitives.ReadUInt32LittleEndian(source[28..]),
                BinaryPrimitives.ReadUInt32LittleEndian(source[32..]),
                BinaryPrimitives.ReadUInt32LittleEndian(source[36..]),
                BinaryPrimitives.ReadInt64LittleEndian(source[40..]),
                new LogPosition(
                    BinaryPrimitives.ReadInt64LittleEndian(source[48..]),
                    BinaryPrimitives.ReadInt64LittleEndian(source[56..])
                )
            )
            : default;
        return intact;
    }

    /// <summary>Encodes an entry id as the body of a record.</summary>
    internal static void EncodeEntryId(Span<byte> target, EntryId id)
    {
        BinaryPrimitives.WriteInt64LittleEndian(target, id.Index);
        BinaryPrimitives.WriteInt64LittleEndian(target[8..], id.Term);
    }

    internal static EntryId DecodeEntryId(ReadOnlySpan<byte> source) =>
        new(BinaryPrimitives.ReadInt64LittleEndian(source), BinaryPrimitives.ReadInt64LittleEndian(source[8..]));
}
