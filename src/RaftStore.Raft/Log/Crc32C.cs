using System.Buffers.Binary;
using System.Numerics;

namespace RaftStore.Raft.Log;

/// <summary>CRC-32C (Castagnoli), the checksum of every frame, batch and record. x64 and Arm compute it in hardware.</summary>
public static class Crc32C
{
    /// <summary>The CRC instruction takes three cycles, but one can start in every cycle. So long data is processed as three stripes of this length at a time
    /// (Gopal and others, "Fast CRC computation for iSCSI polynomial using CRC32 instruction", Intel 2011).</summary>
    private const int StripeBytes = 1024;

    private static readonly byte[] Zeros = new byte[StripeBytes];

    // What a stripe of zeros makes of a state, for each value of each of the state's four bytes.
    private static readonly uint[] Shifts = [.. Enumerable.Range(0, 4 * 256).Select(i => AppendSerially((uint)(i % 256) << (8 * (i / 256)), Zeros))];

    /// <summary>The checksum of <paramref name="data"/>.</summary>
    public static uint Compute(ReadOnlySpan<byte> data) => Append(0, data);

    /// <summary>Extends a checksum with more data; <paramref name="crc"/> is the checksum of all bytes that precede <paramref name="data"/>.</summary>
    public static uint Append(uint crc, ReadOnlySpan<byte> data)
    {
        uint state = ~crc;
        for (; data.Length >= 3 * StripeBytes; data = data[(3 * StripeBytes)..])
        {
            ReadOnlySpan<byte> stripes = data[..(3 * StripeBytes)];
            (uint second, uint third) = (0, 0);
            for (int at = 0; at < StripeBytes; at += sizeof(ulong))
            {
                state = BitOperations.Crc32C(state, BinaryPrimitives.ReadUInt64LittleEndian(stripes.Slice(at, sizeof(ulong))));
                second = BitOperations.Crc32C(second, BinaryPrimitives.ReadUInt64LittleEndian(stripes.Slice(StripeBytes + at, sizeof(ulong))));
                third = BitOperations.Crc32C(third, BinaryPrimitives.ReadUInt64LittleEndian(stripes.Slice((2 * StripeBytes) + at, sizeof(ulong))));
            }

            // A CRC is linear, so each stripe's share can be moved past the later stripes and added.
            state = Shift(Shift(state) ^ second) ^ third;
        }

        return ~AppendSerially(state, data);
    }

    private static uint Shift(uint state)
        => Shifts[state & 0xFF] ^ Shifts[256 + ((state >> 8) & 0xFF)] ^ Shifts[512 + ((state >> 16) & 0xFF)] ^ Shifts[768 + (state >> 24)];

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
