using K4os.Compression.LZ4;

namespace RaftStore.Kv.Mvcc;

/// <summary>
/// Compresses individual values in memory. The format is the original length as an i32, followed by an LZ4 block. A
/// node's own snapshots keep this format (ADR 45). The log, hashes and the quota use only the original value, so nodes
/// may compress differently.
/// </summary>
internal static class ValueCompression
{
    /// <summary>Shorter values are not compressed, because they seldom contain repetitions.</summary>
    internal const int MinValueBytes = 384;

    /// <summary>
    /// Longer values are not compressed, because that would hold the write lock too long and put copies on the large
    /// object heap.
    /// </summary>
    internal const int MaxValueBytes = 64 << 10;

    /// <summary>The compressed form of a value; empty if compression saves less than an eighth.</summary>
    /// <param name="value">The value.</param>
    /// <param name="buffer">
    /// A buffer at least as long as the value. The returned span is a slice of this buffer.
    /// </param>
    internal static ReadOnlySpan<byte> Compress(ReadOnlySpan<byte> value, Span<byte> buffer)
    {
        BinaryPrimitives.WriteInt32LittleEndian(buffer, value.Length);

        // The encoder fails if the header and its output exceed seven eighths of the value's length.
        int maxBytes = value.Length / 8 * 7;
        int length = LZ4Codec.Encode(value, buffer[sizeof(int)..maxBytes]);
        return length > 0 ? buffer[..(sizeof(int) + length)] : [];
    }

    /// <summary>The length of the uncompressed value, in bytes.</summary>
    internal static int LengthOf(ReadOnlySpan<byte> compressed) => BinaryPrimitives.ReadInt32LittleEndian(compressed);

    /// <summary>Decompresses bytes that may be damaged.</summary>
    /// <param name="target">Receives the value; <see cref="MaxValueBytes"/> long.</param>
    /// <returns>The value's length, or -1 if the bytes are not a compressed value.</returns>
    internal static int TryDecompress(ReadOnlySpan<byte> compressed, Span<byte> target)
    {
        int length = compressed.Length > sizeof(int) ? LengthOf(compressed) : -1;
        return
            length > compressed.Length
            && length <= MaxValueBytes
            && LZ4Codec.Decode(compressed[sizeof(int)..], target[..length]) == length
            ? length
            : -1;
    }

    /// <summary>Writes the uncompressed value to the start of a buffer.</summary>
    /// <exception cref="KvInvariantException">The compressed value is corrupt.</exception>
    internal static void Decompress(ReadOnlySpan<byte> compressed, Span<byte> target)
    {
        int length = LengthOf(compressed);
        KvInvariant.Check(
            LZ4Codec.Decode(compressed[sizeof(int)..], target[..length]) == length,
            "a compressed value in memory is damaged"
        );
    }

    /// <summary>
    /// Compares the uncompressed value with other bytes, in byte order. Decompression stops at the length of
    /// <paramref name="other"/>. Full decompression would be too slow, because a small transaction can compare every
    /// value in the store many times.
    /// </summary>
    /// <exception cref="KvInvariantException">The compressed value is corrupt.</exception>
    internal static int Compare(ReadOnlySpan<byte> compressed, ReadOnlySpan<byte> other)
    {
        if (other.IsEmpty)
        {
            return 1;
        }

        int length = LengthOf(compressed);
        int common = Math.Min(length, other.Length);
        byte[] buffer = ArrayPool<byte>.Shared.Rent(common);
        Span<byte> prefix = buffer.AsSpan(0, common);
        KvInvariant.Check(
            LZ4Codec.PartialDecode(compressed[sizeof(int)..], prefix) == common,
            "a compressed value in memory is damaged"
        );
        int order = prefix.SequenceCompareTo(other[..common]);
        ArrayPool<byte>.Shared.Return(buffer);
        return order != 0 ? order : length.CompareTo(other.Length);
    }
}
