namespace RaftStore.Kv.Commands;

/// <summary>Helpers for the common parts of the command layouts in <c>COMMANDS.md</c>.</summary>
internal static class CommandLayout
{
    /// <summary>The format number. So far, every kind of command has only this format.</summary>
    internal const byte Format = 1;

    /// <summary>Kind, format, flags and condition: the start of every command.</summary>
    internal const int StartBytes = 4;

    /// <summary>Flag of a put and a delete: the result should contain the previous item.</summary>
    internal const byte WantsPreviousFlag = 1;

    private const int KeyBytesAt = 4;

    private const int ConditionRevisionAt = 8;

    private const int NumberCountAt = 4;

    /// <summary>The offset of the first number in a command that begins with numbers.</summary>
    private const int NumbersAt = 8;

    /// <summary>Encodes a command that consists of numbers.</summary>
    internal static byte[] EncodeNumbers(byte kind, params ReadOnlySpan<long> numbers)
    {
        byte[] command = new byte[NumbersAt + (sizeof(long) * numbers.Length)];
        WriteStart(command, kind);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(NumberCountAt), numbers.Length);
        command.AsSpan(NumbersAt).WriteFields(numbers);
        return command;
    }

    /// <summary>Checks that a command consists of exactly <c>count</c> numbers.</summary>
    /// <returns>The error, or null.</returns>
    internal static string? CheckNumbers(ReadOnlySpan<byte> bytes, int count, byte knownFlags = 0) =>
        bytes.Length == NumbersAt + (sizeof(long) * count)
        && (bytes[2] & ~knownFlags) == 0
        && bytes[3] == 0
        && BinaryPrimitives.ReadUInt32LittleEndian(bytes[NumberCountAt..]) == count
            ? null
            : $"{bytes.Length} bytes with flags {bytes[2]} and condition {bytes[3]} are not a command of kind {bytes[0]}";

    /// <summary>
    /// Reads one number from a command that has passed <see cref="CheckNumbers"/> or <see cref="ReadKeyed"/>.
    /// </summary>
    internal static long NumberAt(ReadOnlySpan<byte> bytes, int position) => bytes[NumbersAt..].FieldAt(position);

    /// <summary>
    /// Encodes a command that consists of the length of a key, numbers, and that key. The key may also be a prefix, or
    /// a lock's name.
    /// </summary>
    internal static byte[] EncodeKeyed(byte kind, ReadOnlySpan<byte> key, params ReadOnlySpan<long> numbers)
    {
        byte[] command = [.. EncodeNumbers(kind, numbers), .. key];

        // The key's length takes the place of the count of numbers.
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(KeyBytesAt), key.Length);
        return command;
    }

    /// <summary>Checks a command that <see cref="EncodeKeyed"/> wrote with <c>count</c> numbers.</summary>
    /// <returns>A copy of its key; null if the command is malformed.</returns>
    internal static byte[]? ReadKeyed(ReadOnlySpan<byte> bytes, int count)
    {
        int keyBytes = bytes.Length - NumbersAt - (sizeof(long) * count);
        if (
            keyBytes < 0
            || bytes[2] != 0
            || bytes[3] != 0
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[KeyBytesAt..]) != keyBytes
        )
        {
            return null;
        }

        return bytes[^keyBytes..].ToArray();
    }

    internal static void WriteStart(Span<byte> target, byte kind, byte flags = 0)
    {
        target[0] = kind;
        target[1] = Format;
        target[2] = flags;
        target[3] = 0;
    }

    /// <summary>Writes the 16-byte header of a conditional single-key write.</summary>
    /// <exception cref="ArgumentException">The condition is not allowed in a command.</exception>
    internal static void WriteKeyWrite(Span<byte> target, byte kind, int keyBytes, KvCondition condition, byte flags)
    {
        if (!condition.IsWellFormed)
        {
            throw new ArgumentException(
                $"Condition {condition.Kind} cannot have revision {condition.Revision}.",
                nameof(condition)
            );
        }

        WriteStart(target, kind, flags);
        target[3] = (byte)condition.Kind;
        BinaryPrimitives.WriteInt32LittleEndian(target[KeyBytesAt..], keyBytes);
        BinaryPrimitives.WriteInt64LittleEndian(target[ConditionRevisionAt..], condition.Revision);
    }

    /// <summary>Reads the bytes that <see cref="WriteKeyWrite"/> wrote.</summary>
    /// <param name="headerBytes">Number of bytes before the key.</param>
    /// <param name="knownFlags">The flags that are valid for this kind of command.</param>
    /// <param name="keyBytes">The key length from the header, which the caller must validate.</param>
    /// <returns>The error, or null.</returns>
    internal static string? ReadKeyWrite(
        ReadOnlySpan<byte> bytes,
        int headerBytes,
        byte knownFlags,
        out long keyBytes,
        out KvCondition condition
    )
    {
        keyBytes = 0;
        condition = default;
        if (bytes.Length < headerBytes)
        {
            return $"{bytes.Length} bytes are too few for a command of kind {bytes[0]}";
        }

        if ((bytes[2] & ~knownFlags) != 0)
        {
            return $"flags {bytes[2]} of command kind {bytes[0]} are not known to this version";
        }

        keyBytes = BinaryPrimitives.ReadUInt32LittleEndian(bytes[KeyBytesAt..]);
        condition = new KvCondition(
            (KvConditionKind)bytes[3],
            BinaryPrimitives.ReadInt64LittleEndian(bytes[ConditionRevisionAt..])
        );
        return condition.IsWellFormed
            ? null
            : $"condition {bytes[3]} with revision {condition.Revision} of command kind {bytes[0]} is not known to this version";
    }

    /// <summary>
    /// Decodes a command if its kind is <c>TCommand</c>. The command must be a no-op, or have passed
    /// <see cref="KvCommand.Check"/>.
    /// </summary>
    internal static bool TryRead<TCommand>(ReadOnlySpan<byte> bytes, out TCommand command)
        where TCommand : struct, ICommand<TCommand>, allows ref struct
    {
        command = default;
        return !bytes.IsEmpty && bytes[0] == TCommand.Kind && TCommand.Read(bytes, out command) is null;
    }

    /// <exception cref="ArgumentOutOfRangeException">The key is empty or too long.</exception>
    internal static void CheckKey(ReadOnlySpan<byte> key)
    {
        if (!KvCommand.IsKeyLength(key.Length))
        {
            throw new ArgumentOutOfRangeException(
                nameof(key),
                $"A key must have 1 to {HardLimits.MaxKeyBytes} bytes, not {key.Length}."
            );
        }
    }
}
