using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using RaftStore.Storage.Encryption;

namespace RaftStore.Backup;

/// <summary>
/// Encrypts and authenticates files with the keys of a key file. The first key encrypts; any key decrypts.
/// </summary>
/// <remarks>
/// This is the STREAM construction (Hoang, Reyhanitabar, Rogaway and Vizár, 2015) over AES-256-GCM. Each file has its
/// own key, derived with HKDF-SHA256 from the secret, a random salt and the file's path. A renamed file cannot be
/// decrypted, because the path is part of the key derivation. Each nonce holds the chunk's number and a flag for the
/// last chunk, so a reader detects chunks that were reordered, removed or appended.
/// <code>
/// file   8 bytes "RSBKENC1" | 32 bytes of salt | one or more chunks
/// chunk  65,536 bytes of ciphertext, or fewer in the last chunk | 16 bytes of tag
/// nonce  u64 number of the chunk from 0, little-endian | 3 zero bytes | 1 for the last chunk, else 0
/// </code>
/// </remarks>
public sealed class BackupKeys
{
    private const int KeyBytes = 32,
        SaltBytes = 32,
        HeaderBytes = 8 + SaltBytes,
        ChunkBytes = 64 << 10,
        TagBytes = 16;

    // The first secret encrypts.
    private readonly Secret[] _secrets;

    private BackupKeys(Secret[] secrets) => _secrets = secrets;

    /// <summary>The id of the key that encrypts new files, as eight hexadecimal digits.</summary>
    public string Id => _secrets[0].Id;

    /// <summary>The ids of all keys, in the order of the file.</summary>
    public IEnumerable<string> Ids => _secrets.Select(secret => secret.Id);

    private static ReadOnlySpan<byte> Magic => "RSBKENC1"u8;

    /// <summary>Reads a <see cref="KeyFile"/>.</summary>
    /// <exception cref="BackupException">The file cannot be used.</exception>
    public static BackupKeys Load(string path)
    {
        try
        {
            return new BackupKeys(Array.ConvertAll(KeyFile.Read(path), secret => new Secret(secret)));
        }
        catch (KeyFileException failure)
        {
            throw new BackupException(BackupError.InvalidArgument, failure.Message);
        }
    }

    /// <summary>
    /// Encrypts the output of the <paramref name="write"/> callback, and passes the ciphertext to
    /// <paramref name="sink"/>.
    /// </summary>
    /// <param name="path">The file's path below the target.</param>
    public void Encrypt(string path, SnapshotSink sink, Action<SnapshotSink> write)
    {
        byte[] salt = RandomNumberGenerator.GetBytes(SaltBytes);
        using AesGcm cipher = CipherOf(_secrets[0].Bytes, salt, path);
        byte[] chunk = new byte[ChunkBytes + TagBytes];
        int count = 0;
        long number = 0;

        void Seal(bool isLast)
        {
            cipher.Encrypt(
                NonceOf(number++, isLast),
                chunk.AsSpan(0, count),
                chunk.AsSpan(0, count),
                chunk.AsSpan(count, TagBytes)
            );
            sink(chunk.AsSpan(0, count + TagBytes));
            count = 0;
        }

        sink([.. Magic, .. salt]);
        write(bytes =>
        {
            while (!bytes.IsEmpty)
            {
                // Encrypt a full chunk only once more bytes arrive, because its nonce must say whether it is the last
                // chunk.
                if (count == ChunkBytes)
                {
                    Seal(isLast: false);
                }

                int taken = Math.Min(bytes.Length, ChunkBytes - count);
                bytes[..taken].CopyTo(chunk.AsSpan(count));
                bytes = bytes[taken..];
                count += taken;
            }
        });
        Seal(isLast: true);
    }

    /// <summary>True if the key file has the key with that id.</summary>
    public bool Has(string id) => Ids.Contains(id);

    /// <summary>
    /// Opens an encrypted file. Reads from the returned file throw <see cref="FormatException"/> if the bytes fail
    /// authentication.
    /// </summary>
    /// <param name="file">The encrypted file. The caller keeps ownership of the file.</param>
    /// <param name="id">The id of a key in the key file (see <see cref="Has"/>).</param>
    /// <exception cref="FormatException">The header or the last chunk is damaged.</exception>
    public IReadableFile Decrypt(IReadableFile file, string path, string id)
    {
        Secret secret = _secrets.First(known => known.Id == id);
        byte[] header = new byte[HeaderBytes];
        return file.Read(0, header) == HeaderBytes && header.AsSpan().StartsWith(Magic)
            ? new DecryptedFile(file, CipherOf(secret.Bytes, header[Magic.Length..], path))
            : throw new FormatException("Its first bytes are not those of an encrypted backup.");
    }

    private static string IdOf(byte[] secret) =>
        Convert.ToHexStringLower(
            HKDF.DeriveKey(
                HashAlgorithmName.SHA256,
                secret,
                outputLength: 4,
                info: "raftstore backup key id"u8.ToArray()
            )
        );

    private static AesGcm CipherOf(byte[] secret, byte[] salt, string path) =>
        new(
            HKDF.DeriveKey(
                HashAlgorithmName.SHA256,
                secret,
                KeyBytes,
                salt,
                Encoding.UTF8.GetBytes("raftstore backup file " + path)
            ),
            TagBytes
        );

    private static byte[] NonceOf(long number, bool isLast)
    {
        byte[] nonce = new byte[12];
        BinaryPrimitives.WriteInt64LittleEndian(nonce, number);
        nonce[^1] = isLast ? (byte)1 : (byte)0;
        return nonce;
    }

    private sealed record Secret(byte[] Bytes)
    {
        public string Id { get; } = IdOf(Bytes);
    }

    private sealed class DecryptedFile : ChunkedFile
    {
        private readonly IReadableFile _file;
        private readonly AesGcm _cipher;
        private readonly byte[] _chunk = new byte[ChunkBytes + TagBytes];
        private readonly long _lastNumber;
        private (long Number, int Count) _loaded = (-1, 0);

        public DecryptedFile(IReadableFile file, AesGcm cipher)
        {
            _file = file;
            _cipher = cipher;
            _lastNumber = (file.LengthBytes - HeaderBytes - 1) / _chunk.Length;
            LengthBytes = (_lastNumber * ChunkBytes) + Load(_lastNumber).Length;
        }

        public override void Dispose() => _cipher.Dispose();

        protected override ReadOnlySpan<byte> Fetch(long offset) =>
            Load(offset / ChunkBytes)[(int)(offset % ChunkBytes)..];

        private ReadOnlySpan<byte> Load(long number)
        {
            if (number != _loaded.Number)
            {
                _loaded = (-1, 0);
                long offset = HeaderBytes + (number * _chunk.Length);
                int count = _file.Read(offset, _chunk) - TagBytes;
                if (count < 0 || !TryDecrypt(number, count))
                {
                    throw new FormatException(
                        $"The chunk at offset {offset} is not authentic: the file was changed, truncated or renamed."
                    );
                }

                _loaded = (number, count);
            }

            return _chunk.AsSpan(0, _loaded.Count);
        }

        private bool TryDecrypt(long number, int count)
        {
            try
            {
                _cipher.Decrypt(
                    NonceOf(number, number == _lastNumber),
                    _chunk.AsSpan(0, count),
                    _chunk.AsSpan(count, TagBytes),
                    _chunk.AsSpan(0, count)
                );
                return true;
            }
            catch (AuthenticationTagMismatchException)
            {
                return false;
            }
        }
    }
}
