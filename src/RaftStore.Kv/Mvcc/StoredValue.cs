using K4os.Compression.LZ4;

namespace RaftStore.Kv.Mvcc;

/// <summary>
/// A value as commands, memory and a node's snapshots hold it: either its own bytes, or a <i>block</i>. A block is the
/// value's length as an i32, followed by the value in LZ4's block format.
/// </summary>
/// <remarks>
/// Only the node that receives a value compresses it, or a restore. Everybody else copies the block, because its length
/// counts towards the quota, and is therefore replicated state. Hashes cover the value itself (ADR 45).
/// </remarks>
internal readonly ref struct StoredValue(ReadOnlySpan<byte> bytes, bool isCompressed = false)
{
    /// <summary>Shorter values are not compressed, because they seldom contain repetitions.</summary>
    internal const int MinCompressedLength = 384;

    /// <summary>
    /// Longer values are not compressed, because decoding them would hold the store's lock too long, and would slow
    /// down every read of them.
    /// </summary>
    internal const int MaxCompressedLength = 64 << 10;

    /// <summary>The block if the value is compressed, and otherwise the value.</summary>
    internal ReadOnlySpan<byte> Bytes { get; } = bytes;

    internal bool IsCompressed { get; } = isCompressed;

    /// <summary>The length of the value itself, in bytes.</summary>
    internal int Length => IsCompressed ? BinaryPrimitives.ReadInt32LittleEndian(Bytes) : Bytes.Length;

    /// <summary>What the value counts towards the store's quota, in bytes.</summary>
    internal int ChargedBytes => Math.Max(Bytes.Length, Length / KvLimits.MaxCompressionRatio);

    /// <summary>False if a block is cut off or states an impossible length. Nothing else may then be used.</summary>
    internal bool HasValidLength =>
        !IsCompressed || (Bytes.Length > sizeof(int) && Length > Bytes.Length && Length <= MaxCompressedLength);

    /// <summary>Compresses a value, if that saves at least an eighth.</summary>
    /// <param name="value">The value.</param>
    /// <param name="buffer">Receives the block; see <see cref="RentBuffer"/>.</param>
    internal static StoredValue Compress(ReadOnlySpan<byte> value, Span<byte> buffer)
    {
        if (value.Length is < MinCompressedLength or > MaxCompressedLength)
        {
            return new StoredValue(value);
        }

        // The encoder fails if the header and its output exceed seven eighths of the value's length.
        int maxBytes = value.Length / 8 * 7;
        int encodedBytes = LZ4Codec.Encode(value, buffer[sizeof(int)..maxBytes]);
        if (encodedBytes <= 0)
        {
            return new StoredValue(value);
        }

        BinaryPrimitives.WriteInt32LittleEndian(buffer, value.Length);
        return new StoredValue(buffer[..(sizeof(int) + encodedBytes)], isCompressed: true);
    }

    /// <summary>Rents a buffer for <see cref="Compress"/>. The caller returns it to the shared pool.</summary>
    internal static byte[] RentBuffer(int valueLength) =>
        ArrayPool<byte>.Shared.Rent(Math.Min(valueLength, MaxCompressedLength));

    /// <summary>Writes the value to the start of a buffer.</summary>
    /// <exception cref="KvInvariantException">The block is damaged.</exception>
    internal void CopyTo(Span<byte> target) =>
        KvInvariant.Check(TryCopyTo(target), "a compressed value in memory is damaged");

    /// <summary>Hashes a key, directly followed by the value.</summary>
    /// <returns>Null if the block does not decode.</returns>
    internal UInt128? HashWithKey(ReadOnlySpan<byte> key)
    {
        int length = key.Length + Length;
        byte[] buffer = ArrayPool<byte>.Shared.Rent(length);
        key.CopyTo(buffer);
        UInt128? hash = null;
        if (TryCopyTo(buffer.AsSpan(key.Length)))
        {
            hash = Hash128.Of(buffer.AsSpan(0, length));
        }

        ArrayPool<byte>.Shared.Return(buffer);
        return hash;
    }

    /// <summary>
    /// Compares the value with other bytes, in byte order. Decoding stops at the length of <paramref name="other"/>,
    /// because a small transaction can compare every value in the store many times.
    /// </summary>
    /// <exception cref="KvInvariantException">The block is damaged.</exception>
    internal int CompareTo(ReadOnlySpan<byte> other)
    {
        if (!IsCompressed)
        {
            return Bytes.SequenceCompareTo(other);
        }

        if (other.IsEmpty)
        {
            return 1;
        }

        int common = Math.Min(Length, other.Length);
        byte[] buffer = ArrayPool<byte>.Shared.Rent(common);
        Span<byte> prefix = buffer.AsSpan(0, common);
        KvInvariant.Check(
            LZ4Codec.PartialDecode(Bytes[sizeof(int)..], prefix) == common,
            "a compressed value in memory is damaged"
        );
        int order = prefix.SequenceCompareTo(other[..common]);
        ArrayPool<byte>.Shared.Return(buffer);
        return order != 0 ? order : Length.CompareTo(other.Length);
    }

    private bool TryCopyTo(Span<byte> target)
    {
        if (IsCompressed)
        {
            return LZ4Codec.Decode(Bytes[sizeof(int)..], target[..Length]) == Length;
        }

        Bytes.CopyTo(target);
        return true;
    }
}
