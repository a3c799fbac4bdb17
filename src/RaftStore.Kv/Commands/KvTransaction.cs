namespace RaftStore.Kv.Commands;

/// <summary>
/// A list of comparisons and two branches. The success branch runs if all comparisons hold; otherwise the failure
/// branch runs. The chosen branch is applied atomically, in one revision.
/// </summary>
/// <remarks>Layout of the command, of kind 7:
/// <code>
///  0  kind 7, format 1, 0, 0
///  4  u32  comparisons
///  8  u32  operations if all hold
/// 12  u32  operations if not
/// 16  each comparison, see <see cref="KvCompare"/>
///     each operation: u32 length, then a put or a delete without a condition, a range delete, a read, or a transaction
/// </code>
/// </remarks>
/// <param name="compares">
/// The comparisons. All comparisons, including nested ones, see the state before the transaction.
/// </param>
/// <param name="success">Executed if all comparisons hold, or if there are none.</param>
/// <param name="failure">Executed if any comparison fails.</param>
public sealed class KvTransaction(IReadOnlyList<KvCompare> compares, KvOperations success, KvOperations failure)
    : IKvCommand
{
    /// <summary>
    /// Maximum number of comparisons, and of operations per branch. As in etcd, a nested transaction shares this limit
    /// with its parent.
    /// </summary>
    public const int MaxOperations = 16_384;

    /// <summary>The comparisons and operations of a transaction whose three lists are full.</summary>
    public const int MaxParts = 3 * MaxOperations;

    /// <summary>How many levels of nested transactions may have comparisons or operations.</summary>
    public const int MaxDepth = 128;

    /// <summary><see cref="MaxOperations"/> before <see cref="RulesVersion.V20"/>.</summary>
    public const int MaxOperationsBeforeV20 = 128;

    /// <summary>
    /// How many comparisons may be <see cref="KvCompareTarget.UnchangedSince"/>. Each may examine the index leaves at
    /// both ends of its range. Leaves differ between nodes, so the meter cannot charge for that.
    /// </summary>
    internal const int MaxChangeSearches = 32;

    internal const byte Kind = 7;

    internal const int HeaderBytes = 16;

    // A transaction may be large, and both Check and its proposer need the bytes.
    private byte[]? _encoded;

    /// <inheritdoc/>
    public bool HasValidKeys =>
        success.HasValidKeys
        && failure.HasValidKeys
        && compares.All(compare =>
            (KvCommand.IsKeyLength(compare.Key.Length) || (compare.Range is not null && compare.Key.IsEmpty))
            && (compare.Range?.End?.Length ?? 0) <= HardLimits.MaxKeyBytes
        );

    /// <inheritdoc/>
    public int ValueBytes => Math.Max(success.ValueBytes, failure.ValueBytes);

    /// <summary>
    /// True if no branch can change anything. A read-only transaction can be executed by
    /// <see cref="Reads.KvReader.Read(KvTransaction)"/>.
    /// </summary>
    public bool OnlyReads => success.OnlyReads && failure.OnlyReads;

    /// <summary>
    /// The number of comparisons plus the number of operations in the longer branch. Nested transactions are included.
    /// </summary>
    public int Parts => compares.Count + Math.Max(success.Parts, failure.Parts);

    /// <summary>
    /// An upper bound on the number of range comparisons and range operations that this transaction runs, whichever
    /// branch is chosen.
    /// </summary>
    public int Ranges =>
        compares.Count(compare => compare.Range is not null) + Math.Max(success.Ranges, failure.Ranges);

    /// <summary>The ranges whose keys this transaction and its nested ones compare one by one.</summary>
    public IEnumerable<KvRange> ComparedRanges =>
        compares
            .Where(compare => compare.Target != KvCompareTarget.UnchangedSince)
            .Select(compare => compare.Range)
            .OfType<KvRange>()
            .Concat(success.ComparedRanges)
            .Concat(failure.ComparedRanges);

    /// <summary>The keys of the puts that name a lease, with its id. Nested transactions are included.</summary>
    public IEnumerable<(ReadOnlyMemory<byte> Key, long Lease)> LeasedKeys =>
        success.FindLeasedKeys().Concat(failure.FindLeasedKeys());

    /// <summary>
    /// True if a node that knows only older rules would stop at this transaction. It must then not be proposed.
    /// </summary>
    public bool NeedsV20 => TransactionCommand.Check(Encode().Span, MaxOperationsBeforeV20, maxSearches: 0) is not null;

    internal int EncodedBytes => OperationsAt + success.EncodedBytes + failure.EncodedBytes;

    private int OperationsAt => HeaderBytes + compares.Sum(compare => compare.EncodedBytes);

    /// <summary>
    /// Checks that the transaction is valid and changes no key twice, as the HTTP API requires.
    /// </summary>
    /// <returns>The error, or null.</returns>
    public string? Check()
    {
        ReadOnlyMemory<byte> command = Encode();
        return KvCommand.Check(command.Span) ?? ChangedKeys.Check(TransactionPlan.Decode(command));
    }

    /// <summary>Encodes the transaction for the log. Operations that are added afterwards are ignored.</summary>
    public ReadOnlyMemory<byte> Encode() => _encoded ??= EncodeNow();

    /// <summary>Encodes the transaction into the first <see cref="EncodedBytes"/> of a buffer.</summary>
    internal void Write(Span<byte> command)
    {
        command[..OperationsAt].Clear();
        CommandLayout.WriteStart(command, Kind);
        BinaryPrimitives.WriteInt32LittleEndian(command[4..], compares.Count);
        BinaryPrimitives.WriteInt32LittleEndian(command[8..], success.Count);
        BinaryPrimitives.WriteInt32LittleEndian(command[12..], failure.Count);
        Span<byte> rest = command[HeaderBytes..];
        foreach (KvCompare compare in compares)
        {
            compare.Write(rest);
            rest = rest[compare.EncodedBytes..];
        }

        success.Write(rest);
        failure.Write(rest[success.EncodedBytes..]);
    }

    private byte[] EncodeNow()
    {
        byte[] command = GC.AllocateUninitializedArray<byte>(EncodedBytes);
        Write(command);
        return command;
    }
}
