using System.Runtime.CompilerServices;
using RaftStore.Kv.Memory;

namespace RaftStore.Kv.Mvcc;

/// <summary>
/// The position of a change in history, like etcd's main and sub revision. A read "as of" a change id sees that change
/// and all earlier ones.
/// </summary>
/// <param name="Revision">The revision that made the change.</param>
/// <param name="Ordinal">The change's number within its revision, from 0.</param>
internal readonly record struct ChangeId(long Revision, int Ordinal) : IComparable<ChangeId>
{
    /// <summary>An id that sorts after every change.</summary>
    internal static readonly ChangeId Latest = EndOf(long.MaxValue);

    /// <summary>An id that sorts after every change of a revision.</summary>
    internal static ChangeId EndOf(long revision) => new(revision, int.MaxValue);

    /// <inheritdoc/>
    public int CompareTo(ChangeId other) =>
        Revision != other.Revision ? Revision.CompareTo(other.Revision) : Ordinal.CompareTo(other.Ordinal);

    internal bool IsAfter(ChangeId other) => CompareTo(other) > 0;
}

/// <summary>Everything about a version except its key and value.</summary>
/// <param name="CreateRevision">The revision that created the key; 0 in a tombstone.</param>
/// <param name="ModRevision">The revision that created this version.</param>
/// <param name="Version">The number of writes to the key since its creation; 0 marks a tombstone.</param>
/// <param name="Lease">The key's lease; 0 for none. In a tombstone: the lease whose expiry deleted the key.</param>
/// <param name="ClusterTimeMs">
/// Cluster time of the entry that created this version. Compaction uses this time to tell how old a revision is.
/// </param>
/// <param name="Ordinal">See <see cref="ChangeId"/>.</param>
/// <param name="Attribution">When the version was written, and by whom.</param>
internal readonly record struct VersionMetadata(
    long CreateRevision,
    long ModRevision,
    long Version,
    long Lease,
    long ClusterTimeMs,
    int Ordinal = 0,
    Attribution Attribution = default
)
{
    internal ChangeId Id => new(ModRevision, Ordinal);

    /// <summary>True if this version marks the key's deletion.</summary>
    internal bool IsTombstone => Version == 0;
}

/// <summary>
/// An arena record that holds a version of a key, or a tombstone. The record is valid until memory is next reclaimed.
/// The apply thread may use the record until the current log entry is fully applied. A reader may use the record while
/// holding the read lock.
/// </summary>
/// <remarks>
/// <code>
/// 0  u24  bytes of the key, 0 in a tombstone; the top bit is set if the value is compressed
/// 3  u8   where the key begins
/// 4  varints: mod revision, ordinal, cluster time, version, mod revision - create revision (0 in a tombstone), lease
///    only with an attribution: u48 time of day, varint account + 1
///    the key and the value; in a tombstone, the i64 address of the version that it deletes
/// </code>
/// A tombstone shares the deleted version's key, so it is small even for a long key. A tombstone's memory is freed
/// together with the version that it deletes.
/// </remarks>
internal readonly struct KeyVersion
{
    private const int CompressedFlag = 1 << 23;

    /// <summary>The position of the byte that says where the key begins.</summary>
    private const int KeyOffsetAt = 3;
    private const int StampAt = 4;
    private const int MaxVarints = 7;
    private const int MaxVarintBytes = 10;
    private const int TimeBytes = 6;
    private const int MaxHeaderBytes = StampAt + (MaxVarints * MaxVarintBytes) + TimeBytes;

    private readonly Arena _arena;

    /// <summary>Reads the record at an address.</summary>
    internal KeyVersion(Arena arena, long address)
    {
        _arena = arena;
        Address = address;
        Stamp = StampOf(arena[address]);
    }

    private KeyVersion(Arena arena, long address, in VersionMetadata stamp)
    {
        _arena = arena;
        Address = address;
        Stamp = stamp;
    }

    internal long Address { get; }

    internal VersionMetadata Stamp { get; }

    internal ReadOnlySpan<byte> Key => KeyAt(_arena, Address);

    internal ReadOnlySpan<byte> Value => AsSpan().Value;

    /// <summary>The bytes of the version's key and value, uncompressed.</summary>
    internal int StoredBytes => AsSpan().Length;

    /// <inheritdoc cref="KvItemSpan.ChargedBytes"/>
    internal int ChargedBytes => AsSpan().ChargedBytes;

    internal long CreateRevision => Stamp.CreateRevision;

    internal long ModRevision => Stamp.ModRevision;

    internal long Version => Stamp.Version;

    internal bool IsTombstone => Stamp.IsTombstone;

    /// <summary>For a tombstone: the address of the version that it deletes.</summary>
    internal long DeletedAddress
    {
        get => BinaryPrimitives.ReadInt64LittleEndian(_arena[Address][^sizeof(long)..]);
        set => BinaryPrimitives.WriteInt64LittleEndian(_arena[Address][^sizeof(long)..], value);
    }

    /// <summary>Writes a version.</summary>
    internal static KeyVersion Create(Arena arena, ReadOnlySpan<byte> key, StoredValue value, in VersionMetadata stamp)
    {
        KvInvariant.Check(
            key.Length is > 0 and <= HardLimits.MaxKeyBytes && !stamp.IsTombstone,
            "a version has an impossible key or stamp"
        );
        return Write(arena, key, value.Bytes, stamp, value.IsCompressed ? CompressedFlag : 0);
    }

    /// <summary>Writes the tombstone of a version.</summary>
    internal static KeyVersion CreateTombstone(Arena arena, long deletedAddress, in VersionMetadata stamp)
    {
        Span<byte> address = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(address, deletedAddress);
        return Write(arena, key: [], address, stamp);
    }

    /// <summary>The key of the record at an address, without decoding the rest.</summary>
    internal static ReadOnlySpan<byte> KeyAt(Arena arena, long address)
    {
        ReadOnlySpan<byte> record = arena[address];
        int keyBytes = KeyBytesOf(record);
        return keyBytes > 0
            ? record.Slice(record[KeyOffsetAt], keyBytes)
            : KeyAt(arena, BinaryPrimitives.ReadInt64LittleEndian(record[^sizeof(long)..]));
    }

    /// <summary>The id of the record at an address, without decoding the rest.</summary>
    internal static ChangeId IdAt(Arena arena, long address)
    {
        ReadOnlySpan<byte> record = arena[address];
        int at = StampAt;
        long revision = ReadVarint(record, ref at);
        return new ChangeId(revision, (int)ReadVarint(record, ref at));
    }

    /// <summary>The item at an address, without copying its key or value.</summary>
    internal static KvItemSpan ItemAt(Arena arena, long address)
    {
        ReadOnlySpan<byte> record = arena[address];
        return ItemOf(arena, record, StampOf(record));
    }

    /// <summary>Returns the version as a <see cref="KvItemSpan"/>, without copying its key or value.</summary>
    internal KvItemSpan AsSpan() => ItemOf(_arena, _arena[Address], Stamp);

    /// <summary>Copies the version, so that the result stays valid after memory is reclaimed.</summary>
    internal StoredItem ToItem() => AsSpan().ToItem();

    private static VersionMetadata StampOf(ReadOnlySpan<byte> record)
    {
        int at = StampAt;
        long revision = ReadVarint(record, ref at);
        int ordinal = (int)ReadVarint(record, ref at);
        long timeMs = ReadVarint(record, ref at);
        long version = ReadVarint(record, ref at);
        long age = ReadVarint(record, ref at);
        long lease = ReadVarint(record, ref at);
        Attribution attribution = default;

        // Any bytes that remain before the key are the attribution.
        if (at < record[KeyOffsetAt])
        {
            // The account and the key follow the time, so eight bytes can be read.
            long timeOfDayMs = BinaryPrimitives.ReadInt64LittleEndian(record[at..]) & ((1L << (8 * TimeBytes)) - 1);
            at += TimeBytes;
            attribution = new Attribution(timeOfDayMs, unchecked(ReadVarint(record, ref at) - 1));
        }

        return new VersionMetadata(
            CreateRevision: version == 0 ? 0 : revision - age,
            ModRevision: revision,
            version,
            lease,
            timeMs,
            ordinal,
            attribution
        );
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static KvItemSpan ItemOf(Arena arena, ReadOnlySpan<byte> record, scoped in VersionMetadata stamp)
    {
        if (stamp.IsTombstone)
        {
            ReadOnlySpan<byte> key = KeyAt(arena, BinaryPrimitives.ReadInt64LittleEndian(record[^sizeof(long)..]));
            return new KvItemSpan(key, key.Length, stamp);
        }

        bool isCompressed = (BinaryPrimitives.ReadInt32LittleEndian(record) & CompressedFlag) != 0;
        return new KvItemSpan(record[record[KeyOffsetAt]..], KeyBytesOf(record), stamp, isCompressed);
    }

    private static int KeyBytesOf(ReadOnlySpan<byte> record) =>
        BinaryPrimitives.ReadInt32LittleEndian(record) & (CompressedFlag - 1);

    private static KeyVersion Write(
        Arena arena,
        ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> value,
        in VersionMetadata stamp,
        int flags = 0
    )
    {
        Span<byte> header = stackalloc byte[MaxHeaderBytes];
        int length = StampAt;
        long age = stamp.IsTombstone ? 0 : stamp.ModRevision - stamp.CreateRevision;
        foreach (
            long number in (ReadOnlySpan<long>)
                [stamp.ModRevision, stamp.Ordinal, stamp.ClusterTimeMs, stamp.Version, age, stamp.Lease]
        )
        {
            WriteVarint(header, ref length, number);
        }

        if (stamp.Attribution.IsKnown)
        {
            BinaryPrimitives.WriteInt64LittleEndian(header[length..], stamp.Attribution.TimeMs);
            length += TimeBytes;
            WriteVarint(header, ref length, unchecked(stamp.Attribution.Account + 1));
        }

        BinaryPrimitives.WriteInt32LittleEndian(header, key.Length | flags | (length << (8 * KeyOffsetAt)));
        long address = arena.Allocate(length + key.Length + value.Length);
        Span<byte> record = arena[address];
        header[..length].CopyTo(record);
        key.CopyTo(record[length..]);
        value.CopyTo(record[(length + key.Length)..]);
        return new KeyVersion(arena, address, stamp);
    }

    internal static void WriteVarint(Span<byte> header, ref int at, long number)
    {
        ulong rest = unchecked((ulong)number);
        for (; rest >= 0x80; rest >>= 7)
        {
            header[at++] = unchecked((byte)(rest | 0x80));
        }

        header[at++] = (byte)rest;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static long ReadVarint(ReadOnlySpan<byte> record, ref int at)
    {
        long number = 0;
        for (int shift = 0; ; shift += 7)
        {
            byte part = record[at++];
            number |= (part & 0x7FL) << shift;
            if (part < 0x80)
            {
                return number;
            }
        }
    }
}
