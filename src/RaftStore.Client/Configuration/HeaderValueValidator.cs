namespace RaftStore.Client;

/// <summary>
/// Checks the caller's text before it goes into a header. An unchecked line break could inject extra headers.
/// </summary>
internal static class HeaderValueValidator
{
    private const int MaxKeyLength = 64;

    public static bool IsVisibleAscii(string? text) =>
        !string.IsNullOrEmpty(text) && !text.AsSpan().ContainsAnyExceptInRange('!', '~');

    /// <summary>The header value of a caller's idempotency key; null for none.</summary>
    /// <exception cref="ArgumentException">The key is invalid.</exception>
    public static string? IdempotencyKey(string? key)
    {
        if (key is not null && (key.Length > MaxKeyLength || !IsVisibleAscii(key)))
        {
            throw new ArgumentException(
                $"IdempotencyKey must have 1 to {MaxKeyLength} visible ASCII characters and no space."
            );
        }

        // The server reads a key of the form NUMBER.NUMBER as a session id and a sequence number, so replace the dot.
        return key?.Split('.') is [{ Length: > 0 } left, { Length: > 0 } right] && (left + right).All(char.IsAsciiDigit)
            ? $"{left}~{right}"
            : key;
    }
}
