using System.Runtime.InteropServices;

namespace RaftStore.Server.Connections;

/// <summary>
/// Accepts an empty POST or PUT from nginx 1.22. By default nginx sends an empty POST or PUT as HTTP/1.0 without a
/// length, which Kestrel rejects.
/// </summary>
internal static class Http10Compatibility
{
    /// <summary>
    /// Rewrites an HTTP/1.0 POST or PUT without a length as HTTP/1.1, where a missing length means no body. The request
    /// must have <c>Connection: close</c>, so that no bytes after it can be mistaken for another request.
    /// </summary>
    /// <param name="received">The first bytes of a connection, which Kestrel has not read yet.</param>
    public static void AllowMissingLength(ReadOnlyMemory<byte> received)
    {
        Span<byte> bytes = MemoryMarshal.AsMemory(received).Span;
        int lineEnd = bytes.IndexOf("\r\n"u8);
        int headEnd = bytes.IndexOf("\r\n\r\n"u8);
        if (
            headEnd < 0
            || !bytes[..lineEnd].EndsWith(" HTTP/1.0"u8)
            || !(bytes.StartsWith("POST "u8) || bytes.StartsWith("PUT "u8))
        )
        {
            return;
        }

        string headers = Encoding.Latin1.GetString(bytes[lineEnd..(headEnd + 2)]);
        if (Has("\r\nConnection: close\r\n") && !Has("Content-Length") && !Has("Transfer-Encoding"))
        {
            bytes[lineEnd - 1] = (byte)'1';
        }

        bool Has(string text) => headers.Contains(text, StringComparison.OrdinalIgnoreCase);
    }
}
