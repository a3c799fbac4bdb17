using System.Buffers;
using System.Buffers.Text;
using System.Text;
using System.Text.Unicode;

namespace RaftStore.Client;

/// <summary>
/// Encodes keys for use in request URLs. Normally the key is part of the URL path, as in <c>/v1/kv/a/b</c>. A key that
/// a proxy might alter is sent as base64url in the <c>key64</c> parameter.
/// </summary>
/// <remarks>Proxies may remove <c>.</c> and <c>..</c> segments, merge empty segments, reject or rewrite control
/// characters and backslashes, and re-encode bytes that are not UTF-8. One that uses <see cref="Uri"/> may drop a
/// trailing space.
/// </remarks>
internal static class KeyEncoding
{
    private static readonly SearchValues<byte> Unreserved = SearchValues.Create(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~/"u8
    );

    /// <summary>The request target of one key.</summary>
    /// <exception cref="ArgumentException">The key is empty.</exception>
    public static string Target(ReadOnlySpan<byte> key)
    {
        if (key.IsEmpty)
        {
            throw new ArgumentException("A key has at least one byte.", nameof(key));
        }

        return IsPlain(key) ? $"/v1/kv/{PercentEncode(key)}" : $"/v1/kv?key64={Base64Url.EncodeToString(key)}";
    }

    /// <summary>
    /// Encodes bytes as a query value. Also returns the suffix for the parameter's name: "64" for base64url, otherwise
    /// empty.
    /// </summary>
    public static (string Suffix, string Value) QueryValue(ReadOnlySpan<byte> bytes) =>
        IsPlain(bytes) || IsPlainButForATrailingSlash(bytes)
            ? ("", PercentEncode(bytes))
            : ("64", Base64Url.EncodeToString(bytes));

    /// <summary>True if no proxy would alter this key in a URL, so that the key needs no base64url encoding.</summary>
    public static bool IsPlain(ReadOnlySpan<byte> key)
    {
        if (!Utf8.IsValid(key) || key.EndsWith((byte)' '))
        {
            return false;
        }

        int segmentStart = 0;
        for (int i = 0; i <= key.Length; i++)
        {
            if (i == key.Length || key[i] == (byte)'/')
            {
                if (IsFoldedSegment(key[segmentStart..i]))
                {
                    return false;
                }

                segmentStart = i + 1;
            }
            else if (key[i] is < 0x20 or 0x7F or (byte)'\\')
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Like <see cref="IsPlain"/>, but for bytes that end with a slash, as most prefixes do. A trailing slash is safe
    /// in a query string, because proxies normalize only paths.
    /// </summary>
    private static bool IsPlainButForATrailingSlash(ReadOnlySpan<byte> bytes) =>
        bytes.Length > 1 && bytes[^1] == (byte)'/' && IsPlain(bytes[..^1]);

    private static bool IsFoldedSegment(ReadOnlySpan<byte> segment) =>
        segment.IsEmpty || segment.SequenceEqual("."u8) || segment.SequenceEqual(".."u8);

    private static string PercentEncode(ReadOnlySpan<byte> bytes)
    {
        if (!bytes.ContainsAnyExcept(Unreserved))
        {
            return Encoding.ASCII.GetString(bytes);
        }

        // Only valid UTF-8 gets here, so decoding loses nothing.
        return Uri.EscapeDataString(Encoding.UTF8.GetString(bytes)).Replace("%2F", "/");
    }
}
