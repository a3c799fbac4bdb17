namespace RaftStore.Server.Connections;

/// <summary>
/// Decodes <c>Content-Length</c> for Kestrel, and replaces non-digits with a letter so that Kestrel rejects the value.
/// By default, Kestrel accepts a length with a leading sign. RFC 9110 §8.6 forbids a plus or minus sign in the length,
/// and other servers may parse such a length differently than Kestrel does.
/// </summary>
internal sealed class ContentLengthHeaderEncoding : ASCIIEncoding
{
    /// <inheritdoc/>
    /// <remarks>
    /// Truncates input that does not fit. Kestrel's buffer is one character longer than any valid
    /// <c>Content-Length</c>.
    /// </remarks>
    public override int GetChars(ReadOnlySpan<byte> bytes, Span<char> chars)
    {
        int count = Math.Min(bytes.Length, chars.Length);
        for (int i = 0; i < count; i++)
        {
            char character = (char)bytes[i];
            chars[i] = char.IsAsciiDigit(character) ? character : 'x';
        }

        return count;
    }
}
