using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using RaftStore.Client;

namespace RaftStore.Caching;

/// <summary>Maps cache keys to keys in the store. Different cache keys get different store keys.</summary>
/// <remarks><code>
/// PREFIX e/KEY                 an entry
/// PREFIX h/SHA256              an entry whose key is too long, or has an unpaired surrogate
/// PREFIX s/e/KEY, s/h/SHA256   the deadline of a sliding entry
/// PREFIX e/TAG-PREFIX SHA256   the removal of such a tag, padded beyond the length of a plain key, so that the watch on tags sees it
/// </code></remarks>
internal sealed class CacheKeys(string prefix)
{
    /// <summary>The maximum length of an unhashed key: twice HybridCache's default limit. A key of this length fits within the server's 32 KiB limit for an
    /// HTTP request line, even if URL encoding turns each character into 9 bytes.</summary>
    private const int MaxPlainChars = 2048;

    private readonly string _plainPrefix = prefix + "e/";

    /// <summary>False if the key is stored under its hash.</summary>
    public static bool IsPlain(string key) => key.Length <= MaxPlainChars
        && (!key.AsSpan().ContainsAnyInRange('\uD800', '\uDFFF') || Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(key)) == key);

    public string Entry(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (IsPlain(key))
        {
            return _plainPrefix + key;
        }

        string hash = Convert.ToHexString(SHA256.HashData(MemoryMarshal.AsBytes(key.AsSpan())));
        return key.StartsWith(HybridCachePayloadHeader.TagKeyPrefix, StringComparison.Ordinal)
            ? _plainPrefix + HybridCachePayloadHeader.TagKeyPrefix + hash.PadRight(MaxPlainChars, '-') : $"{prefix}h/{hash}";
    }

    public string Deadline(string entryKey) => entryKey.Insert(prefix.Length, "s/");

    /// <summary>The range of entries whose cache keys start with the given text. Of the hashed keys, it includes only those of tags.</summary>
    public KeyRange Range(string start) => KeyRange.Prefix(_plainPrefix + start);

    /// <summary>Converts a store key from a <see cref="Range"/> back to its cache key.</summary>
    public string CacheKey(ByteSequence entryKey) => entryKey.ToString()[_plainPrefix.Length..];
}
