using RaftStore.Storage.Files;

namespace RaftStore.Storage.Encryption;

/// <summary>
/// Encrypts a snapshot file in chunks of a fixed size, so that any offset can be read. Offsets and lengths are those of
/// the plaintext. Not thread-safe.
/// </summary>
/// <remarks>
/// A chunk that is not authentic reads as zeros, like a sector that a disk has lost. So the snapshot's own checksums
/// report damage, and a missing end, as they do without encryption.
/// <code>
///  0  u32  magic "RSEN"
///  4  u16  format, 1
///  6  u16  zero
///  8  u32  the key's id
/// 12  16 bytes of salt
/// 28  u32  CRC-32C of everything before it
/// 32  chunks of 65,536 bytes, or fewer in the last. Each is a message of Cipher,
///     with its number from 0 (an i64) as associated data
/// </code>
/// </remarks>
public sealed class EncryptedFile : ChunkedFile, IFile
{
    internal const int HeaderBytes = 32;
    internal const int ChunkBytes = 64 << 10;
    internal const int StoredChunkBytes = ChunkBytes + Cipher.OverheadBytes;

    private const uint Magic = 0x4E455352; // "RSEN"
    private const ushort Format = 1;
    private const int KeyOffset = 8;
    private const int SaltOffset = 12;
    private const int CrcOffset = 28;

    private readonly IFile _file;
    private readonly byte[] _header;
    private readonly Cipher _cipher;
    private readonly byte[] _chunk = new byte[ChunkBytes];
    private readonly byte[] _stored = new byte[StoredChunkBytes];

    /// <summary>The number of the chunk whose plaintext is in <see cref="_chunk"/>; -1 for none.</summary>
    private long _chunkNumber = -1;

    private EncryptedFile(IFile file, byte[] header, DataKeys keys)
    {
        _file = file;
        _header = header;
        _cipher = keys.CreateCipher(KeyIn(header), "raftstore snapshot"u8, header.AsSpan(SaltOffset..CrcOffset));
        (long chunks, long restBytes) = Math.DivRem(Math.Max(0, file.LengthBytes - HeaderBytes), StoredChunkBytes);
        LengthBytes = (chunks * ChunkBytes) + Math.Max(0, restBytes - Cipher.OverheadBytes);
    }

    /// <summary>
    /// Gives access to the plaintext of an existing file. A file that is not encrypted is returned as it is.
    /// </summary>
    /// <param name="file">The result takes ownership of the file. It is closed if this method throws.</param>
    /// <param name="path">The file's path, for messages.</param>
    /// <exception cref="DataDirectoryException">The file's key is missing.</exception>
    /// <exception cref="StorageIoException">The file cannot be read.</exception>
    public static IFile Open(IFile file, string path, DataKeys keys)
    {
        try
        {
            byte[] header = ReadHeader(file);
            DataKeyId key = KeyIn(header);
            keys.Demand(key, path);
            return key == DataKeyId.None ? file : new EncryptedFile(file, header, keys);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <inheritdoc/>
    /// <remarks>A write must leave no gap. Each chunk that it touches is encrypted again, with a new nonce.</remarks>
    public void Write(long offsetBytes, ReadOnlySpan<byte> source)
    {
        Invariant.Check(
            offsetBytes <= LengthBytes,
            $"a write at {offsetBytes} would leave a gap in an encrypted file of {LengthBytes} bytes"
        );

        // A new file gets its header with its first write.
        if (LengthBytes == 0)
        {
            _file.Write(0, _header);
        }

        while (!source.IsEmpty)
        {
            (long number, long start) = Math.DivRem(offsetBytes, ChunkBytes);
            int count = Math.Min(source.Length, ChunkBytes - (int)start);

            // A chunk that is only partly overwritten must be decrypted first.
            if (start > 0 || count < LengthOf(number))
            {
                Load(number);
            }

            source[..count].CopyTo(_chunk.AsSpan((int)start));
            source = source[count..];
            offsetBytes += count;
            LengthBytes = Math.Max(LengthBytes, offsetBytes);
            Store(number);
        }
    }

    /// <inheritdoc/>
    public void DataSync() => _file.DataSync();

    /// <inheritdoc/>
    public override void Dispose()
    {
        _file.Dispose();
        _cipher.Dispose();
    }

    /// <summary>Encrypts an empty file with the current key. Without a key, the file is returned as it is.</summary>
    /// <param name="file">The result takes ownership of the file.</param>
    internal static IFile Create(IFile file, DataKeys keys)
    {
        if (keys.Current == DataKeyId.None)
        {
            return file;
        }

        byte[] header = new byte[HeaderBytes];
        BinaryPrimitives.WriteUInt32LittleEndian(header, Magic);
        BinaryPrimitives.WriteUInt16LittleEndian(header.AsSpan(sizeof(uint)), Format);
        BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(KeyOffset), keys.Current.Value);
        keys.FillRandom(header.AsSpan(SaltOffset..CrcOffset));
        BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(CrcOffset), Crc32C.Compute(header.AsSpan(..CrcOffset)));
        return new EncryptedFile(file, header, keys);
    }

    /// <summary>The key of a file; none unless the file begins with an intact header.</summary>
    internal static DataKeyId KeyOf(IFileSystem files, string path)
    {
        using IFile file = files.Open(path, FileOpenMode.Read);
        return KeyIn(ReadHeader(file));
    }

    /// <inheritdoc/>
    protected override ReadOnlySpan<byte> Fetch(long offset)
    {
        Load(offset / ChunkBytes);
        return _chunk.AsSpan((int)(offset % ChunkBytes));
    }

    private static byte[] ReadHeader(IFile file)
    {
        byte[] header = new byte[HeaderBytes];
        file.Read(0, header);
        return header;
    }

    private static DataKeyId KeyIn(ReadOnlySpan<byte> header)
    {
        bool isIntact =
            BinaryPrimitives.ReadUInt32LittleEndian(header) == Magic
            && BinaryPrimitives.ReadUInt16LittleEndian(header[sizeof(uint)..]) == Format
            && BinaryPrimitives.ReadUInt32LittleEndian(header[CrcOffset..]) == Crc32C.Compute(header[..CrcOffset]);
        return isIntact ? new DataKeyId(BinaryPrimitives.ReadUInt32LittleEndian(header[KeyOffset..])) : DataKeyId.None;
    }

    private static long OffsetOf(long number) => HeaderBytes + (number * StoredChunkBytes);

    private int LengthOf(long number) => (int)Math.Clamp(LengthBytes - (number * ChunkBytes), 0, ChunkBytes);

    private void Load(long number)
    {
        if (number == _chunkNumber)
        {
            return;
        }

        Span<byte> plaintext = _chunk.AsSpan(0, LengthOf(number));
        Span<byte> message = _stored.AsSpan(0, plaintext.Length + Cipher.OverheadBytes);
        Span<byte> associatedData = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(associatedData, number);
        if (
            _file.Read(OffsetOf(number), message) < message.Length
            || !_cipher.TryDecrypt(message, associatedData, plaintext)
        )
        {
            plaintext.Clear();
        }

        _chunkNumber = number;
    }

    private void Store(long number)
    {
        _chunkNumber = number;
        Span<byte> plaintext = _chunk.AsSpan(0, LengthOf(number));
        Span<byte> message = _stored.AsSpan(0, plaintext.Length + Cipher.OverheadBytes);
        Span<byte> associatedData = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(associatedData, number);
        _cipher.Encrypt(plaintext, associatedData, message);
        _file.Write(OffsetOf(number), message);
    }
}
