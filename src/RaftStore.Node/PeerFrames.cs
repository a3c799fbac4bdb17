using System.Buffers.Binary;

namespace RaftStore.Node;

/// <summary>
/// The header that all frames share. The frame bodies are described in <c>WIRE.md</c> and implemented in <c>Codec/</c>.
/// </summary>
/// <remarks>
/// Little-endian:
/// <code>
///  0  u32  length of the whole frame in bytes, this header included
///  4  u32  length of the head in bytes, this header included; sealed batches follow the head
///  8  u32  CRC-32C of the head from offset 12 onwards and of its first eight bytes
/// 12  u8   kind
/// 13  u8   version of the kind's body, 1
/// 14  u16  reserved, 0
/// 16  the body (the rest of the head), then the batches
/// </code>
/// </remarks>
public static class PeerFrames
{
    /// <summary>The header's length in bytes.</summary>
    public const int HeaderBytes = 16;

    /// <summary>The longest frame accepted: one batch of the largest size, or many small ones.</summary>
    public const int MaxLengthBytes = EntryBatch.MaxLengthBytes + (64 << 10);

    /// <summary>Reads a frame's length from its first four bytes.</summary>
    /// <returns>-1 if the length is invalid; the connection must then be closed.</returns>
    public static int PeekLengthBytes(ReadOnlySpan<byte> start)
    {
        if (start.Length < sizeof(uint))
        {
            return -1;
        }

        uint length = BinaryPrimitives.ReadUInt32LittleEndian(start);
        return length is >= HeaderBytes and <= MaxLengthBytes ? (int)length : -1;
    }
}
