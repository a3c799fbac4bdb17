using System.Buffers.Binary;
using RaftStore.Kv.Auth;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>Reads the keys of a range, inside a transaction: it sees the writes before it, unless it reads an older revision.</summary>
/// <remarks>Its result has a part for each item. Its number of deleted keys is the number of keys in the range, and its version is 1 if the limit left out
/// some items. Or it has none of these, but a <see cref="KvResult.Deferred"/>.
/// <code>
///  0  kind 6, format 1, flags (bit 0: the range has an end, 1: keys only, 2: only count, 3: descending, 4 to 6: the order), 0
///  4  u32  bytes of the start, which is inclusive
///  8  u32  bytes of the end, which is exclusive; 0 if there is none
/// 12  u32  maximum number of items; 0 for all
/// 16  i64  the revision; 0 for the latest
/// 24  i64  lowest and highest create revision, lowest and highest mod revision; 0 for no limit
/// 56  the start
///     the end
/// </code>
/// </remarks>
internal readonly ref struct ReadRangeCommand : ICommand<ReadRangeCommand>
{
    internal const byte Kind = 6;

    private const byte HasEndFlag = 1;
    private const byte KeysOnlyFlag = 2;
    private const byte CountOnlyFlag = 4;
    private const byte DescendingFlag = 8;
    private const int OrderShift = 4;
    private const int NumbersAt = 16;
    private const int NumberCount = 5;
    private const int HeaderBytes = NumbersAt + (NumberCount * sizeof(long));

    private ReadRangeCommand(RangeQuery query) => Query = query;

    static byte ICommand<ReadRangeCommand>.Kind => Kind;

    static bool ICommand<ReadRangeCommand>.IsOperation => true;

    static bool ICommand<ReadRangeCommand>.IsRequest => false;

    /// <summary>What to read.</summary>
    internal RangeQuery Query { get; }

    /// <summary>Encodes the command.</summary>
    /// <exception cref="ArgumentException">A bound is longer than any key can be.</exception>
    internal static byte[] Encode(in RangeQuery query)
    {
        ReadOnlySpan<byte> start = query.Range.Start.Span;
        ReadOnlySpan<byte> end = query.Range.End is { } last ? last.Span : [];
        ArgumentOutOfRangeException.ThrowIfGreaterThan(start.Length, KvCommand.MaxKeyBytes);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(end.Length, KvCommand.MaxKeyBytes + 1);
        byte[] command = new byte[HeaderBytes + start.Length + end.Length];
        int flags = (query.Range.End is null ? 0 : HasEndFlag) | (query.KeysOnly ? KeysOnlyFlag : 0) | (query.CountOnly ? CountOnlyFlag : 0)
            | (query.IsDescending ? DescendingFlag : 0) | ((int)query.Order << OrderShift);
        CommandLayout.WriteStart(command, Kind, (byte)flags);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(4), start.Length);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(8), end.Length);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(12), query.Limit);
        ReadOnlySpan<long> numbers = [query.Revision, query.Created.Min, query.Created.Max, query.Modified.Min, query.Modified.Max];
        for (int i = 0; i < NumberCount; i++)
        {
            BinaryPrimitives.WriteInt64LittleEndian(command.AsSpan(NumbersAt + (i * sizeof(long))), numbers[i]);
        }

        start.CopyTo(command.AsSpan(HeaderBytes));
        end.CopyTo(command.AsSpan(HeaderBytes + start.Length));
        return command;
    }

    static bool ICommand<ReadRangeCommand>.MayGrow(ReadOnlySpan<byte> bytes) => false;

    static bool ICommand<ReadRangeCommand>.MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    static string? ICommand<ReadRangeCommand>.Read(ReadOnlySpan<byte> bytes, out ReadRangeCommand command)
    {
        command = default;
        if (bytes.Length < HeaderBytes || bytes[2] >> OrderShift > (byte)ItemOrder.Value || bytes[3] != 0)
        {
            return FormattableString.Invariant($"a read of {bytes.Length} bytes has flags {bytes[2]} and condition {bytes[3]}");
        }

        long startBytes = BinaryPrimitives.ReadUInt32LittleEndian(bytes[4..]);
        long endBytes = BinaryPrimitives.ReadUInt32LittleEndian(bytes[8..]);
        int limit = BinaryPrimitives.ReadInt32LittleEndian(bytes[12..]);
        bool hasEnd = (bytes[2] & HasEndFlag) != 0;
        ReadOnlySpan<byte> rest = bytes[HeaderBytes..];
        if (startBytes + endBytes != rest.Length || (!hasEnd && endBytes != 0) || limit < 0 || NumberAt(bytes, 0) < 0)
        {
            return FormattableString.Invariant(
                $"a read of {limit} keys claims a start of {startBytes} and an end of {endBytes} bytes, but {rest.Length} bytes follow");
        }

        ReadOnlyMemory<byte> bounds = rest.ToArray();
        ReadOnlyMemory<byte> start = bounds[..(int)startBytes];
        command = new ReadRangeCommand(new RangeQuery(hasEnd ? KeyRange.Between(start, bounds[(int)startBytes..]) : KeyRange.From(start))
        {
            Revision = NumberAt(bytes, 0),
            Limit = limit,
            KeysOnly = (bytes[2] & KeysOnlyFlag) != 0,
            CountOnly = (bytes[2] & CountOnlyFlag) != 0,
            Order = (ItemOrder)(bytes[2] >> OrderShift),
            IsDescending = (bytes[2] & DescendingFlag) != 0,
            Created = new RevisionLimits(NumberAt(bytes, 1), NumberAt(bytes, 2)),
            Modified = new RevisionLimits(NumberAt(bytes, 3), NumberAt(bytes, 4)),
        });
        return null;
    }

    bool ICommand<ReadRangeCommand>.IsAllowed(AccountPermissions rights, KvState? state) => rights.MayRead(Query.Range);

    KvResult ICommand<ReadRangeCommand>.Apply(AppliedEntry entry) => entry.Read(Query);

    private static long NumberAt(ReadOnlySpan<byte> bytes, int place) => BinaryPrimitives.ReadInt64LittleEndian(bytes[(NumbersAt + (place * sizeof(long)))..]);
}
