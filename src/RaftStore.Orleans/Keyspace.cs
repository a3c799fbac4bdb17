using System.Security.Cryptography;
using System.Text;

namespace RaftStore.Orleans;

/// <summary>
/// Builds store keys that share one prefix. Names are joined with slashes, and escaped so that different names never
/// give the same key.
/// </summary>
internal readonly struct Keyspace(ByteSequence prefix)
{
    /// <summary>
    /// Names longer than this are replaced by their hash. The limit ensures that a key fits in a 32 KiB HTTP request
    /// line, even if every byte is escaped twice: in the key and in the URL.
    /// </summary>
    private const int MaxNameBytes = 512;

    public ByteSequence Prefix => prefix;

    public KeyRange All => KeyRange.Prefix(prefix);

    /// <summary>The nested keyspace with the given name.</summary>
    public Keyspace this[ByteSequence name] => new((byte[])[.. Key(name).Span, (byte)'/']);

    /// <summary>The nested keyspace of one grain. The grain's type and key may contain any bytes.</summary>
    public Keyspace Of(GrainId grain) => this[grain.Type.Value.Value][grain.Key.Value];

    public ByteSequence Key(ByteSequence name)
    {
        // Latin-1 maps each byte to one character and back. A hashed name starts with "%%", which never occurs in an
        // escaped name.
        string escaped =
            name.Length > MaxNameBytes
                ? "%%" + Convert.ToHexString(SHA256.HashData(name.Span))
                : Encoding.Latin1.GetString(name.Span).Replace("%", "%25").Replace("/", "%2F");
        return (byte[])[.. prefix.Span, .. Encoding.Latin1.GetBytes(escaped)];
    }

    public bool Contains(ByteSequence key) => key.Span.StartsWith(prefix.Span);

    /// <summary>Replaces the key's prefix with the prefix of <paramref name="target"/>.</summary>
    public ByteSequence Translate(ByteSequence key, Keyspace target) =>
        (byte[])[.. target.Prefix.Span, .. key.Span[prefix.Length..]];
}
