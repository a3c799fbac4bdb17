using System.Security.Cryptography;
using System.Text;

namespace RaftStore.Orleans;

/// <summary>The keys below one prefix. Names are joined with slashes, and escaped so that different names never give the same key.</summary>
internal readonly struct Keyspace(StoreBytes prefix)
{
    /// <summary>A longer name is replaced by its hash. So a key fits into a request line of 32 KiB, even if every byte of its names is escaped twice.</summary>
    private const int MaxNameBytes = 512;

    public StoreBytes Prefix => prefix;

    public KeyRange All => KeyRange.Prefix(prefix);

    /// <summary>The keys below a name.</summary>
    public Keyspace this[StoreBytes name] => new((byte[])[.. Key(name).Span, (byte)'/']);

    /// <summary>The keys below a grain's type and key, which may be any bytes.</summary>
    public Keyspace Of(GrainId grain) => this[grain.Type.Value.Value][grain.Key.Value];

    public StoreBytes Key(StoreBytes name)
    {
        // Latin-1 maps each byte to one character and back. No escaped name contains "%%".
        string escaped = name.Length > MaxNameBytes
            ? "%%" + Convert.ToHexString(SHA256.HashData(name.Span))
            : Encoding.Latin1.GetString(name.Span).Replace("%", "%25", StringComparison.Ordinal).Replace("/", "%2F", StringComparison.Ordinal);
        return (byte[])[.. prefix.Span, .. Encoding.Latin1.GetBytes(escaped)];
    }

    public bool Contains(StoreBytes key) => key.Span.StartsWith(prefix.Span);

    /// <summary>The key of the same name in another keyspace.</summary>
    public StoreBytes Translate(StoreBytes key, Keyspace target) => (byte[])[.. target.Prefix.Span, .. key.Span[prefix.Length..]];
}
