using RaftStore.Kv.Mvcc;

namespace RaftStore.Kv.Commands;

/// <summary>
/// The field that a comparison tests. For a missing key, all numeric fields are 0 and there is no value.
/// </summary>
public enum KvCompareTarget : byte
{
    /// <summary>The number of writes to the key since its creation.</summary>
    Version = 0,

    /// <summary>The revision that created the key.</summary>
    CreateRevision = 1,

    /// <summary>The revision of the key's last change.</summary>
    ModRevision = 2,

    /// <summary>Compares the key's value, byte by byte. A value comparison always fails for a missing key.</summary>
    Value = 3,

    /// <summary>The id of the key's lease; 0 for none.</summary>
    Lease = 4,

    /// <summary>1 if the key exists, else 0.</summary>
    Exists = 5,

    /// <summary>
    /// Holds if no key was put or deleted after the given revision. It fails if the history does not have that
    /// revision. The operator must be <see cref="KvCompareOperator.Equal"/>.
    /// </summary>
    UnchangedSince = 6,
}

/// <summary>The operator of a comparison.</summary>
public enum KvCompareOperator : byte
{
    /// <summary>Equal to the operand.</summary>
    Equal = 0,

    /// <summary>Not equal to the operand.</summary>
    NotEqual = 1,

    /// <summary>Less than the operand.</summary>
    Less = 2,

    /// <summary>Greater than the operand.</summary>
    Greater = 3,
}

/// <summary>A condition of a transaction, on one key or on every key of a range.</summary>
/// <param name="Key">The key, or the start of the range; inclusive.</param>
/// <param name="Range">The range; null to compare one key.</param>
/// <param name="Target">What is compared.</param>
/// <param name="Operator">How it is compared.</param>
/// <param name="Number">The number to compare with; unused when comparing the key's value.</param>
/// <param name="Value">The bytes to compare the key's value with; unused for other targets.</param>
/// <remarks>
/// Encoded:
/// <code>
///  0  u8   target
///  1  u8   operator
///  2  u8   flags: bit 0 compares a range, bit 1 says that the range has an end
///  3  u8   zero
///  4  u32  bytes of the key or start
///  8  u32  bytes of the end
/// 12  u32  bytes of the value
/// 16  i64  number
/// 24  the key or start, the end, the value
/// </code>
/// </remarks>
public readonly record struct KvCompare(
    ReadOnlyMemory<byte> Key,
    KvRange? Range,
    KvCompareTarget Target,
    KvCompareOperator Operator,
    long Number,
    ReadOnlyMemory<byte> Value
)
{
    private const int HeaderBytes = 24;
    private const byte RangeFlag = 1;
    private const byte HasEndFlag = 2;
    private const int OperandBytesPerKey = 1 << 10;

    /// <summary>
    /// The cost of comparing one key, including the 1 for reading it. A key can be deleted only once, but every request
    /// can compare it again while all writes wait. So comparisons cost most.
    /// </summary>
    private const int Weight = 10;

    /// <summary>Creates a comparison of a numeric property of one key, such as its version.</summary>
    public static KvCompare Of(ReadOnlyMemory<byte> key, KvCompareTarget target, KvCompareOperator how, long number) =>
        new(key, null, target, how, number, default);

    /// <summary>A comparison of the value of one key.</summary>
    public static KvCompare OfValue(ReadOnlyMemory<byte> key, KvCompareOperator how, ReadOnlyMemory<byte> value) =>
        new(key, null, KvCompareTarget.Value, how, 0, value);

    internal int EncodedBytes => HeaderBytes + Key.Length + (Range?.End?.Length ?? 0) + Value.Length;

    /// <summary>
    /// The cost of comparing one key of a range, beyond that of reading it. Each KiB of the operand counts as another
    /// key, because as many bytes of the stored value may be decompressed.
    /// </summary>
    internal int CostPerKey => (Weight * (1 + (Value.Length / OperandBytesPerKey))) - 1;

    /// <summary>Encodes the comparison at the start of a span.</summary>
    internal void Write(Span<byte> target)
    {
        ReadOnlySpan<byte> end = Range?.End is { } last ? last.Span : [];
        target[0] = (byte)Target;
        target[1] = (byte)Operator;
        target[2] = (byte)((Range is null ? 0 : RangeFlag) | (Range?.End is null ? 0 : HasEndFlag));
        target[3] = 0;
        BinaryPrimitives.WriteInt32LittleEndian(target[4..], Key.Length);
        BinaryPrimitives.WriteInt32LittleEndian(target[8..], end.Length);
        BinaryPrimitives.WriteInt32LittleEndian(target[12..], Value.Length);
        BinaryPrimitives.WriteInt64LittleEndian(target[16..], Number);
        Key.Span.CopyTo(target[HeaderBytes..]);
        end.CopyTo(target[(HeaderBytes + Key.Length)..]);
        Value.Span.CopyTo(target[(HeaderBytes + Key.Length + end.Length)..]);
    }

    /// <summary>The length of the encoded comparison at the start of a span; 0 if it is invalid.</summary>
    internal static int LengthOf(ReadOnlySpan<byte> source)
    {
        if (
            source.Length < HeaderBytes
            || source[0] > (byte)KvCompareTarget.UnchangedSince
            || source is [(byte)KvCompareTarget.UnchangedSince, not (byte)KvCompareOperator.Equal, ..]
            || source[1] > (byte)KvCompareOperator.Greater
            || source[2] is not (0 or RangeFlag or RangeFlag | HasEndFlag)
            || source[3] != 0
        )
        {
            return 0;
        }

        long keyBytes = BinaryPrimitives.ReadUInt32LittleEndian(source[4..]);
        long endBytes = BinaryPrimitives.ReadUInt32LittleEndian(source[8..]);
        long valueBytes = BinaryPrimitives.ReadUInt32LittleEndian(source[12..]);
        long length = HeaderBytes + keyBytes + endBytes + valueBytes;
        bool isRange = source[2] != 0;
        bool hasEnd = (source[2] & HasEndFlag) != 0;
        bool hasValue = source[0] == (byte)KvCompareTarget.Value;
        if (
            length > source.Length
            || (!isRange && keyBytes == 0)
            || (!hasEnd && endBytes > 0)
            || (!hasValue && valueBytes > 0)
        )
        {
            return 0;
        }

        return (int)length;
    }

    /// <summary>Decodes exactly one valid comparison. The result refers to the bytes.</summary>
    internal static KvCompare Decode(ReadOnlyMemory<byte> encoded)
    {
        ReadOnlySpan<byte> header = encoded.Span;
        int endAt = HeaderBytes + BinaryPrimitives.ReadInt32LittleEndian(header[4..]);
        int valueAt = endAt + BinaryPrimitives.ReadInt32LittleEndian(header[8..]);
        long number = BinaryPrimitives.ReadInt64LittleEndian(header[16..]);
        ReadOnlyMemory<byte> key = encoded[HeaderBytes..endAt];
        KvRange? range = header[2] switch
        {
            0 => null,
            RangeFlag => KvRange.From(key),
            _ => KvRange.Between(key, encoded[endAt..valueAt]),
        };
        return new KvCompare(
            key,
            range,
            (KvCompareTarget)header[0],
            (KvCompareOperator)header[1],
            number,
            encoded[valueAt..]
        );
    }

    /// <summary>
    /// Whether the comparison holds for one key. A range comparison must hold for every key; an empty range counts as a
    /// missing key.
    /// </summary>
    /// <param name="live">The key's version; the default value if the key does not exist.</param>
    internal bool Holds(in KvItemSpan live)
    {
        if (Target == KvCompareTarget.Value)
        {
            bool exists = live.Version > 0;
            return exists && Holds(live.CompareValueTo(Value.Span));
        }

        long number = Target switch
        {
            KvCompareTarget.Version => live.Version,
            KvCompareTarget.CreateRevision => live.CreateRevision,
            KvCompareTarget.ModRevision => live.ModRevision,
            KvCompareTarget.Lease => live.Lease,
            KvCompareTarget.Exists => live.Version > 0 ? 1 : 0,
            _ => throw new KvInvariantException("a decoded comparison has an unknown target"),
        };
        return Holds(number.CompareTo(Number));
    }

    private bool Holds(int order) =>
        Operator switch
        {
            KvCompareOperator.Equal => order == 0,
            KvCompareOperator.NotEqual => order != 0,
            KvCompareOperator.Less => order < 0,
            KvCompareOperator.Greater => order > 0,
            _ => throw new KvInvariantException("a decoded comparison has an unknown operator"),
        };
}
