using System.Buffers.Text;

namespace RaftStore.Server.Requests;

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
    private static readonly SearchValues<char> Base64Alphabet = SearchValues.Create(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_="
    );

    /// <summary>Decodes percent-encoding.</summary>
    /// <param name="text">ASCII text. The server checks that every request target is ASCII.</param>
    /// <param name="plusIsSpace">True to decode <c>+</c> as a space, as in a query; false for a path.</param>
    /// <param name="length">Bytes written.</param>
    public static KeyDecodeResult DecodePercent(
        ReadOnlySpan<char> text,
        bool plusIsSpace,
        Span<byte> target,
        out int length
    )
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
                if (
                    i + 2 > text.Length
                    || Convert.FromHexString(text.Slice(i, 2), target.Slice(length, 1), out _, out _)
                        != OperationStatus.Done
                )
                {
                    return KeyDecodeResult.BadPercent;
                }

                length++;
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
        if (text.Contains('%'))
        {
            text = text.ToString().Replace("%3D", "=", StringComparison.OrdinalIgnoreCase);
        }

        // Check the alphabet first: the framework's decoder skips white space instead of rejecting it.
        if (text.ContainsAnyExcept(Base64Alphabet))
        {
            return KeyDecodeResult.BadBase64;
        }

        return Base64Url.DecodeFromChars(text, target, out _, out length) switch
        {
            OperationStatus.Done => KeyDecodeResult.Done,
            OperationStatus.DestinationTooSmall => KeyDecodeResult.TooLong,
            _ => KeyDecodeResult.BadBase64,
        };
    }
}
