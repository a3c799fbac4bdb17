using System.Buffers;

namespace RaftStore.Kvctl.Terminal;

/// <summary>
/// Collects the lines of a long listing, so that each does not cost a system call. Disposal writes the rest.
/// </summary>
internal sealed class OutputBuffer(CommandIo io) : IDisposable
{
    private const int FlushBytes = 64 << 10;

    private readonly ArrayBufferWriter<byte> _bytes = new();
    private Utf8JsonWriter? _json;

    /// <summary>Adds text as it is.</summary>
    public void Write(ReadOnlySpan<char> text)
    {
        Encoding.UTF8.GetBytes(text, _bytes);
        if (_bytes.WrittenCount >= FlushBytes)
        {
            Flush();
        }
    }

    /// <summary>Adds bytes, escaped by <see cref="TerminalEscaper.Line(ReadOnlySpan{byte})"/>.</summary>
    public void WriteEscaped(ReadOnlySpan<byte> bytes)
    {
        if (TerminalEscaper.IsPlain(bytes))
        {
            _bytes.Write(bytes);
        }
        else
        {
            Write(TerminalEscaper.Line(bytes));
        }
    }

    /// <summary>Adds a line with one JSON object.</summary>
    public void WriteJsonLine<T>(T value, Action<Utf8JsonWriter, T> writeMembers)
    {
        _json ??= new(_bytes, Json.Options);
        _json.Reset();
        _json.WriteStartObject();
        writeMembers(_json, value);
        _json.WriteEndObject();
        _json.Flush();
        Write("\n");
    }

    public void Dispose()
    {
        _json?.Dispose();
        Flush();
    }

    private void Flush()
    {
        // A write that fails must not be repeated at disposal.
        ReadOnlySpan<byte> lines = _bytes.WrittenSpan;
        _bytes.ResetWrittenCount();
        io.Output.Write(lines);
    }
}
