using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using ProtoBuf;

namespace RaftStore.Node.Codec;

/// <summary>Writes protobuf messages, and reads them from untrusted bytes.</summary>
[UnconditionalSuppressMessage(
    "Trimming",
    "IL2091",
    Justification = "The model's serializers are made at compile time and reflect over nothing."
)]
public static class ProtobufMessages
{
    /// <summary>
    /// True if a field occurs at most <paramref name="max"/> times. Check this before parsing untrusted input: a field
    /// can take just two bytes on the wire, yet make the parser allocate a hundred.
    /// </summary>
    public static bool HasAtMost(int max, int field, ReadOnlySpan<byte> message)
    {
        int count = 0;
        while (!message.IsEmpty)
        {
            if (!TryReadNumber(ref message, out ulong tag))
            {
                return false;
            }

            // A tag is the field number, followed by three bits for the wire type: 0 is a varint, 1 has 64 bits, 2 has
            // a length prefix, and 5 has 32 bits. An invalid field gets a length that no message can hold.
            ulong length = (tag & 7) switch
            {
                0 => TryReadNumber(ref message, out _) ? 0UL : ulong.MaxValue,
                1 => sizeof(ulong),
                2 => TryReadNumber(ref message, out ulong bytes) ? bytes : ulong.MaxValue,
                5 => sizeof(uint),
                _ => ulong.MaxValue,
            };
            count += tag >> 3 == (ulong)field ? 1 : 0;
            if (count > max || length > (ulong)message.Length)
            {
                return false;
            }

            message = message[(int)length..];
        }

        return true;
    }

    /// <summary>Encodes a message that <see cref="ProtobufTypeModel"/> knows.</summary>
    public static byte[] Encode<T>(T message)
        where T : class
    {
        ArrayBufferWriter<byte> target = new();
        ProtobufTypeModel.Instance.Serialize(target, message);
        return target.WrittenSpan.ToArray();
    }

    /// <summary>
    /// Decodes a message that <see cref="ProtobufTypeModel"/> knows; null if the bytes are malformed.
    /// </summary>
    /// <remarks>
    /// The protobuf library throws one of four exception types for malformed input; this method catches them all.
    /// </remarks>
    public static T? TryParse<T>(ReadOnlySpan<byte> bytes)
        where T : class
    {
        try
        {
            return ProtobufTypeModel.Instance.Deserialize<T>(bytes);
        }
        catch (Exception malformed)
            when (malformed is ProtoException or InvalidOperationException or OverflowException or EndOfStreamException)
        {
            return null;
        }
    }

    /// <summary>Reads a varint, and moves past it. Returns false if it is incomplete or too long.</summary>
    public static bool TryReadNumber(scoped ref ReadOnlySpan<byte> bytes, out ulong number)
    {
        number = 0;

        // Each byte holds seven bits, so a number has at most ten bytes. The high bit is set in all but the last.
        for (int i = 0; i < bytes.Length && i < 10; i++)
        {
            number |= unchecked((ulong)(bytes[i] & 0x7f) << (7 * i));
            if (bytes[i] < 0x80)
            {
                bytes = bytes[(i + 1)..];
                return true;
            }
        }

        return false;
    }
}
