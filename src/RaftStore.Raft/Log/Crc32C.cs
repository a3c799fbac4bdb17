using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;

namespace RaftStore.Raft.Log;

/// <summary>
/// CRC-32C (Castagnoli), the checksum of every frame, batch and record. x64 and Arm compute it in hardware.
/// </summary>
public static class Crc32C
{
    /// <summary>
    /// The x64 instruction takes three cycles, but one can start in every cycle. So long data is processed as three
    /// stripes of this many 64-bit words at a time (Gopal and others, "Fast CRC computation for iSCSI polynomial using
    /// CRC32 instruction", Intel 2011).
    /// </summary>
    private const int StripeWords = 128;

    private const int StripeBytes = StripeWords * sizeof(ulong);

    private static readonly byte[] Zeros = new byte[StripeBytes];

    // What a stripe of zeros makes of a state, for each value of each of the state's four bytes.
    private static readonly uint[] Shifts =
    [
        .. Enumerable.Range(0, 4 * 256).Select(i => AppendSerially((uint)(i % 256) << (8 * (i / 256)), Zeros)),
    ];

    /// <summary>The checksum of <paramref name="data"/>.</summary>
    public static uint Compute(ReadOnlySpan<byte> data) => Append(0, data);

    /// <summary>
    /// Extends a checksum with more data; <paramref name="crc"/> is the checksum of all bytes that precede
    /// <paramref name="data"/>.
    /// </summary>
    public static uint Append(uint crc, ReadOnlySpan<byte> data)
    {
        uint state = ~crc;

        // BitOperations.Crc32C would not do here: the native build checks for the instruction at every call of it.
        for (; Sse42.X64.IsSupported && data.Length >= 3 * StripeBytes; data = data[(3 * StripeBytes)..])
        {
            ReadOnlySpan<ulong> words = MemoryMarshal.Cast<byte, ulong>(data);
            ReadOnlySpan<ulong> first = words[..StripeWords];
            ReadOnlySpan<ulong> second = words.Slice(StripeWords, StripeWords);
            ReadOnlySpan<ulong> third = words.Slice(2 * StripeWords, StripeWords);
            ulong ofFirst = state;
            ulong ofSecond = 0;
            ulong ofThird = 0;
            for (int i = 0; i < StripeWords; i++)
            {
                ofFirst = Sse42.X64.Crc32(ofFirst, first[i]);
                ofSecond = Sse42.X64.Crc32(ofSecond, second[i]);
                ofThird = Sse42.X64.Crc32(ofThird, third[i]);
            }

            // A CRC is linear, so each stripe's share can be moved past the later stripes and added.
            state = Shift(Shift((uint)ofFirst) ^ (uint)ofSecond) ^ (uint)ofThird;
        }

        return ~AppendSerially(state, data);
    }

    private static uint Shift(uint state) =>
        Shifts[state & 0xFF]
        ^ Shifts[256 + ((state >> 8) & 0xFF)]
        ^ Shifts[512 + ((state >> 16) & 0xFF)]
        ^ Shifts[768 + (state >> 24)];

    private static uint AppendSerially(uint state, ReadOnlySpan<byte> data)
    {
        while (data.Length >= sizeof(ulong))
        {
            state = BitOperations.Crc32C(state, BinaryPrimitives.ReadUInt64LittleEndian(data));
            data = data[sizeof(ulong)..];
        }

        foreach (byte value in data)
        {
            state = BitOperations.Crc32C(state, value);
        }

        return state;
    }
}
