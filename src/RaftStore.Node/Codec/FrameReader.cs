using System.Buffers.Binary;

namespace RaftStore.Node.Codec;

/// <summary>
/// Reads the fields of a message in order. It never throws. A read past the end or an out-of-range value sets
/// <see cref="IsBroken"/> and returns zero. The caller needs to check <see cref="IsBroken"/> only once, after reading
/// all fields.
/// </summary>
internal ref struct FrameReader(ReadOnlyMemory<byte> message)
{
    /// <summary>
    /// The largest index, term, time or offset accepted. The limit is about half of <see cref="long.MaxValue"/>, so
    /// adding a count or a length cannot overflow.
    /// </summary>
    public const long MaxNumber = 1L << 62;

    private readonly ReadOnlyMemory<byte> _message = message;
    private int _position;

    /// <summary>True if a read went past the end of the message, or a value was out of range.</summary>
    public bool IsBroken { get; private set; }

    /// <summary>True if the whole message has been read and all its fields were valid.</summary>
    public readonly bool IsComplete => !IsBroken && _position == _message.Length;

    /// <summary>Bytes not read yet.</summary>
    public readonly int Remaining => _message.Length - _position;

    /// <summary>
    /// Computes the checksum stored at offset 8, which covers the frame's head (everything before the log batches).
    /// Bytes 8 to 11, the checksum itself, are left out.
    /// </summary>
    public static uint ChecksumOf(ReadOnlySpan<byte> head) => Crc32C.Append(Crc32C.Compute(head[12..]), head[..8]);

    public byte Byte()
    {
        ReadOnlySpan<byte> span = Take(1);
        return span.IsEmpty ? (byte)0 : span[0];
    }

    public bool Bool()
    {
        byte value = Byte();
        IsBroken |= value > 1;
        return value == 1;
    }

    public uint UInt32()
    {
        ReadOnlySpan<byte> span = Take(sizeof(uint));
        return span.IsEmpty ? 0 : BinaryPrimitives.ReadUInt32LittleEndian(span);
    }

    public ulong UInt64()
    {
        ReadOnlySpan<byte> span = Take(sizeof(ulong));
        return span.IsEmpty ? 0 : BinaryPrimitives.ReadUInt64LittleEndian(span);
    }

    /// <summary>Reads a number that must be between <paramref name="min"/> and <see cref="MaxNumber"/>.</summary>
    public long Number(long min = 0)
    {
        ReadOnlySpan<byte> span = Take(sizeof(long));
        long value = span.IsEmpty ? 0 : BinaryPrimitives.ReadInt64LittleEndian(span);
        IsBroken |= value < min || value > MaxNumber;
        return IsBroken ? 0 : value;
    }

    /// <summary>
    /// Reads a log entry's index and term. The index and the term must be either both zero or both nonzero.
    /// </summary>
    public EntryId Entry()
    {
        EntryId value = new(Number(), Number());
        IsBroken |= (value.Index == 0) != (value.Term == 0);
        return value;
    }

    /// <summary>Reads bytes without copying them out of the frame.</summary>
    public ReadOnlyMemory<byte> Bytes(uint length)
    {
        if (IsBroken || length > (uint)Remaining)
        {
            IsBroken = true;
            return default;
        }

        ReadOnlyMemory<byte> bytes = _message.Slice(_position, (int)length);
        _position += (int)length;
        return bytes;
    }

    private ReadOnlySpan<byte> Take(uint length) => Bytes(length).Span;
}
