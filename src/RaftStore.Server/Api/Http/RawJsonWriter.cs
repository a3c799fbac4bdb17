using System.Buffers.Text;
using System.Text.Encodings.Web;
using RaftStore.Server.Overload;

namespace RaftStore.Server.Api.Http;

/// <summary>Writes JSON directly into a response, without intermediate objects, strings or copies.</summary>
internal static class RawJsonWriter
{
    /// <summary>
    /// How many bytes are written at a time. The slice size is a multiple of three, so that base64 pads only the last
    /// slice. Slices are small, because one escaped slice stays in memory while a slow client reads.
    /// </summary>
    private const int SliceBytes = 12 << 10;

    /// <summary>The maximum length of one byte after JSON escaping, as in <c>\u0000</c>.</summary>
    private const int EscapeFactor = 6;

    private const int EscapeSliceBytes = BlockBytes / EscapeFactor;

    /// <summary>
    /// How many bytes fit into a 4,096-byte Kestrel buffer, leaving space for chunk framing. For a larger write,
    /// Kestrel would need an 8 KiB buffer.
    /// </summary>
    private const int BlockBytes = 4000;

    /// <summary>Escapes only what JSON requires: the response is never embedded in HTML.</summary>
    private static readonly JavaScriptEncoder Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping;

    /// <summary>Writes a number after its label, such as <c>"revision":</c>. The label is written as it is.</summary>
    public static void WriteNumber(this IBufferWriter<byte> writer, ReadOnlySpan<byte> label, long value)
    {
        const int MaxDigits = 20;
        writer.Write(label);
        if (!Utf8Formatter.TryFormat(value, writer.GetSpan(MaxDigits), out int written))
        {
            throw new InvalidOperationException("A pipe returned less memory than was asked for.");
        }

        writer.Advance(written);
    }

    /// <summary>Writes a short byte sequence as a quoted string, either in base64 or as UTF-8 text.</summary>
    public static void WriteShortString(this IBufferWriter<byte> writer, ReadOnlySpan<byte> bytes, bool utf8)
    {
        writer.Write("\""u8);
        if (utf8)
        {
            WriteEscaped(writer, bytes);
        }
        else
        {
            WriteBase64(writer, bytes);
        }

        writer.Write("\""u8);
    }

    /// <summary>
    /// Writes any number of bytes as a JSON string, either in base64 or as UTF-8 text, and flushes between slices.
    /// </summary>
    /// <returns>False if the client has disconnected.</returns>
    public static async ValueTask<bool> WriteLongStringAsync(
        this PipeWriter writer,
        ReadOnlyMemory<byte> bytes,
        bool utf8
    )
    {
        writer.Write("\""u8);
        while (!bytes.IsEmpty)
        {
            int length = Math.Min(bytes.Length, SliceBytes);
            if (utf8)
            {
                length = WholeRunes(bytes.Span, length);
                WriteEscaped(writer, bytes.Span[..length]);
            }
            else
            {
                WriteBase64(writer, bytes.Span[..length]);
            }

            bytes = bytes[length..];
            if (!await writer.SendAsync())
            {
                return false;
            }
        }

        writer.Write("\""u8);
        return true;
    }

    /// <summary>
    /// Streams a JSON array of any length. Whenever enough is written, it is sent and other requests get a turn.
    /// </summary>
    /// <param name="writeItem">Writes one element, and returns false if the client has disconnected.</param>
    /// <returns>False if the client has disconnected.</returns>
    public static async ValueTask<bool> WriteListAsync<T>(
        this HttpResponse response,
        IAsyncEnumerable<T> items,
        Func<T, ValueTask<bool>> writeItem
    )
    {
        PipeWriter writer = response.BodyWriter;
        writer.Write("["u8);
        await foreach ((int i, T item) in items.Index())
        {
            writer.Write(i == 0 ? ""u8 : ","u8);
            if (!await writeItem(item) || !await response.SendAndYieldAsync())
            {
                return false;
            }
        }

        writer.Write("]"u8);
        return true;
    }

    /// <summary>
    /// Finds where to split valid UTF-8 without cutting a character in two. The returned offset never exceeds
    /// <paramref name="length"/>.
    /// </summary>
    private static int WholeRunes(ReadOnlySpan<byte> utf8, int length)
    {
        if (length == utf8.Length)
        {
            return length;
        }

        // Step back over continuation bytes, which have the form 10xxxxxx.
        while ((utf8[length] & 0xC0) == 0x80)
        {
            length--;
        }

        return length;
    }

    private static void WriteBase64(IBufferWriter<byte> writer, ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            // Three bytes become four characters, so a piece of this size fills one block.
            const int PieceBytes = BlockBytes / 4 * 3;
            int length = Math.Min(bytes.Length, PieceBytes);
            Span<byte> target = writer.GetSpan(Base64.GetMaxEncodedToUtf8Length(length));
            Base64.EncodeToUtf8(bytes[..length], target, out _, out int written);
            writer.Advance(written);
            bytes = bytes[length..];
        }
    }

    private static void WriteEscaped(IBufferWriter<byte> writer, ReadOnlySpan<byte> utf8)
    {
        while (!utf8.IsEmpty)
        {
            int length = WholeRunes(utf8, Math.Min(utf8.Length, EscapeSliceBytes));
            Span<byte> target = writer.GetSpan(length * EscapeFactor);
            Encoder.EncodeUtf8(utf8[..length], target, out int consumed, out int written);
            writer.Advance(written);
            utf8 = utf8[consumed..];
        }
    }
}
