using System.Collections;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>Deletes all keys of a range in one revision.</summary>
/// <remarks>If the previous items are requested, the result has either one part per item or a
/// <see cref="KvResult.Deferred"/>.
/// <code>
///  0  kind 3, format 1, flags (bit 0: the range has an end, bit 1: the previous items are wanted in the result), 0
///  4  u32  bytes of the start, which is inclusive; 0 to start at the first key
///  8  u32  bytes of the end, which is exclusive; 0 if there is none
/// 12  the start
///     the end
/// </code>
/// </remarks>
public readonly ref struct DeleteRangeCommand : ICommand<DeleteRangeCommand>, IKvCommand
{
    private const byte HasEndFlag = 1;

    private const byte WantsPreviousFlag = 2;

    private const int StartBytesAt = 4;

    private const int EndBytesAt = 8;

    private const int HeaderBytes = 12;

    /// <summary>Creates a command that deletes a range.</summary>
    public DeleteRangeCommand(KvRange range, bool wantsPrevious = false)
        : this(range.Start.Span, range.End is { } end ? end.Span : [], range.End is not null, wantsPrevious) { }

    private DeleteRangeCommand(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, bool hasEnd, bool wantsPrevious)
    {
        WantsPrevious = wantsPrevious;
        Start = start;
        End = end;
        HasEnd = hasEnd;
    }

    /// <inheritdoc/>
    public static byte Kind => 3;

    /// <inheritdoc/>
    public static bool IsOperation => true;

    /// <inheritdoc/>
    public bool HasValidKeys => Start.Length <= HardLimits.MaxKeyBytes && End.Length <= HardLimits.MaxKeyBytes;

    /// <inheritdoc/>
    public int ValueBytes => 0;

    /// <summary>The first key of the range; inclusive.</summary>
    internal ReadOnlySpan<byte> Start { get; }

    /// <summary>The first key after the range; exclusive.</summary>
    internal ReadOnlySpan<byte> End { get; }

    /// <summary>False if the range extends to the last key.</summary>
    internal bool HasEnd { get; }

    /// <summary>True if the result should contain the previous items.</summary>
    internal bool WantsPrevious { get; }

    internal KvRange Range => HasEnd ? KvRange.Between(Start.ToArray(), End.ToArray()) : KvRange.From(Start.ToArray());

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => ToBytes();

    /// <inheritdoc/>
    public static bool MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out DeleteRangeCommand command)
    {
        command = default;
        if (bytes.Length < HeaderBytes || bytes[2] > (HasEndFlag | WantsPreviousFlag) || bytes[3] != 0)
        {
            return $"a range delete of {bytes.Length} bytes has flags {bytes[2]} and condition {bytes[3]}";
        }

        long startBytes = BinaryPrimitives.ReadUInt32LittleEndian(bytes[StartBytesAt..]);
        long endBytes = BinaryPrimitives.ReadUInt32LittleEndian(bytes[EndBytesAt..]);
        ReadOnlySpan<byte> rest = bytes[HeaderBytes..];
        bool hasEnd = (bytes[2] & HasEndFlag) != 0;
        if (startBytes + endBytes != rest.Length || (!hasEnd && endBytes != 0))
        {
            return $"a range delete claims a start of {startBytes} and an end of {endBytes} bytes, but {rest.Length} bytes follow";
        }

        command = new DeleteRangeCommand(
            rest[..(int)startBytes],
            rest[(int)startBytes..],
            hasEnd,
            (bytes[2] & WantsPreviousFlag) != 0
        );
        return null;
    }

    bool ICommand<DeleteRangeCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.MayWrite(Range) && (!WantsPrevious || permissions.MayRead(Range));

    KvResult ICommand<DeleteRangeCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        KvRange range = Range;
        long count = state.Versions.CountLive(range);

        // A transaction has already paid for its range deletes.
        if (!entry.HasCheckedOperations)
        {
            state.Versions.ChargeDelete(range, entry.Meter);
        }

        if (entry.Meter.IsExceeded)
        {
            return entry.Meter.Refusal(state.Revision);
        }

        if (count == 0)
        {
            return entry.Unchanged(KvStatus.Done);
        }

        // Begin the revision now, so that the result has it although the keys are deleted later.
        state.BeginRevision();
        KvResult result = WantsPrevious ? entry.Read(new RangeQuery(range)) : entry.Unchanged(KvStatus.Done);
        entry.ContinueWith(Delete(state, range, count));
        return result with { Deleted = count };
    }

    private byte[] ToBytes()
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Start.Length, HardLimits.MaxKeyBytes);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(End.Length, HardLimits.MaxKeyBytes);
        byte[] command = new byte[HeaderBytes + Start.Length + End.Length];
        CommandLayout.WriteStart(
            command,
            Kind,
            (byte)((HasEnd ? HasEndFlag : 0) | (WantsPrevious ? WantsPreviousFlag : 0))
        );
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(StartBytesAt), Start.Length);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(EndBytesAt), End.Length);
        Start.CopyTo(command.AsSpan(HeaderBytes));
        End.CopyTo(command.AsSpan(HeaderBytes + Start.Length));
        return command;
    }

    /// <summary>Deletes the keys lazily, one per yield, so that the apply thread can pause in between.</summary>
    private static IEnumerator Delete(KvState state, KvRange range, long count)
    {
        // Nothing else changes the index until the entry ends, so one cursor serves all keys.
        IndexCursor at = state.Versions.Index.Seek(range.Start.Span);
        while (true)
        {
            at = at.SkipDead(ChangeId.Latest, direction: 1)
                ?? throw new KvInvariantException("a range held fewer keys than were counted");
            state.Versions.Index.PrefetchAfter(at);

            // The tombstone belongs right after the live version, so no lookup is needed.
            state.Delete(new KeyLookupResult(at with { Position = at.Position + 1 }, state.Versions[at.Slot.Address]));
            if (--count == 0)
            {
                yield break;
            }

            // The tombstone may have split the leaf, and moved the cursor's slot into the next one.
            if (!at.HasSlot)
            {
                at = new IndexCursor(at.Leaf.Next!, at.Position - at.Leaf.Count);
            }

            yield return null;
        }
    }
}
