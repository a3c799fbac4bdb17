namespace RaftStore.Kv;

/// <summary>
/// The bytes of a <see cref="RangeQuery"/>: a read in a transaction, or a deferred read in a <see cref="KvResult"/>.
/// </summary>
/// <remarks>
/// <code>
///  0  kind 6, format 1, flags (bit 0: the range has an end, 1: keys only, 2: only count, 3: descending,
///     4 to 6: the order), 0
///  4  u32  bytes of the start, which is inclusive
///  8  u32  bytes of the end, which is exclusive; 0 if there is none
/// 12  u32  maximum number of items; 0 for all
/// 16  i64  the revision; 0 for the latest
/// 24  i64  lowest and highest create revision, lowest and highest mod revision; 0 for no limit
/// 56  the start
///     the end
/// </code>
/// </remarks>
internal static class RangeQueryCodec
{
    internal const byte Kind = 6;

    /// <summary>Kind, format, flags and condition: the bytes that every command starts with.</summary>
    internal const int MinBytes = 4;

    private const byte Format = 1;
    private const byte HasEndFlag = 1;
    private const byte KeysOnlyFlag = 2;
    private const byte CountOnlyFlag = 4;
    private const byte DescendingFlag = 8;
    private const int OrderShift = 4;
    private const int StartBytesAt = 4;
    private const int EndBytesAt = 8;
    private const int LimitAt = 12;
    private const int NumbersAt = 16;
    private const int NumberCount = 5;
    private const int HeaderBytes = NumbersAt + (NumberCount * sizeof(long));

    /// <summary>Encodes a query.</summary>
    /// <exception cref="ArgumentException">The range's start or end exceeds the maximum key length.</exception>
    internal static byte[] Encode(in RangeQuery query)
    {
        ReadOnlySpan<byte> start = query.Range.Start.Span;
        ReadOnlySpan<byte> end = query.Range.End is { } last ? last.Span : [];
        ArgumentOutOfRangeException.ThrowIfGreaterThan(start.Length, HardLimits.MaxKeyBytes);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(end.Length, HardLimits.MaxKeyBytes + 1);
        byte[] command = new byte[HeaderBytes + start.Length + end.Length];
        int flags =
            (query.Range.End is null ? 0 : HasEndFlag)
            | (query.KeysOnly ? KeysOnlyFlag : 0)
            | (query.CountOnly ? CountOnlyFlag : 0)
            | (query.IsDescending ? DescendingFlag : 0)
            | ((int)query.Order << OrderShift);
        command[0] = Kind;
        command[1] = Format;
        command[2] = (byte)flags;
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(StartBytesAt), start.Length);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(EndBytesAt), end.Length);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(LimitAt), query.Limit);
        command
            .AsSpan(NumbersAt)
            .WriteFields(query.Revision, query.Created.Min, query.Created.Max, query.Modified.Min, query.Modified.Max);
        start.CopyTo(command.AsSpan(HeaderBytes));
        end.CopyTo(command.AsSpan(HeaderBytes + start.Length));
        return command;
    }

    /// <summary>Validates a query of at least <see cref="MinBytes"/> bytes.</summary>
    /// <returns>The error, or null.</returns>
    internal static string? Check(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeaderBytes || bytes[2] >> OrderShift > (byte)RangeSortOrder.Value || bytes[3] != 0)
        {
            return $"a read of {bytes.Length} bytes has flags {bytes[2]} and condition {bytes[3]}";
        }

        long startBytes = BinaryPrimitives.ReadUInt32LittleEndian(bytes[StartBytesAt..]);
        long endBytes = BinaryPrimitives.ReadUInt32LittleEndian(bytes[EndBytesAt..]);
        int limit = BinaryPrimitives.ReadInt32LittleEndian(bytes[LimitAt..]);
        bool hasEnd = (bytes[2] & HasEndFlag) != 0;
        int restBytes = bytes.Length - HeaderBytes;
        if (
            startBytes + endBytes != restBytes
            || (!hasEnd && endBytes != 0)
            || limit < 0
            || bytes[NumbersAt..].FieldAt(0) < 0
        )
        {
            return $"a read of {limit} keys claims a start of {startBytes} and an end of {endBytes} bytes, but {restBytes} bytes follow";
        }

        return null;
    }

    /// <summary>Decodes a query from at least <see cref="MinBytes"/> bytes.</summary>
    /// <returns>The error, or null.</returns>
    internal static string? Read(ReadOnlySpan<byte> bytes, out RangeQuery query)
    {
        query = default;
        if (Check(bytes) is { } error)
        {
            return error;
        }

        bool hasEnd = (bytes[2] & HasEndFlag) != 0;
        ReadOnlySpan<byte> numbers = bytes[NumbersAt..];
        ReadOnlyMemory<byte> bounds = bytes[HeaderBytes..].ToArray();
        ReadOnlyMemory<byte> start = bounds[..BinaryPrimitives.ReadInt32LittleEndian(bytes[StartBytesAt..])];
        query = new RangeQuery(hasEnd ? KvRange.Between(start, bounds[start.Length..]) : KvRange.From(start))
        {
            Revision = numbers.FieldAt(0),
            Limit = BinaryPrimitives.ReadInt32LittleEndian(bytes[LimitAt..]),
            KeysOnly = (bytes[2] & KeysOnlyFlag) != 0,
            CountOnly = (bytes[2] & CountOnlyFlag) != 0,
            Order = (RangeSortOrder)(bytes[2] >> OrderShift),
            IsDescending = (bytes[2] & DescendingFlag) != 0,
            Created = new RevisionBounds(Min: numbers.FieldAt(1), Max: numbers.FieldAt(2)),
            Modified = new RevisionBounds(Min: numbers.FieldAt(3), Max: numbers.FieldAt(4)),
        };
        return null;
    }
}
