using System.IO.Hashing;
using System.Runtime.InteropServices;
#pragma warning disable RS0030 // Nothing of System.IO may be used here; this namespace below it hashes bytes in memory.

namespace RaftStore.Kv;

/// <summary>
/// XxHash128, which gives the same result on every machine. The hash detects accidental divergence, but does not resist
/// deliberate collisions.
/// </summary>
internal static class Hash128
{
    internal static UInt128 Of(ReadOnlySpan<byte> bytes) => XxHash128.HashToUInt128(bytes);

    /// <summary>Hashes two hashes, in this order.</summary>
    internal static UInt128 Combine(UInt128 first, UInt128 second) =>
        Of([
            (ulong)(first >> 64),
            (ulong)(first & ulong.MaxValue),
            (ulong)(second >> 64),
            (ulong)(second & ulong.MaxValue),
        ]);

    internal static UInt128 Of(ReadOnlySpan<ulong> numbers)
    {
        if (BitConverter.IsLittleEndian)
        {
            return Of(MemoryMarshal.AsBytes(numbers));
        }

        ulong[] swapped = new ulong[numbers.Length];
        BinaryPrimitives.ReverseEndianness(numbers, swapped);
        return Of(MemoryMarshal.AsBytes(swapped.AsSpan()));
    }
}
