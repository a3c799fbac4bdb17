using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// A JSON document in memory that knows the line and column of each value. Like .NET's configuration, it accepts
/// comments, trailing commas and a byte order mark.
/// </summary>
internal sealed class JsonFile : IDisposable
{
    /// <summary>The deepest nesting that .NET's configuration reads.</summary>
    public const int MaxDepth = 64;

    /// <summary>The parser's index can be several times as large as the text, and must fit into one array.</summary>
    private const int MaxBytes = 256 << 20;

    private readonly string _what;
    private readonly ReadOnlyMemory<byte> _text;
    private readonly JsonDocument _document;

    /// <param name="input">A seekable stream.</param>
    /// <param name="what">The file's name in error messages.</param>
    /// <exception cref="UsageException">The file is not JSON, or is too large.</exception>
    public JsonFile(Stream input, string what)
    {
        if (input.Length > MaxBytes)
        {
            throw new UsageException($"{what} is larger than {MaxBytes >> 20} MiB; split it, or convert it to ndjson");
        }

        byte[] bytes = new byte[input.Length];
        input.ReadExactly(bytes);

        // Windows PowerShell writes UTF-16 when it redirects output.
        if (bytes is [0xFF, 0xFE, ..])
        {
            bytes = Encoding.Convert(Encoding.Unicode, Encoding.UTF8, bytes);
        }

        _text = bytes.AsMemory(bytes.AsSpan().StartsWith(Encoding.UTF8.Preamble) ? Encoding.UTF8.Preamble.Length : 0);
        _what = what;
        if (_text.Span.Trim(" \t\r\n"u8).IsEmpty)
        {
            throw new UsageException($"{what} is empty");
        }

        try
        {
            _document = JsonDocument.Parse(
                _text,
                new()
                {
                    CommentHandling = JsonCommentHandling.Skip,
                    AllowTrailingCommas = true,
                    MaxDepth = MaxDepth,
                }
            );
        }
        catch (JsonException e)
        {
            // The message ends with a position that counts from 0. After a misspelled literal it quotes the rest of the
            // file, which may hold secrets.
            string reason = e.Message.Contains("invalid JSON literal")
                ? "expected true, false, null or a quoted string"
                : e.Message.Split(" LineNumber:")[0].TrimEnd('.');
            throw new UsageException(
                $"line {e.LineNumber + 1}, column {e.BytePositionInLine + 1} of {what} is not valid JSON: {reason}"
            );
        }
    }

    public JsonElement Root => _document.RootElement;

    public void Dispose() => _document.Dispose();

    /// <summary>An error that names the position of a value.</summary>
    /// <param name="fault">The rest of the sentence, such as <c>is not an object</c>.</param>
    public UsageException ErrorAt(JsonElement value, string fault)
    {
        // The document does not copy the text, so the raw value is a slice of it.
        _ = _text.Span.Overlaps(JsonMarshal.GetRawUtf8Value(value), out int offset);
        ReadOnlySpan<byte> before = _text.Span[..offset];
        return new UsageException(
            $"line {before.Count((byte)'\n') + 1}, column {offset - before.LastIndexOf((byte)'\n')} of {_what} {fault}"
        );
    }
}
