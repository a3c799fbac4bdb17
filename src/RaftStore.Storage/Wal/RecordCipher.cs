using RaftStore.Storage.Encryption;

namespace RaftStore.Storage.Wal;

/// <summary>
/// Encrypts and decrypts the bodies of log records. Each segment has its own key, which keeps the number of random
/// nonces under one key far below GCM's limit. Not thread-safe.
/// </summary>
/// <remarks>
/// The body is the key's id (a u32), and then the batch as a message of <see cref="Cipher"/>. The associated data is
/// the record's header, encoded with zero as the body's checksum.
/// </remarks>
internal sealed class RecordCipher(DataKeys keys) : IDisposable
{
    internal const int OverheadBytes = sizeof(uint) + Cipher.OverheadBytes;

    /// <summary>The limit of the reused buffer. A larger batch gets a buffer of its own.</summary>
    private const int MaxKeptBytes = 2 * EntryBatch.SealBytes;

    private Cipher? _cipher;
    private DataKeyId _key;
    private long _segment;
    private byte[] _buffer = [];

    /// <inheritdoc/>
    public void Dispose() => _cipher?.Dispose();

    /// <summary>Returns a record's body, which is valid until the next call.</summary>
    internal ReadOnlySpan<byte> Encrypt(RecordHeader header, ReadOnlySpan<byte> batch)
    {
        Span<byte> associatedData = stackalloc byte[RecordHeader.Bytes];
        (header with { BodyCrc = 0 }).Encode(associatedData);
        Span<byte> body = BufferOf(OverheadBytes + batch.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(body, keys.Current.Value);
        CipherFor(keys.Current, header.Position.Segment).Encrypt(batch, associatedData, body[sizeof(uint)..]);
        return body;
    }

    /// <summary>
    /// Returns a record's batch, which is valid until the next call. It is empty if the record is not authentic.
    /// </summary>
    /// <param name="path">The segment's path, for messages.</param>
    /// <exception cref="Files.DataDirectoryException">The record's key is missing.</exception>
    internal ReadOnlySpan<byte> Decrypt(RecordHeader header, ReadOnlySpan<byte> body, string path)
    {
        DataKeyId key = new(BinaryPrimitives.ReadUInt32LittleEndian(body));
        if (key == DataKeyId.None)
        {
            return [];
        }

        keys.Demand(key, path);
        Span<byte> associatedData = stackalloc byte[RecordHeader.Bytes];
        (header with { BodyCrc = 0 }).Encode(associatedData);
        Span<byte> batch = BufferOf(body.Length - OverheadBytes);
        return CipherFor(key, header.Position.Segment).TryDecrypt(body[sizeof(uint)..], associatedData, batch)
            ? batch
            : [];
    }

    private Cipher CipherFor(DataKeyId key, long segment)
    {
        if (_cipher is null || key != _key || segment != _segment)
        {
            Span<byte> salt = stackalloc byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(salt, segment);
            _cipher?.Dispose();
            _cipher = keys.CreateCipher(key, "raftstore log segment"u8, salt);
            _key = key;
            _segment = segment;
        }

        return _cipher;
    }

    private Span<byte> BufferOf(int count)
    {
        if (count > MaxKeptBytes)
        {
            return GC.AllocateUninitializedArray<byte>(count);
        }

        if (count > _buffer.Length)
        {
            _buffer = new byte[Math.Min(2 * count, MaxKeptBytes)];
        }

        return _buffer.AsSpan(0, count);
    }
}
