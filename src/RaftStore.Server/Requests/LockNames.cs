using System.Text.Unicode;

namespace RaftStore.Server.Requests;

/// <summary>Lock names, percent-encoded in a path or a header.</summary>
internal static class LockNames
{
    /// <summary>Decodes a name.</summary>
    /// <returns>False if the text is not a valid name.</returns>
    public static bool TryDecode(ReadOnlySpan<char> text, out string name)
    {
        byte[] bytes = new byte[LockClaim.MaxTextBytes];
        name =
            KeyCodec.DecodePercent(text, plusIsSpace: false, bytes, out int length) == KeyDecodeResult.Done
            && Utf8.IsValid(bytes.AsSpan(0, length))
                ? Encoding.UTF8.GetString(bytes, 0, length)
                : "";
        return LockClaim.IsName(name);
    }
}
