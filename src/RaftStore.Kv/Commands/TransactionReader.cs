namespace RaftStore.Kv.Commands;

/// <summary>
/// Splits an encoded <see cref="KvTransaction"/> into its parts, without allocating. Read all comparisons first, and
/// then all operations.
/// </summary>
/// <param name="command">At least a transaction's header.</param>
internal ref struct TransactionReader(ReadOnlySpan<byte> command)
{
    private readonly ReadOnlySpan<byte> _command = command;
    private int _position = KvTransaction.HeaderBytes;

    internal readonly long CompareCount => BinaryPrimitives.ReadUInt32LittleEndian(_command[4..]);

    internal readonly long SuccessCount => BinaryPrimitives.ReadUInt32LittleEndian(_command[8..]);

    internal readonly long FailureCount => BinaryPrimitives.ReadUInt32LittleEndian(_command[12..]);

    internal readonly long OperationCount => SuccessCount + FailureCount;

    internal readonly int RemainingBytes => _command.Length - _position;

    /// <summary>Where the next comparison is in the command; an empty range if it is malformed.</summary>
    internal Range ReadCompare() => Take(KvCompare.LengthOf(_command[_position..]));

    /// <summary>Moves to the first operation of a valid transaction.</summary>
    internal void SkipCompares()
    {
        for (int i = 0; i < CompareCount; i++)
        {
            ReadCompare();
        }
    }

    /// <summary>Where the next operation is in the command; an empty range if it is cut off.</summary>
    internal Range ReadOperation()
    {
        if (
            !BinaryPrimitives.TryReadUInt32LittleEndian(_command[_position..], out uint length)
            || length > RemainingBytes - sizeof(uint)
        )
        {
            return default;
        }

        _position += sizeof(uint);
        return Take((int)length);
    }

    private Range Take(int length)
    {
        int start = _position;
        _position += length;
        return start.._position;
    }
}
