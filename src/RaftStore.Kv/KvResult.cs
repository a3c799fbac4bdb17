using System.Runtime.CompilerServices;

namespace RaftStore.Kv;

/// <summary>The outcome of a command.</summary>
public enum KvStatus : byte
{
    /// <summary>The command was executed.</summary>
    Done = 0,

    /// <summary>
    /// The condition did not hold; nothing changed. <see cref="KvResult.Previous"/> is the key's current item.
    /// </summary>
    ConditionFailed = 1,

    /// <summary>The command needs too much memory at once; nothing changed.</summary>
    RangeTooLarge = 2,

    /// <summary>The store's quota is reached; nothing changed.</summary>
    QuotaReached = 3,

    /// <summary>The key or the value is longer than the cluster settings allow; nothing changed.</summary>
    TooLarge = 4,

    /// <summary>The requested revision is already compacted; nothing changed.</summary>
    AlreadyCompacted = 5,

    /// <summary>The requested revision is above the store's current revision; nothing changed.</summary>
    FutureRevision = 6,

    /// <summary>
    /// For a transaction: a comparison did not hold, so the failure branch was executed. The
    /// <see cref="KvResult.Deleted"/> field is reused for the zero-based index of the failed comparison.
    /// <see cref="KvResult.Previous"/> holds the item that failed the comparison.
    /// </summary>
    ComparisonFailed = 7,

    /// <summary>The lease does not exist, or is another key's single-key lease; nothing changed.</summary>
    LeaseNotFound = 8,

    /// <summary>The lease already exists; nothing changed.</summary>
    LeaseExists = 9,

    /// <summary>
    /// The command costs more than <see cref="KvLimits.MaxRequestCost"/>; nothing changed.
    /// <see cref="KvResult.Version"/> is that limit.
    /// </summary>
    TooCostly = 10,

    /// <summary>
    /// Somebody else holds the lock; nothing changed. <see cref="KvResult.Previous"/> is the holder's key, with the
    /// owner as its value.
    /// </summary>
    LockHeld = 11,

    /// <summary>
    /// The fencing token does not match the lock's holder; nothing changed. <see cref="KvResult.Previous"/> describes
    /// the holder, if any.
    /// </summary>
    FenceFailed = 12,

    /// <summary>A different command has already used this idempotency key; nothing changed.</summary>
    KeyReused = 13,

    /// <summary>Too many idempotency keys are remembered; nothing changed.</summary>
    TooManyKeys = 14,

    /// <summary>
    /// The idempotency key's session has ended, or the result stored for the key was discarded. The store cannot tell
    /// whether the write already ran, so the write was refused.
    /// </summary>
    SessionExpired = 15,

    /// <summary>The put asked to keep the key's value or lease, but the key does not exist; nothing changed.</summary>
    KeyNotFound = 16,

    /// <summary>
    /// The command was executed, but its result was too long to remember or to forward. For a transaction,
    /// <see cref="KvResult.Version"/> is reused as a flag: 1 means that a comparison failed.
    /// </summary>
    ResultForgotten = 17,

    /// <summary>The caller lacks a permission; nothing changed, and nothing was looked up.</summary>
    Forbidden = 18,

    /// <summary>Authentication is on, and the caller is anonymous; nothing changed.</summary>
    Unauthenticated = 19,

    /// <summary>The caller already has <see cref="KvLimits.MaxClientLeases"/> leases; nothing changed.</summary>
    TooManyLeases = 20,

    /// <summary>
    /// The write would exceed the quota of a prefix, which is <see cref="KvResult.Quota"/>; nothing changed.
    /// </summary>
    PrefixQuotaReached = 21,

    /// <summary>The store already has <see cref="PrefixQuota.MaxCount"/> quotas; nothing changed.</summary>
    TooManyQuotas = 22,

    /// <summary>
    /// The prefix of a revert has changed since its preview; nothing changed. <see cref="KvResult.Version"/> is reused
    /// for the revision of such a change.
    /// </summary>
    RangeChanged = 23,

    /// <summary>An increment found a value that is not a decimal 64-bit integer; nothing changed.</summary>
    NotANumber = 24,

    /// <summary>The result of an increment does not fit into a 64-bit integer; nothing changed.</summary>
    Overflow = 25,

    /// <summary>The lease would have more keys than one request may delete; nothing changed.</summary>
    LeaseFull = 26,

    /// <summary>A compressed value in the command does not decode; nothing changed.</summary>
    DamagedValue = 27,

    /// <summary>No retention has exactly this prefix; nothing changed.</summary>
    RetentionNotFound = 28,

    /// <summary>Another retention covers some keys of the prefix; nothing changed.</summary>
    RetentionOverlaps = 29,

    /// <summary>The quota has no room for the size of the retention; nothing changed.</summary>
    NoRoomForRetention = 30,

    /// <summary>There are <see cref="Tables.Retention.MaxCount"/> retentions or erasures already.</summary>
    TooManyPrefixes = 31,
}

/// <summary>A lease that was granted or renewed.</summary>
/// <param name="Id">The lease's id.</param>
/// <param name="TtlMs">The lease's time to live in milliseconds.</param>
public readonly record struct LeaseGrant(long Id, long TtlMs);

/// <summary>The result of a command, for its proposer.</summary>
/// <param name="Status">The outcome.</param>
/// <param name="Revision">The store's revision after the command.</param>
/// <param name="Version">For a put: the key's new version.</param>
/// <param name="Deleted">For a delete: how many keys it removed.</param>
/// <param name="Previous">
/// The key's previous item, if any. The previous item is returned only if the command asked for it, or if the command's
/// condition failed.
/// </param>
/// <remarks>
/// Encoded, little-endian:
/// <code>
///  0  u8   format, 1
///  1  u8   status
///  2  u8   1 if an item follows, 2 if a deferred read follows, 3 if a quota follows, else 0
///  3  u8   bit 0: a lease follows, bit 1: a cost follows
///  4  u32  parts
///  8  i64  revision
/// 16  i64  version
/// 24  i64  deleted
/// 32  the lease, if there is one: i64 id, i64 time to live in milliseconds
///     the cost, unless it is 0: i64
///     the item, if there is one:
///        0  u32  bytes of the key, at least 1
///        4  u32  bytes of the value
///        8  i64  create revision
///       16  i64  mod revision
///       24  i64  version
///       32  i64  lease
///       40  the key, and right after it the value
///     the deferred read, if there is one: i32 last ordinal, i32 length, and a read command
///     the quota, if there is one; see PrefixQuota
///     each part, as a result of its own
/// </code>
/// </remarks>
public readonly record struct KvResult(
    KvStatus Status,
    long Revision,
    long Version = 0,
    long Deleted = 0,
    StoredItem? Previous = null
)
{
    /// <summary>
    /// The longest encoded result, in bytes: its items, and a header for each operation. A result above this size is
    /// not sent to another node.
    /// </summary>
    public const int MaxBytes = HardLimits.MaxResultBytes + ((HardLimits.FreeResultHeaders + 1) * HeaderBytes);

    /// <summary>
    /// The maximum nesting depth of a result: 128 levels of transactions, one level for a read, and one level for the
    /// read's items.
    /// </summary>
    internal const int MaxDepth = 130;

    /// <summary>The size of a result with one item, excluding the key and the value, in bytes.</summary>
    internal const int ItemBytes = HeaderBytes + ItemHeaderBytes;

    /// <summary>Bytes of a result without an item, a lease or parts.</summary>
    internal const int HeaderBytes = 32;

    private const byte Format = 1;
    private const int ItemHeaderBytes = 40;
    private const byte LeaseFlag = 1;
    private const byte CostFlag = 2;
    private const int LeaseBytes = 16;
    private const int DeferredHeaderBytes = 8;

    // The values of byte 2.
    private const byte NoPayload = 0;
    private const byte ItemPayload = 1;
    private const byte DeferredPayload = 2;
    private const byte QuotaPayload = 3;

    // The query is boxed to keep this struct small: results are copied often, and few have a deferred query.
    private readonly StrongBox<RangeQuery>? _deferred;

    /// <summary>
    /// The result of each operation of a command, in order; empty if the command is a single operation.
    /// </summary>
    public IReadOnlyList<KvResult> Parts
    {
        get => field ?? [];
        init;
    }

    /// <summary>
    /// A read that was too expensive to run while applying the entry: a large range or an old revision. Replaces
    /// <see cref="Parts"/>. To get the items, pass this query to <see cref="Reads.KvReader.Read(RangeQuery)"/> on any
    /// node that has applied the entry.
    /// </summary>
    public RangeQuery? Deferred
    {
        get => _deferred?.Value;
        init => _deferred = value is { } query ? new StrongBox<RangeQuery>(query) : null;
    }

    /// <summary>True if this result or one of its parts has a <see cref="Deferred"/> query.</summary>
    public bool HasDeferred => _deferred is not null || Parts.Any(part => part.HasDeferred);

    /// <summary>The lease that the command granted or renewed, if any.</summary>
    public LeaseGrant? Lease { get; init; }

    /// <summary>
    /// The prefix quota that the write would have exceeded, or the prefix quota that the command set or removed. Null
    /// if the result involves no prefix quota.
    /// </summary>
    public PrefixQuota? Quota { get; init; }

    /// <summary>
    /// The work that the whole request took, even if it was refused: from 0 to <see cref="KvLimits.MaxRequestCost"/>,
    /// in its unit.
    /// </summary>
    public long Cost { get; init; }

    /// <summary>The length of the encoded result in bytes.</summary>
    public long EncodedBytes
    {
        get
        {
            long bytes =
                HeaderBytes
                + (Lease is null ? 0 : LeaseBytes)
                + (Previous is { } item ? ItemHeaderBytes + item.Key.Length + item.Value.Length : 0);
            bytes += _deferred is null ? 0 : DeferredHeaderBytes + RangeQueryCodec.Encode(_deferred.Value).Length;
            bytes += Quota?.EncodedBytes ?? 0;
            bytes += Cost == 0 ? 0 : sizeof(long);
            for (int i = 0; i < Parts.Count; i++)
            {
                bytes += Parts[i].EncodedBytes;
            }

            return bytes;
        }
    }

    /// <summary>
    /// Returns this result if its encoding fits in <paramref name="maxBytes"/>. If the result is too long, returns a
    /// short result with the status <see cref="KvStatus.ResultForgotten"/>.
    /// </summary>
    public KvResult LimitTo(int maxBytes) =>
        EncodedBytes <= maxBytes
            ? this
            : new KvResult(KvStatus.ResultForgotten, Revision, Version: Status == KvStatus.ComparisonFailed ? 1 : 0)
            {
                Cost = Cost,
            };

    /// <summary>Encodes the result for the node that forwarded the command.</summary>
    /// <exception cref="ArgumentException">
    /// <paramref name="target"/> is shorter than <see cref="EncodedBytes"/>.
    /// </exception>
    public void Write(Span<byte> target)
    {
        if (target.Length < EncodedBytes)
        {
            throw new ArgumentException(
                $"A result of {EncodedBytes} bytes does not fit into {target.Length}.",
                nameof(target)
            );
        }

        target[0] = Format;
        target[1] = (byte)Status;
        target[2] = PayloadKind();
        target[3] = Lease is null ? (byte)0 : LeaseFlag;
        BinaryPrimitives.WriteInt32LittleEndian(target[4..], Parts.Count);
        target[8..].WriteFields(Revision, Version, Deleted);
        Span<byte> rest = target[HeaderBytes..];
        if (Lease is { } lease)
        {
            rest.WriteFields(lease.Id, lease.TtlMs);
            rest = rest[LeaseBytes..];
        }

        if (Cost != 0)
        {
            target[3] |= CostFlag;
            rest.WriteFields(Cost);
            rest = rest[sizeof(long)..];
        }

        if (Previous is { } item)
        {
            WriteItem(rest, item);
            rest = rest[(ItemHeaderBytes + item.Key.Length + item.Value.Length)..];
        }

        if (Deferred is { } query)
        {
            byte[] read = RangeQueryCodec.Encode(query);
            BinaryPrimitives.WriteInt32LittleEndian(rest, query.LastOrdinal!.Value);
            BinaryPrimitives.WriteInt32LittleEndian(rest[4..], read.Length);
            read.CopyTo(rest[DeferredHeaderBytes..]);
            rest = rest[(DeferredHeaderBytes + read.Length)..];
        }

        Quota?.Write(rest);
        rest = rest[(Quota?.EncodedBytes ?? 0)..];
        for (int i = 0; i < Parts.Count; i++)
        {
            Parts[i].Write(rest);
            rest = rest[(int)Parts[i].EncodedBytes..];
        }
    }

    /// <summary>Decodes a result; the items' memory is copied.</summary>
    /// <returns>False if the bytes are not a result.</returns>
    public static bool TryRead(ReadOnlySpan<byte> source, out KvResult result) =>
        TryRead(ref source, MaxDepth, out result) && source.IsEmpty;

    private static bool TryRead(ref ReadOnlySpan<byte> source, int depthLeft, out KvResult result)
    {
        result = default;

        // TooManyPrefixes is the highest status, and QuotaPayload the highest kind of payload.
        if (
            source.Length < HeaderBytes
            || source[0] != Format
            || source[1] > (byte)KvStatus.TooManyPrefixes
            || source[2] > QuotaPayload
            || source[3] > (LeaseFlag | CostFlag)
        )
        {
            return false;
        }

        ReadOnlySpan<byte> header = source;
        source = source[HeaderBytes..];
        LeaseGrant? lease = null;
        if ((header[3] & LeaseFlag) != 0)
        {
            if (source.Length < LeaseBytes)
            {
                return false;
            }

            lease = new LeaseGrant(Id: source.FieldAt(0), TtlMs: source.FieldAt(1));
            source = source[LeaseBytes..];
        }

        long cost = 0;
        if ((header[3] & CostFlag) != 0 && !TryReadCost(ref source, out cost))
        {
            return false;
        }

        StoredItem? previous = null;
        if (header[2] == ItemPayload)
        {
            if (!TryReadItem(ref source, out StoredItem item))
            {
                return false;
            }

            previous = item;
        }

        RangeQuery? deferred = header[2] == DeferredPayload ? ReadDeferred(ref source) : null;
        PrefixQuota? quota = header[2] == QuotaPayload ? PrefixQuota.Read(ref source) : null;
        if ((header[2] == DeferredPayload && deferred is null) || (header[2] == QuotaPayload && quota is null))
        {
            return false;
        }

        KvResult read = new(
            (KvStatus)header[1],
            Revision: header.FieldAt(1),
            Version: header.FieldAt(2),
            Deleted: header.FieldAt(3),
            previous
        )
        {
            Lease = lease,
            Deferred = deferred,
            Quota = quota,
            Cost = cost,
        };
        uint partCount = BinaryPrimitives.ReadUInt32LittleEndian(header[4..]);
        if (
            read is not { Revision: >= 0, Version: >= 0, Deleted: >= 0 }
            || !TryReadParts(ref source, partCount, depthLeft, out KvResult[]? parts)
        )
        {
            return false;
        }

        result = parts is null ? read : read with { Parts = parts };
        return true;
    }

    /// <summary>Reads a deferred read and advances the source; null if it is malformed.</summary>
    private static RangeQuery? ReadDeferred(ref ReadOnlySpan<byte> source)
    {
        int length = source.Length < DeferredHeaderBytes ? 0 : BinaryPrimitives.ReadInt32LittleEndian(source[4..]);
        if (
            length < RangeQueryCodec.MinBytes
            || length > source.Length - DeferredHeaderBytes
            || source[DeferredHeaderBytes] != RangeQueryCodec.Kind
            || RangeQueryCodec.Read(source.Slice(DeferredHeaderBytes, length), out RangeQuery read) is not null
            || read.Range.Start.Length > HardLimits.MaxKeyBytes
            || read.Range.End?.Length > HardLimits.MaxKeyBytes + 1
        )
        {
            return null;
        }

        RangeQuery query = read with { LastOrdinal = BinaryPrimitives.ReadInt32LittleEndian(source) };
        source = source[(DeferredHeaderBytes + length)..];
        return query;
    }

    private static bool TryReadCost(ref ReadOnlySpan<byte> source, out long cost)
    {
        if (!BinaryPrimitives.TryReadInt64LittleEndian(source, out cost))
        {
            return false;
        }

        source = source[sizeof(long)..];
        return cost > 0;
    }

    private static bool TryReadParts(ref ReadOnlySpan<byte> source, uint count, int depthLeft, out KvResult[]? parts)
    {
        parts = null;
        if (count == 0)
        {
            return true;
        }

        if (depthLeft == 0 || count > source.Length / HeaderBytes)
        {
            return false;
        }

        parts = new KvResult[count];
        for (int i = 0; i < parts.Length; i++)
        {
            if (!TryRead(ref source, depthLeft - 1, out parts[i]))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Byte 2 of the encoding, which says whether an item, a deferred read or a quota follows.</summary>
    private byte PayloadKind()
    {
        if (Quota is not null)
        {
            return QuotaPayload;
        }

        if (_deferred is not null)
        {
            return DeferredPayload;
        }

        return Previous is not null ? ItemPayload : NoPayload;
    }

    private static void WriteItem(Span<byte> target, StoredItem item)
    {
        BinaryPrimitives.WriteInt32LittleEndian(target, item.Key.Length);
        BinaryPrimitives.WriteInt32LittleEndian(target[4..], item.Value.Length);
        target[8..].WriteFields(item.CreateRevision, item.ModRevision, item.Version, item.Lease);
        item.Key.Span.CopyTo(target[ItemHeaderBytes..]);
        item.Value.Span.CopyTo(target[(ItemHeaderBytes + item.Key.Length)..]);
    }

    private static bool TryReadItem(ref ReadOnlySpan<byte> source, out StoredItem item)
    {
        item = default;
        if (source.Length < ItemHeaderBytes)
        {
            return false;
        }

        // Both lengths are checked against the available bytes before anything is allocated.
        long keyBytes = BinaryPrimitives.ReadUInt32LittleEndian(source);
        long valueBytes = BinaryPrimitives.ReadUInt32LittleEndian(source[4..]);
        ReadOnlySpan<byte> rest = source[ItemHeaderBytes..];
        if (keyBytes == 0 || keyBytes + valueBytes > rest.Length)
        {
            return false;
        }

        byte[] keyAndValue = rest[..(int)(keyBytes + valueBytes)].ToArray();
        item = new StoredItem(
            keyAndValue.AsMemory(0, (int)keyBytes),
            keyAndValue.AsMemory((int)keyBytes),
            CreateRevision: source.FieldAt(1),
            ModRevision: source.FieldAt(2),
            Version: source.FieldAt(3),
            Lease: source.FieldAt(4)
        );
        source = rest[keyAndValue.Length..];
        return item is { CreateRevision: > 0, ModRevision: > 0, Version: > 0 };
    }
}
