using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Encryption;

/// <summary>Names a data key without revealing it. The default value stands for plaintext.</summary>
public readonly record struct DataKeyId(uint Value)
{
    /// <summary>The id of data that is not encrypted.</summary>
    public static DataKeyId None => default;

    /// <summary>Stands for the key of a file whose header is damaged.</summary>
    public static DataKeyId Unknown => new(uint.MaxValue);

    /// <summary>Eight hexadecimal digits, <c>none</c> or <c>unknown</c>.</summary>
    public override string ToString() =>
        Value switch
        {
            0 => "none",
            uint.MaxValue => "unknown",
            _ => Value.ToString("x8", CultureInfo.InvariantCulture),
        };
}

/// <summary>
/// The keys of <c>--data-key-file</c> (ADR 57). The first encrypts, and all decrypt. No key encrypts anything itself:
/// each segment and each snapshot has its own, which is derived with HKDF-SHA256 (RFC 5869). Thread-safe.
/// </summary>
public sealed class DataKeys
{
    private const int KeyBytes = 32;
    private const int HashBytes = 16;

    private readonly (DataKeyId Id, byte[] Secret)[] _keys;

    /// <summary>Creates the keys from the secrets of a key file.</summary>
    public DataKeys(IEnumerable<byte[]> secrets) => _keys = [.. secrets.Select(secret => (IdOf(secret), secret))];

    /// <summary>No keys: everything is written as plaintext.</summary>
    public static DataKeys None { get; } = new([]);

    /// <summary>The key that encrypts new data.</summary>
    public DataKeyId Current => _keys.Length == 0 ? DataKeyId.None : _keys[0].Id;

    /// <summary>
    /// The source of nonces and salts. Only the simulator replaces it, because its runs must be repeatable.
    /// </summary>
    internal Action<Span<byte>> FillRandom { get; init; } = RandomNumberGenerator.Fill;

    /// <summary>Reads a <see cref="KeyFile"/>; <see cref="None"/> for a null path.</summary>
    /// <param name="dataPath">The directory that the keys protect, if there is one.</param>
    /// <exception cref="KeyFileException">The file cannot be used, or is inside that directory.</exception>
    public static DataKeys Load(string? path, string? dataPath = null)
    {
        if (path is null)
        {
            return None;
        }

        byte[][] lines = KeyFile.Read(path);
        if (dataPath is not null && RealPath.IsInside(path, dataPath))
        {
            throw new KeyFileException(
                $"{path} is inside the data directory, so whoever copies the data would get the key too: move it."
            );
        }

        return new DataKeys(lines.Select(Decode));
    }

    /// <summary>
    /// True if <paramref name="recorded"/> is a state hash as <see cref="Conceal(UInt128)"/> has stored it, with any of
    /// the keys or with none.
    /// </summary>
    public bool Matches(UInt128 hash, UInt128 recorded) =>
        hash == recorded || Array.Exists(_keys, key => Conceal(key.Secret, hash) == recorded);

    /// <summary>
    /// Turns a state hash into one that only a key's owner can compute. The difference of two plain hashes would
    /// confirm a guessed value.
    /// </summary>
    internal UInt128 Conceal(UInt128 hash) => _keys.Length == 0 ? hash : Conceal(_keys[0].Secret, hash);

    /// <summary>True if a file with that key can be read. Plaintext always can.</summary>
    public bool CanRead(DataKeyId id) => id == DataKeyId.None || Array.Exists(_keys, key => key.Id == id);

    /// <summary>Checks that a file can be decrypted.</summary>
    /// <exception cref="DataDirectoryException">Its key is not among these.</exception>
    internal void Demand(DataKeyId id, string path)
    {
        if (CanRead(id))
        {
            return;
        }

        string given =
            _keys.Length == 0
                ? "there is no --data-key-file"
                : $"--data-key-file has only {string.Join(", ", _keys.Select(key => key.Id))}";
        throw new DataDirectoryException(
            path,
            offsetBytes: -1,
            $"the file is encrypted with the key {id}, but {given}",
            "Nothing was changed. Give a file with that key"
        )
        {
            IsKeyMissing = true,
        };
    }

    /// <summary>Derives the cipher of one file. The key must have passed <see cref="Demand"/>.</summary>
    /// <param name="purpose">The kind of file.</param>
    /// <param name="salt">Tells the file from others of its kind.</param>
    internal Cipher CreateCipher(DataKeyId id, ReadOnlySpan<byte> purpose, ReadOnlySpan<byte> salt)
    {
        Span<byte> derived = stackalloc byte[KeyBytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, Array.Find(_keys, key => key.Id == id).Secret, derived, salt, purpose);
        return new Cipher(derived, FillRandom);
    }

    /// <summary>
    /// Decodes a key from raw bytes, base64 or hexadecimal digits. So a key still works after a secret store has
    /// changed its notation.
    /// </summary>
    private static byte[] Decode(byte[] line)
    {
        if (line.Length == KeyBytes)
        {
            return line;
        }

        string text = Encoding.ASCII.GetString(line);

        // KeyFile lets through 32 bytes in base64, which end with '=', or 64 or more hexadecimal digits.
        if (text.EndsWith('='))
        {
            return Convert.FromBase64String(text);
        }

        return Convert.FromHexString(text.Length % 2 == 0 ? text : $"0{text}");
    }

    private static UInt128 Conceal(byte[] secret, UInt128 hash)
    {
        Span<byte> salt = stackalloc byte[HashBytes];
        Span<byte> concealed = stackalloc byte[HashBytes];
        BinaryPrimitives.WriteUInt128LittleEndian(salt, hash);
        HKDF.DeriveKey(HashAlgorithmName.SHA256, secret, concealed, salt, "raftstore checkpoint"u8);
        return BinaryPrimitives.ReadUInt128LittleEndian(concealed);
    }

    private static DataKeyId IdOf(byte[] secret)
    {
        Span<byte> id = stackalloc byte[sizeof(uint)];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, secret, id, salt: [], "raftstore data key id"u8);
        // The lowest and the highest value are reserved.
        return new DataKeyId(Math.Clamp(BinaryPrimitives.ReadUInt32BigEndian(id), 1, uint.MaxValue - 1));
    }
}
