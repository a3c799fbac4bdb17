namespace RaftStore.Server.Connections;

/// <summary>Decodes digits, and turns anything else into a letter. Kestrel uses this encoding for <c>Content-Length</c>, and would otherwise accept a sign
/// before the digits, which RFC 9110 §8.6 forbids and other servers may read differently.</summary>
internal sealed class DigitsEncoding : ASCIIEncoding
{
    /// <inheritdoc/>
    /// <remarks>Stops at the end of the buffer: Kestrel makes the buffer one character longer than a valid length.</remarks>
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
