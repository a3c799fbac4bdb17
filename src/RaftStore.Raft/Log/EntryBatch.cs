using System.Buffers.Binary;
using RaftStore.Raft.Membership;

namespace RaftStore.Raft.Log;

/// <summary>The kind of an entry. Only the state machine knows what a command means.</summary>
public enum EntryKind : byte
{
    /// <summary>
    /// The entry that a leader appends at the start of its term (thesis §6.4, step 1). Its payload is empty.
    /// </summary>
    NoOp = 0,

    /// <summary>A command for the state machine.</summary>
    Command = 1,

    /// <summary>
    /// A configuration of the cluster (thesis §4.1), encoded by <see cref="ConfigurationCodec"/>. A configuration is
    /// the only entry in its batch.
    /// </summary>
    Configuration = 2,
}

/// <summary>Identifies a forwarded command, so that the member that forwarded it can recognize it in the log.</summary>
/// <param name="Node">The member that forwarded the command; none if the entry records no origin.</param>
/// <param name="Id">The id that the forwarding member assigned to the command.</param>
public readonly record struct EntryOrigin(NodeId Node, ulong Id)
{
    /// <summary>The length of an encoded origin, in bytes.</summary>
    public const int LengthBytes = sizeof(uint) + sizeof(ulong);
}

/// <summary>One entry in a batch; the span points into the batch's bytes.</summary>
public readonly ref struct Entry(EntryId id, EntryKind kind, ReadOnlySpan<byte> payload, EntryOrigin origin = default)
{
    /// <summary>Who forwarded the command; the default value if that is not recorded.</summary>
    public EntryOrigin Origin { get; } = origin;

    /// <summary>The entry's index and term.</summary>
    public EntryId Id { get; } = id;

    /// <summary>The kind of payload.</summary>
    public EntryKind Kind { get; } = kind;

    /// <summary>The entry's bytes; valid as long as the batch.</summary>
    public ReadOnlySpan<byte> Payload { get; } = payload;

    /// <summary>Decodes the payload of a configuration entry, which was checked with its batch.</summary>
    public Configuration DecodeConfiguration()
    {
        Configuration? configuration = ConfigurationCodec.TryDecode(Payload);
        Invariant.Check(
            configuration is not null,
            $"entry {Id} is not a configuration, although its batch was checked"
        );
        return configuration;
    }
}

/// <summary>
/// An encoded run of contiguous entries of one term. The log is written, sent and verified in batches. The leader
/// encodes a batch once, and the same bytes are used in every log, on every disk and on the wire. A batch is never
/// split, so a log has either all of a batch's entries or none. A batch is immutable and owns its bytes.
/// </summary>
/// <remarks>
/// Little-endian:
/// <code>
///  0  u32  CRC-32C of everything after it
///  4  u32  length of the whole batch in bytes, this header included
///  8  u16  format, 1
/// 10  u16  zero
/// 12  u32  number of entries, at least 1
/// 16  i64  index of the first entry, at least 1
/// 24  i64  term, at least 1
/// 32  i64  cluster time in milliseconds, at least 0
/// 40  the entries, each:  u32 payload length | u8 kind | payload
/// </code>
/// Kind 3 is a command with an <see cref="EntryOrigin"/>. The payload of a kind 3 entry is the origin's node id (u32,
/// at least 1), then the request id (u64), then the command.
/// </remarks>
public sealed class EntryBatch
{
    /// <summary>Bytes before the first entry.</summary>
    public const int HeaderBytes = 40;

    /// <summary>Bytes before each entry's payload.</summary>
    public const int EntryHeaderBytes = 5;

    /// <summary>
    /// The maximum length of a batch. A batch must be able to hold a 16 MiB value (the highest configurable limit), its
    /// key and the rest of the command. A decoder rejects a longer batch before it allocates anything.
    /// </summary>
    public const int MaxLengthBytes = (16 << 20) + (64 << 10);

    /// <summary>
    /// The maximum size of a batch that a leader builds; a larger entry gets its own batch. Syncing 256 KiB to disk
    /// takes no longer than syncing a small write.
    /// </summary>
    public const int SealBytes = 256 << 10;

    private const ushort Format = 1;

    // The offsets of the header's fields, as in the diagram above. The checksum covers everything from the length on.
    private const int LengthOffset = 4;
    private const int FormatOffset = 8;
    private const int ZeroOffset = 10;
    private const int CountOffset = 12;
    private const int FirstIndexOffset = 16;
    private const int TermOffset = 24;
    private const int ClusterTimeOffset = 32;

    /// <summary>The offset of the kind within an entry.</summary>
    private const int KindOffset = 4;

    /// <summary>
    /// The kind byte that marks an encoded command as having an <see cref="EntryOrigin"/>. After decoding, a command
    /// with an origin is an ordinary <see cref="EntryKind.Command"/>.
    /// </summary>
    private const EntryKind CommandWithOrigin = (EntryKind)3;

    private EntryBatch(ReadOnlyMemory<byte> bytes)
    {
        Bytes = bytes;
        ReadOnlySpan<byte> header = bytes.Span;
        Crc = BinaryPrimitives.ReadUInt32LittleEndian(header);
        Count = checked((int)BinaryPrimitives.ReadUInt32LittleEndian(header[CountOffset..]));
        FirstIndex = BinaryPrimitives.ReadInt64LittleEndian(header[FirstIndexOffset..]);
        Term = BinaryPrimitives.ReadInt64LittleEndian(header[TermOffset..]);
        ClusterTimeMs = BinaryPrimitives.ReadInt64LittleEndian(header[ClusterTimeOffset..]);
    }

    /// <summary>The batch as it is written and sent.</summary>
    public ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>The CRC-32C in the batch's first four bytes.</summary>
    public uint Crc { get; }

    /// <summary>The number of entries; at least 1.</summary>
    public int Count { get; }

    /// <summary>The index of the first entry.</summary>
    public long FirstIndex { get; }

    /// <summary>The term of all entries in the batch.</summary>
    public long Term { get; }

    /// <summary>
    /// Cluster time when the batch was sealed, in milliseconds; never less than the previous batch's time.
    /// </summary>
    public long ClusterTimeMs { get; }

    /// <summary>The index of the last entry.</summary>
    public long LastIndex => FirstIndex + Count - 1;

    /// <summary>The kind of the first entry. A configuration is always the only entry in its batch.</summary>
    public EntryKind Kind
    {
        get
        {
            EntryKind kind = (EntryKind)Bytes.Span[HeaderBytes + KindOffset];
            return kind == CommandWithOrigin ? EntryKind.Command : kind;
        }
    }

    /// <summary>The index and term of the last entry.</summary>
    public EntryId Last => new(LastIndex, Term);

    /// <summary>The first and last index, and the term.</summary>
    public EntryRange Range => new(FirstIndex, Last);

    /// <summary>The encoded length, including the header.</summary>
    public int LengthBytes => Bytes.Length;

    /// <summary>Encodes entries of one kind as an immutable batch, copying their payloads.</summary>
    /// <param name="first">The index of the first entry, and the term of all entries.</param>
    /// <param name="clusterTimeMs">Cluster time in milliseconds.</param>
    /// <param name="kind">The <see cref="EntryKind"/> that all entries in the batch share.</param>
    /// <param name="payloads">The payloads; at least one.</param>
    /// <param name="maxBytes">
    /// The maximum batch size. The batch includes as many payloads as fit, but always at least one. <see cref="Count"/>
    /// tells how many payloads were included.
    /// </param>
    /// <param name="origins">For commands: the origin of each payload, or empty.</param>
    public static EntryBatch Seal(
        EntryId first,
        long clusterTimeMs,
        EntryKind kind,
        ReadOnlySpan<ReadOnlyMemory<byte>> payloads,
        int maxBytes = int.MaxValue,
        ReadOnlySpan<EntryOrigin> origins = default
    )
    {
        Invariant.Check(
            payloads.Length > 0 && first.Index > 0 && first.Term > 0,
            $"a batch cannot have {payloads.Length} entries at {first}"
        );
        int length = HeaderBytes;
        int count = 0;
        while (
            count < payloads.Length
            && (
                count == 0
                || length + EntryHeaderBytes + OriginBytes(origins, count) + payloads[count].Length <= maxBytes
            )
        )
        {
            length += EntryHeaderBytes + OriginBytes(origins, count) + payloads[count].Length;
            count++;
        }

        Invariant.Check(length <= MaxLengthBytes, $"a batch has {length} bytes, but the limit is {MaxLengthBytes}");
        byte[] bytes = GC.AllocateUninitializedArray<byte>(length);
        Span<byte> header = bytes;
        BinaryPrimitives.WriteUInt32LittleEndian(header[LengthOffset..], (uint)length);
        BinaryPrimitives.WriteUInt16LittleEndian(header[FormatOffset..], Format);
        BinaryPrimitives.WriteUInt16LittleEndian(header[ZeroOffset..], 0);
        BinaryPrimitives.WriteUInt32LittleEndian(header[CountOffset..], (uint)count);
        BinaryPrimitives.WriteInt64LittleEndian(header[FirstIndexOffset..], first.Index);
        BinaryPrimitives.WriteInt64LittleEndian(header[TermOffset..], first.Term);
        BinaryPrimitives.WriteInt64LittleEndian(header[ClusterTimeOffset..], clusterTimeMs);
        Span<byte> rest = header[HeaderBytes..];
        for (int i = 0; i < count; i++)
        {
            ReadOnlySpan<byte> payload = payloads[i].Span;
            int originBytes = OriginBytes(origins, i);
            BinaryPrimitives.WriteUInt32LittleEndian(rest, (uint)(originBytes + payload.Length));
            rest[KindOffset] = (byte)(originBytes == 0 ? kind : CommandWithOrigin);
            if (originBytes > 0)
            {
                BinaryPrimitives.WriteUInt32LittleEndian(rest[EntryHeaderBytes..], origins[i].Node.Value);
                BinaryPrimitives.WriteUInt64LittleEndian(rest[(EntryHeaderBytes + sizeof(uint))..], origins[i].Id);
            }

            payload.CopyTo(rest[(EntryHeaderBytes + originBytes)..]);
            rest = rest[(EntryHeaderBytes + originBytes + payload.Length)..];
        }

        BinaryPrimitives.WriteUInt32LittleEndian(header, Crc32C.Compute(header[LengthOffset..]));
        return new EntryBatch(bytes);
    }

    /// <summary>The encoded length of the origin at the given position; 0 if that entry has no origin.</summary>
    internal static int OriginBytes(ReadOnlySpan<EntryOrigin> origins, int position) =>
        origins.IsEmpty || origins[position].Node.IsNone ? 0 : EntryOrigin.LengthBytes;

    /// <summary>Reads a batch's length from its first eight bytes. Returns -1 if the bytes are invalid.</summary>
    public static int PeekLengthBytes(ReadOnlySpan<byte> start)
    {
        if (start.Length < LengthOffset + sizeof(uint))
        {
            return -1;
        }

        uint length = BinaryPrimitives.ReadUInt32LittleEndian(start[LengthOffset..]);
        return length is >= HeaderBytes + EntryHeaderBytes and <= MaxLengthBytes ? (int)length : -1;
    }

    /// <summary>
    /// Decodes a batch and validates its checksum, lengths and entries. The batch references <paramref name="bytes"/>,
    /// so the caller must not change the bytes afterwards.
    /// </summary>
    /// <returns>Null if the bytes are not a valid batch; the error then gives the reason.</returns>
    public static EntryBatch? TryDecode(ReadOnlyMemory<byte> bytes, out string? error)
    {
        ReadOnlySpan<byte> span = bytes.Span;
        error = CheckHeader(span) ?? CheckEntries(span);
        return error is null ? new EntryBatch(bytes) : null;
    }

    /// <summary>
    /// Validates a batch like <see cref="TryDecode"/>, but copies the batch only if the caller needs it.
    /// </summary>
    /// <param name="wantedAfter">The batch is copied only if its last index is higher than this index.</param>
    /// <param name="range">The range of the batch's entries, if the batch is valid.</param>
    /// <param name="batch">A copy of the batch; null if the batch is invalid or the caller does not need it.</param>
    /// <returns>False if the bytes are not a valid batch.</returns>
    public static bool TryCopy(ReadOnlySpan<byte> bytes, long wantedAfter, out EntryRange range, out EntryBatch? batch)
    {
        batch = null;
        range = default;
        if ((CheckHeader(bytes) ?? CheckEntries(bytes)) is not null)
        {
            return false;
        }

        long firstIndex = BinaryPrimitives.ReadInt64LittleEndian(bytes[FirstIndexOffset..]);
        long count = BinaryPrimitives.ReadUInt32LittleEndian(bytes[CountOffset..]);
        range = new EntryRange(
            firstIndex,
            new EntryId(firstIndex + count - 1, BinaryPrimitives.ReadInt64LittleEndian(bytes[TermOffset..]))
        );
        if (range.Last.Index > wantedAfter)
        {
            byte[] copy = GC.AllocateUninitializedArray<byte>(bytes.Length);
            bytes.CopyTo(copy);
            batch = new EntryBatch(copy);
        }

        return true;
    }

    /// <summary>Enumerates the entries in order.</summary>
    public Enumerator GetEnumerator() => new(this);

    /// <summary><c>[first..last]/term</c>.</summary>
    public override string ToString() => Range.ToString();

    /// <summary>Returns what is wrong with the header or the checksum; null if both are valid.</summary>
    private static string? CheckHeader(ReadOnlySpan<byte> span)
    {
        if (PeekLengthBytes(span) != span.Length)
        {
            return $"the batch's length field does not match its {span.Length} bytes";
        }

        if (BinaryPrimitives.ReadUInt32LittleEndian(span) != Crc32C.Compute(span[LengthOffset..]))
        {
            return "the batch's checksum does not match";
        }

        if (
            BinaryPrimitives.ReadUInt16LittleEndian(span[FormatOffset..]) != Format
            || BinaryPrimitives.ReadUInt16LittleEndian(span[ZeroOffset..]) != 0
        )
        {
            return "this version does not know the batch's format";
        }

        long count = BinaryPrimitives.ReadUInt32LittleEndian(span[CountOffset..]);
        long firstIndex = BinaryPrimitives.ReadInt64LittleEndian(span[FirstIndexOffset..]);
        long term = BinaryPrimitives.ReadInt64LittleEndian(span[TermOffset..]);
        long clusterTimeMs = BinaryPrimitives.ReadInt64LittleEndian(span[ClusterTimeOffset..]);
        bool isValid =
            count > 0
            && count <= span.Length / EntryHeaderBytes
            && firstIndex > 0
            && firstIndex <= long.MaxValue - count
            && term > 0
            && clusterTimeMs >= 0;
        return isValid
            ? null
            : $"the batch claims {count} entries from index {firstIndex} in term {term} at {clusterTimeMs} ms";
    }

    /// <summary>Returns what is wrong with the entries; null if all are valid.</summary>
    private static string? CheckEntries(ReadOnlySpan<byte> span)
    {
        uint count = BinaryPrimitives.ReadUInt32LittleEndian(span[CountOffset..]);
        ReadOnlySpan<byte> rest = span[HeaderBytes..];
        for (uint i = 0; i < count; i++)
        {
            if (
                rest.Length < EntryHeaderBytes
                || BinaryPrimitives.ReadUInt32LittleEndian(rest) > (uint)(rest.Length - EntryHeaderBytes)
            )
            {
                return $"entry {i} of {count} reaches past the end of its batch";
            }

            int length = (int)BinaryPrimitives.ReadUInt32LittleEndian(rest);
            if (CheckKind((EntryKind)rest[KindOffset], count, rest.Slice(EntryHeaderBytes, length)) is string fault)
            {
                return $"entry {i} of {count} {fault}";
            }

            rest = rest[(EntryHeaderBytes + length)..];
        }

        return rest.IsEmpty ? null : $"{rest.Length} bytes follow the last of {count} entries";
    }

    private static string? CheckKind(EntryKind kind, uint count, ReadOnlySpan<byte> payload) =>
        kind switch
        {
            EntryKind.NoOp or EntryKind.Command => null,
            EntryKind.Configuration when count > 1 => "is a configuration, which must be alone in its batch",
            EntryKind.Configuration when ConfigurationCodec.TryDecode(payload) is null =>
                "holds a configuration that this version cannot read",
            EntryKind.Configuration => null,
            CommandWithOrigin
                when payload.Length < EntryOrigin.LengthBytes
                    || BinaryPrimitives.ReadUInt32LittleEndian(payload) == 0 => "has no valid origin",
            CommandWithOrigin => null,
            _ => $"has kind {(byte)kind}, which this version does not know",
        };

    /// <summary>A cursor over a batch's entries. The caller can store the cursor and continue later.</summary>
    public struct Enumerator
    {
        private readonly EntryBatch _batch;
        private long _index;
        private int _offset;
        private int _nextOffset;

        internal Enumerator(EntryBatch batch)
        {
            _batch = batch;
            _index = batch.FirstIndex - 1;
            _nextOffset = HeaderBytes;
        }

        /// <summary>The current entry.</summary>
        public readonly Entry Current
        {
            get
            {
                ReadOnlySpan<byte> bytes = _batch.Bytes.Span[_offset.._nextOffset];
                EntryId id = new(_index, _batch.Term);
                ReadOnlySpan<byte> payload = bytes[EntryHeaderBytes..];
                if ((EntryKind)bytes[KindOffset] != CommandWithOrigin)
                {
                    return new Entry(id, (EntryKind)bytes[KindOffset], payload);
                }

                EntryOrigin origin = new(
                    new NodeId(BinaryPrimitives.ReadUInt32LittleEndian(payload)),
                    BinaryPrimitives.ReadUInt64LittleEndian(payload[sizeof(uint)..])
                );
                return new Entry(id, EntryKind.Command, payload[EntryOrigin.LengthBytes..], origin);
            }
        }

        /// <summary>Moves to the next entry; false after the last.</summary>
        public bool MoveNext()
        {
            if (_nextOffset == _batch.LengthBytes)
            {
                return false;
            }

            _index++;
            _offset = _nextOffset;
            _nextOffset +=
                EntryHeaderBytes + (int)BinaryPrimitives.ReadUInt32LittleEndian(_batch.Bytes.Span[_offset..]);
            return true;
        }
    }
}
