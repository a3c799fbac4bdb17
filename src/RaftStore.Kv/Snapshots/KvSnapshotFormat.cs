using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Snapshots;

/// <summary>
/// The bytes of a state machine snapshot. RaftStore.Storage defines the enclosing file and its checksums.
/// </summary>
/// <remarks>
/// Little-endian:
/// <code>
/// header
///   0  8 bytes  "RSKVSNAP"
///   8  u32  the rules version; see RulesVersionTable.FormatOf
///  12  u32  tables
///  16  i64  revision
///  24  i64  compacted revision
///  32  i64  dropped revision: trails the compacted revision until the backlog is dropped
///  40  i64  events that earlier entries dropped beyond their budget
///  48  i64  applied index
///  56  i64  cluster time of that entry, ms
///  64  i64  keys that follow, including deleted keys that are retained
///  72  i64  bytes of keys and values of all versions
///  80  u64  hash over the tables, lower half
///  88  u64  hash over the tables, upper half
///  96  u64  state hash, lower half
/// 104  u64  state hash, upper half
/// 112  the tables, in the order of StateTableSet; then the keys, in byte order
///
/// table
///   0  u32  the table's id
///   4  u32  zero
///   8  i64  records
///  16  its records, each:
///        0  u32  bytes of the record, whose layout its table documents
///        4  the record
///
/// key
///   0  u32  bytes of the key
///   4  u32  versions
///   8  the key
///      its versions, oldest first
///
/// version
///   0  i64  create revision; 0 in a tombstone
///   8  i64  mod revision
///  16  i64  version; 0 marks a tombstone
///  24  i64  lease
///  32  i64  cluster time of the entry that made it, ms
///  40  u32  bytes of the value as it is stored; bit 31 is set if an attribution follows,
///           bit 30 if the value is compressed, and bit 29 if it is erased: zeros, after a block's length
///  44  i32  ordinal: the number of earlier changes in the same revision
///  48  the attribution, if there is one: i64 time of day, i64 account
///      the value; a compressed one is a block of StoredValue
/// </code>
/// The snapshot ends with the last key. The event log consists of the versions that are newer than the dropped
/// revision. Each one's position in it is its ordinal plus the number of changes in the earlier revisions. A key with a
/// retention also has the versions after that retention's dropped revision.
/// </remarks>
internal static class KvSnapshotFormat
{
    internal const int HeaderBytes = 112;

    internal const int TableHeaderBytes = 16;

    internal const int KeyHeaderBytes = 8;

    internal const int VersionHeaderBytes = 48;

    // Offsets in a version header.
    private const int ValueBytesAt = 40;
    private const int OrdinalAt = 44;

    private const uint AttributedFlag = 1U << 31;

    private const uint CompressedFlag = 1U << 30;

    private const uint ErasedFlag = 1U << 29;

    private static ReadOnlySpan<byte> Magic => "RSKVSNAP"u8;

    /// <summary>An upper bound on what a state's keys, versions and tables take in a node's snapshot.</summary>
    internal static long MaxBytesOf(KvState state) =>
        state.Totals.ChargedBytes
        + (state.Totals.Keys * KeyHeaderBytes)
        + (state.Totals.Versions * VersionHeaderBytes)
        + state.Tables.StoredBytes
        + (state.Clock.IsSet ? state.Totals.Versions * Attribution.EncodedBytes : 0);

    /// <summary>The length of a version without its value.</summary>
    internal static int HeaderBytesOf(in VersionMetadata stamp) =>
        VersionHeaderBytes + (stamp.Attribution.IsKnown ? Attribution.EncodedBytes : 0);

    /// <summary>The length of a version without its value, from its first <see cref="VersionHeaderBytes"/>.</summary>
    internal static int HeaderBytesOf(ReadOnlySpan<byte> source) =>
        VersionHeaderBytes
        + (
            (BinaryPrimitives.ReadUInt32LittleEndian(source[ValueBytesAt..]) & AttributedFlag) != 0
                ? Attribution.EncodedBytes
                : 0
        );

    /// <summary>True if the value that follows this version header is compressed.</summary>
    internal static bool IsCompressed(ReadOnlySpan<byte> source) =>
        (BinaryPrimitives.ReadUInt32LittleEndian(source[ValueBytesAt..]) & CompressedFlag) != 0;

    /// <summary>True if the value that follows this version header is erased, and must not be decoded.</summary>
    internal static bool IsErased(ReadOnlySpan<byte> source) =>
        (BinaryPrimitives.ReadUInt32LittleEndian(source[ValueBytesAt..]) & ErasedFlag) != 0;

    internal static void WriteHeader(Span<byte> target, StateSummary summary, int tables)
    {
        Magic.CopyTo(target);
        BinaryPrimitives.WriteUInt32LittleEndian(target[8..], RulesVersionTable.FormatOf(summary.Tables));
        BinaryPrimitives.WriteInt32LittleEndian(target[12..], tables);
        target[16..]
            .WriteFields(
                summary.Revision,
                summary.CompactedRevision,
                summary.DroppedRevision,
                summary.OwedTrims,
                summary.AppliedIndex,
                summary.ClusterTimeMs,
                summary.EntryCount,
                summary.StoredBytes
            );
        BinaryPrimitives.WriteUInt128LittleEndian(target[80..], summary.Tables.Hash);
        BinaryPrimitives.WriteUInt128LittleEndian(target[96..], summary.Hash());
    }

    internal static void WriteTableHeader(Span<byte> target, TableView table)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(target, table.Id);
        BinaryPrimitives.WriteUInt32LittleEndian(target[4..], 0);
        BinaryPrimitives.WriteInt64LittleEndian(target[8..], table.Count);
    }

    /// <exception cref="FormatException">The table header is invalid.</exception>
    internal static uint ReadTableHeader(ReadOnlySpan<byte> source, out long records)
    {
        uint id = BinaryPrimitives.ReadUInt32LittleEndian(source);
        records = source.FieldAt(1);
        if (BinaryPrimitives.ReadUInt32LittleEndian(source[4..]) != 0 || records < 0)
        {
            throw new FormatException($"The snapshot claims an impossible table: id {id}, {records} records.");
        }

        return id;
    }

    /// <summary>
    /// Reads a whole header. The counts in the header cannot be trusted until the whole snapshot has been read.
    /// </summary>
    /// <param name="tables">How many tables follow.</param>
    /// <param name="hash">The expected state hash of the snapshot's tables and versions.</param>
    /// <param name="oldest">The oldest rules version to accept.</param>
    /// <exception cref="FormatException">
    /// The bytes are not a snapshot header in a format that this build supports.
    /// </exception>
    internal static StateSummary ReadHeader(
        ReadOnlySpan<byte> source,
        out int tables,
        out UInt128 hash,
        RulesVersion oldest = RulesVersion.Oldest
    )
    {
        if (!source.StartsWith(Magic))
        {
            throw new FormatException("This is not a snapshot of a RaftStore state machine.");
        }

        RulesVersionTable.CheckFormat(BinaryPrimitives.ReadUInt32LittleEndian(source[8..]), oldest);
        StateSummary summary = new()
        {
            Revision = source.FieldAt(2),
            CompactedRevision = source.FieldAt(3),
            DroppedRevision = source.FieldAt(4),
            OwedTrims = source.FieldAt(5),
            AppliedIndex = source.FieldAt(6),
            ClusterTimeMs = source.FieldAt(7),
            EntryCount = source.FieldAt(8),
            StoredBytes = source.FieldAt(9),
            VersionSum = 0,
            Tables = new TableViews(BinaryPrimitives.ReadUInt128LittleEndian(source[80..])),
        };
        tables = BinaryPrimitives.ReadInt32LittleEndian(source[12..]);
        bool isValid =
            tables >= 0
            && summary.DroppedRevision >= 0
            && summary.OwedTrims >= 0
            && summary.CompactedRevision >= summary.DroppedRevision
            && summary.Revision >= summary.CompactedRevision
            && summary.Revision >= 1
            && summary.AppliedIndex >= Math.Max(0, summary.Revision - BumpRevisionCommand.MaxRevision)
            && summary is { ClusterTimeMs: >= 0, EntryCount: >= 0, StoredBytes: >= 0 };
        if (!isValid)
        {
            throw new FormatException($"The snapshot's header describes an impossible store: {summary}.");
        }

        hash = BinaryPrimitives.ReadUInt128LittleEndian(source[96..]);
        return summary;
    }

    internal static void WriteVersionHeader(Span<byte> target, in KvItemSpan version, bool isErased = false)
    {
        VersionMetadata stamp = version.Stamp;
        target.WriteFields(stamp.CreateRevision, stamp.ModRevision, stamp.Version, stamp.Lease, stamp.ClusterTimeMs);
        StoredValue value = version.StoredValue;
        uint flags = stamp.Attribution.IsKnown ? AttributedFlag : 0;
        flags |= value.IsCompressed ? CompressedFlag : 0;
        flags |= isErased ? ErasedFlag : 0;
        BinaryPrimitives.WriteUInt32LittleEndian(target[ValueBytesAt..], (uint)value.Bytes.Length | flags);
        BinaryPrimitives.WriteInt32LittleEndian(target[OrdinalAt..], stamp.Ordinal);
        if (stamp.Attribution.IsKnown)
        {
            stamp.Attribution.Write(target[VersionHeaderBytes..]);
        }
    }

    /// <exception cref="FormatException">The version header is invalid.</exception>
    internal static VersionMetadata ReadVersionHeader(ReadOnlySpan<byte> source, out int valueBytes)
    {
        VersionMetadata stamp = new(
            CreateRevision: source.FieldAt(0),
            ModRevision: source.FieldAt(1),
            Version: source.FieldAt(2),
            Lease: source.FieldAt(3),
            ClusterTimeMs: source.FieldAt(4),
            Ordinal: BinaryPrimitives.ReadInt32LittleEndian(source[OrdinalAt..]),
            Attribution: HeaderBytesOf(source) > VersionHeaderBytes
                ? Attribution.Read(source[VersionHeaderBytes..])
                : default
        );
        uint claimedBytes =
            BinaryPrimitives.ReadUInt32LittleEndian(source[ValueBytesAt..])
            & ~(AttributedFlag | CompressedFlag | ErasedFlag);

        bool isValid =
            claimedBytes <= HardLimits.MaxValueBytes
            && stamp is { Ordinal: >= 0, Version: >= 0, ClusterTimeMs: >= 0, ModRevision: > 0 }
            && (
                stamp.IsTombstone
                    ? stamp.CreateRevision == 0 && claimedBytes == 0
                    : stamp.CreateRevision > 0 && stamp.CreateRevision <= stamp.ModRevision
            );
        if (!isValid)
        {
            throw new FormatException(
                $"The snapshot holds an impossible version, with a value of {claimedBytes} bytes: {stamp}."
            );
        }

        valueBytes = (int)claimedBytes;
        return stamp;
    }
}
