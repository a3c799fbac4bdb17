using System.Buffers;
using System.Numerics;
using System.Text;
using System.Text.Unicode;
using RaftStore.Kv.Mvcc;
using RaftStore.Node.Codec;

namespace RaftStore.Backup.EtcdFiles;

/// <summary>
/// Writes protobuf fields with numbers below 16. A serializer would need an object for each key, and could not give its
/// length beforehand.
/// </summary>
/// <remarks>
/// A field starts with a tag: its number shifted left by 3 bits, plus the wire type (0 for a varint, 2 for a length and
/// bytes). Below 16, the tag is one byte. A varint has 7 bits in each byte.
/// </remarks>
public static class Protobuf
{
    /// <summary>The length of a field with a number. Zero takes no space.</summary>
    public static int SizeOfNumber(long number) =>
        number == 0 ? 0 : 2 + (BitOperations.Log2(unchecked((ulong)number)) / 7);

    /// <summary>The length of a field with so many bytes. Empty fields take no space.</summary>
    public static int SizeOfBytes(int length) => SizeOfNumber(length) + length;

    /// <summary>The length of etcd's message <c>KeyValue</c>.</summary>
    public static int SizeOfKeyValue(in KvItemSpan item) =>
        SizeOfBytes(item.Key.Length)
        + SizeOfNumber(item.CreateRevision)
        + SizeOfNumber(item.ModRevision)
        + SizeOfNumber(item.Version)
        + SizeOfBytes(item.ValueLength)
        + SizeOfNumber(item.Lease);

    /// <summary>Writes etcd's message <c>KeyValue</c>.</summary>
    public static void WriteKeyValue(this Span<byte> target, in KvItemSpan item)
    {
        target = target
            .Write(1, item.Key)
            .Write(2, item.CreateRevision)
            .Write(3, item.ModRevision)
            .Write(4, item.Version);
        if (item.ValueLength != 0)
        {
            target = target.WriteLength(5, item.ValueLength);
        }

        item.CopyValueTo(target);
        target[item.ValueLength..].Write(6, item.Lease);
    }

    /// <summary>Writes a field, and returns the space after it.</summary>
    public static Span<byte> Write(this Span<byte> target, int field, long number) =>
        number == 0 ? target : WriteTagged(target, field << 3, number);

    /// <inheritdoc cref="Write(Span{byte}, int, long)"/>
    public static Span<byte> Write(this Span<byte> target, int field, scoped ReadOnlySpan<byte> bytes)
    {
        if (!bytes.IsEmpty)
        {
            target = target.WriteLength(field, bytes.Length);
        }

        bytes.CopyTo(target);
        return target[bytes.Length..];
    }

    /// <summary>Begins a field with so many bytes, even with none, and returns the space for them.</summary>
    public static Span<byte> WriteLength(this Span<byte> target, int field, long length) =>
        WriteTagged(target, (field << 3) | 2, length);

    /// <summary>Appends a field.</summary>
    public static ArrayBufferWriter<byte> With(this ArrayBufferWriter<byte> message, int field, long number)
    {
        message.GetSpan(SizeOfNumber(number)).Write(field, number);
        message.Advance(SizeOfNumber(number));
        return message;
    }

    /// <inheritdoc cref="With(ArrayBufferWriter{byte}, int, long)"/>
    public static ArrayBufferWriter<byte> With(
        this ArrayBufferWriter<byte> message,
        int field,
        ReadOnlySpan<byte> bytes
    )
    {
        message.GetSpan(SizeOfBytes(bytes.Length)).Write(field, bytes);
        message.Advance(SizeOfBytes(bytes.Length));
        return message;
    }

    private static Span<byte> WriteTagged(Span<byte> target, int tag, long number)
    {
        target[0] = (byte)tag;
        int at = 1;
        ulong rest = unchecked((ulong)number);
        for (; rest >= 0x80; rest >>= 7)
        {
            target[at++] = unchecked((byte)(rest | 0x80));
        }

        target[at] = (byte)rest;
        return target[(at + 1)..];
    }
}

/// <summary>
/// Reads the fields of a protobuf message without copying them. Every member throws <see cref="FormatException"/> for
/// malformed input.
/// </summary>
internal ref struct ProtobufReader(ReadOnlySpan<byte> message)
{
    private ReadOnlySpan<byte> _rest = message;
    private ReadOnlySpan<byte> _bytes;
    private long _number;
    private bool _isNumber;

    /// <summary>The current field's number.</summary>
    public long Field { get; private set; }

    public readonly long Number => _isNumber ? _number : throw Malformed();

    public readonly ReadOnlySpan<byte> Bytes => _isNumber ? throw Malformed() : _bytes;

    public readonly string Text =>
        Utf8.IsValid(Bytes) ? Encoding.UTF8.GetString(Bytes) : throw new FormatException("a name is not valid UTF-8");

    /// <summary>Moves to the next field.</summary>
    /// <returns>False at the end.</returns>
    public bool Next()
    {
        if (_rest.IsEmpty)
        {
            return false;
        }

        long tag = ReadVarint();
        _number = ReadVarint();
        Field = tag >>> 3;
        long wireType = tag & 7;
        _isNumber = wireType == 0;
        long length = _isNumber ? 0 : _number;
        if (Field == 0 || wireType is not (0 or 2) || length < 0 || length > _rest.Length)
        {
            throw Malformed();
        }

        _bytes = _rest[..(int)length];
        _rest = _rest[(int)length..];
        return true;
    }

    private static FormatException Malformed() => new("a record is not valid protobuf");

    private long ReadVarint() =>
        ProtobufMessages.TryReadNumber(ref _rest, out ulong number) ? unchecked((long)number) : throw Malformed();
}
