using System.Buffers.Text;

namespace RaftStore.Server.Middleware;

/// <summary>The result of decoding part of a request target.</summary>
internal enum KeyDecodeResult
{
    /// <summary>Success.</summary>
    Done,

    /// <summary>A <c>%</c> without two hexadecimal digits after it.</summary>
    BadPercent,

    /// <summary>The result does not fit the target buffer.</summary>
    TooLong,

    /// <summary>The text is not base64url.</summary>
    BadBase64,
}

/// <summary>Decodes text from a request target into bytes. Percent-encoding is decoded exactly once.</summary>
internal static class KeyCodec
{
    private static readonly SearchValues<char> Base64Alphabet = SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_=");

    /// <summary>Decodes percent-encoding.</summary>
    /// <param name="text">ASCII text. The server checks that every request target is ASCII.</param>
    /// <param name="plusIsSpace">True to decode <c>+</c> as a space, as in a query; false for a path.</param>
    /// <param name="length">Bytes written.</param>
    public static KeyDecodeResult DecodePercent(ReadOnlySpan<char> text, bool plusIsSpace, Span<byte> target, out int length)
    {
        length = 0;
        int i = 0;
        while (i < text.Length)
        {
            if (length == target.Length)
            {
                return KeyDecodeResult.TooLong;
            }

            char symbol = text[i++];
            if (symbol == '%')
            {
                if (i + 2 > text.Length || !char.IsAsciiHexDigit(text[i]) || !char.IsAsciiHexDigit(text[i + 1]))
                {
                    return KeyDecodeResult.BadPercent;
                }

                target[length++] = (byte)((HexValue(text[i]) << 4) | HexValue(text[i + 1]));
                i += 2;
            }
            else
            {
                target[length++] = symbol == '+' && plusIsSpace ? (byte)' ' : (byte)symbol;
            }
        }

        return KeyDecodeResult.Done;
    }

    /// <summary>Decodes base64url (RFC 4648 §5), with or without padding; the padding may be percent-encoded.</summary>
    public static KeyDecodeResult DecodeBase64(ReadOnlySpan<char> text, Span<byte> target, out int length)
    {
        length = 0;
        char[]? rented = null;
        if (text.Contains('%'))
        {
            rented = ArrayPool<char>.Shared.Rent(text.Length);
            int kept = UnescapePadding(text, rented);
            if (kept < 0)
            {
                ArrayPool<char>.Shared.Return(rented);
                return KeyDecodeResult.BadBase64;
            }

            text = rented.AsSpan(0, kept);
        }

        // Check the alphabet first: the framework's decoder skips white space instead of rejecting it.
        KeyDecodeResult decoding = text.ContainsAnyExcept(Base64Alphabet)
            ? KeyDecodeResult.BadBase64
            : Base64Url.DecodeFromChars(text, target, out _, out length) switch
            {
                OperationStatus.Done => KeyDecodeResult.Done,
                OperationStatus.DestinationTooSmall => KeyDecodeResult.TooLong,
                _ => KeyDecodeResult.BadBase64,
            };
        if (rented is not null)
        {
            ArrayPool<char>.Shared.Return(rented);
        }

        return decoding;
    }

    private static int UnescapePadding(ReadOnlySpan<char> text, Span<char> target)
    {
        int kept = 0;
        for (int i = 0; i < text.Length; i++)
        {
            if (text[i] != '%')
            {
                target[kept++] = text[i];
                continue;
            }

            if (i + 2 >= text.Length || text[i + 1] != '3' || (text[i + 2] is not ('d' or 'D')))
            {
                return -1;
            }

            target[kept++] = '=';
            i += 2;
        }

        return kept;
    }

    private static int HexValue(char digit) => char.IsAsciiDigit(digit) ? digit - '0' : (digit | 0x20) - 'a' + 10;
}
