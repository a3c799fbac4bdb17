using System.Text.Unicode;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>A text file in memory, as UTF-8 without a byte order mark. Its errors name a position.</summary>
internal sealed class SourceText
{
    private static readonly JsonReaderOptions JsonOptions = new()
    {
        CommentHandling = JsonCommentHandling.Skip,
        AllowTrailingCommas = true,
    };

    private readonly ReadOnlyMemory<byte> _text;
    private readonly string _what;

    /// <param name="input">A seekable stream.</param>
    /// <param name="what">The file's name in error messages.</param>
    /// <exception cref="UsageException">The file is no text, or is empty.</exception>
    public SourceText(Stream input, string what)
    {
        byte[] bytes = new byte[input.Length];
        input.ReadExactly(bytes);
        _text = ToUtf8(bytes);
        _what = what;
        if (!Utf8.IsValid(Bytes))
        {
            int offset = 0;
            while (Rune.DecodeFromUtf8(Bytes[offset..], out _, out int length) == System.Buffers.OperationStatus.Done)
            {
                offset += length;
            }

            throw ErrorAt(offset, "is not UTF-8 text; save the file as UTF-8");
        }

        // This is what a pipe delivers if the program before it has failed.
        if (Bytes.Trim(" \t\r\n"u8).IsEmpty)
        {
            throw new UsageException($"{what} is empty");
        }
    }

    public ReadOnlySpan<byte> Bytes => _text.Span;

    /// <summary>Honours and removes a byte order mark. Windows PowerShell writes UTF-16 with one.</summary>
    public static ReadOnlyMemory<byte> ToUtf8(byte[] bytes)
    {
        using StreamReader reader = new(new MemoryStream(bytes));
        reader.Peek();
        if (reader.CurrentEncoding is not UTF8Encoding)
        {
            bytes = Encoding.Convert(reader.CurrentEncoding, Encoding.UTF8, bytes);
        }

        return bytes.AsMemory(bytes.StartsWith(Encoding.UTF8.Preamble) ? Encoding.UTF8.Preamble.Length : 0);
    }

    /// <summary>The text, with Windows' line ends replaced.</summary>
    public override string ToString() => Encoding.UTF8.GetString(Bytes).Replace("\r\n", "\n");

    /// <param name="position">Such as <c>line 7</c>.</param>
    /// <param name="fault">The rest of the sentence, such as <c>is not an object</c>.</param>
    public UsageException Error(string position, string fault) => new($"{position} of {_what} {fault}");

    /// <summary>
    /// Passes a reader at the first token to a function. Like .NET's configuration, it accepts comments and trailing
    /// commas.
    /// </summary>
    /// <param name="read">
    /// Reads the root. It reports a fault at its token with an <see cref="InvalidDataException"/>.
    /// </param>
    public void ReadJson(JsonReading read)
    {
        Utf8JsonReader reader = new(Bytes, JsonOptions);
        try
        {
            reader.Read();
            read(ref reader);

            // This throws if anything follows.
            reader.Read();
        }
        catch (InvalidDataException e)
        {
            throw ErrorAt((int)reader.TokenStartIndex, e.Message);
        }
        catch (InvalidOperationException)
        {
            throw ErrorAt((int)reader.TokenStartIndex, "has half of a surrogate pair, which is not UTF-8 text");
        }
        catch (JsonException e)
        {
            // The message ends with a position that counts from 0. After a misspelled literal it quotes the rest of the
            // file, which may hold secrets.
            string reason = Bytes[FindSyntaxError()..] is [(byte)'t' or (byte)'f' or (byte)'n', ..]
                ? "expected true, false, null or a quoted string"
                : e.Message.Split(" LineNumber:")[0].TrimEnd('.');
            throw Error($"line {e.LineNumber + 1}, column {e.BytePositionInLine + 1}", $"is not valid JSON: {reason}");
        }
    }

    /// <summary>
    /// The offset of the first invalid token. The failed reader cannot tell, because a copy of it may have read ahead.
    /// </summary>
    private int FindSyntaxError()
    {
        Utf8JsonReader reader = new(Bytes, JsonOptions);
        try
        {
            while (reader.Read()) { }
        }
        catch (JsonException)
        {
            // The reader stays at the token that it has refused.
        }

        return (int)reader.BytesConsumed;
    }

    private UsageException ErrorAt(int offset, string fault)
    {
        ReadOnlySpan<byte> before = Bytes[..offset];
        return Error($"line {before.Count((byte)'\n') + 1}, column {offset - before.LastIndexOf((byte)'\n')}", fault);
    }
}

/// <summary>Reads the value at the reader's token.</summary>
internal delegate void JsonReading(ref Utf8JsonReader reader);
