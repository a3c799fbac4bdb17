using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>Reads the default format of <c>kvctl export</c>: one JSON object per line.</summary>
internal static class NdjsonFormat
{
    /// <summary>Replaces bytes that are not UTF-8. JSON allows this character nowhere, so the error names the right line. An exception from the decoder would
    /// come while it fills its buffer, several lines too early.</summary>
    private const char Substitute = '\u001a';

    /// <summary>Reads the keys lazily, one line at a time. Each enumeration starts at the beginning of the stream.</summary>
    /// <param name="what">The file's name in error messages.</param>
    /// <exception cref="UsageException">A line is malformed.</exception>
    public static IEnumerable<ImportChange> Read(Stream input, string what, CancellationToken cancellationToken)
    {
        input.Position = 0;
        var utf8 = Encoding.GetEncoding("utf-8", EncoderFallback.ExceptionFallback, new DecoderReplacementFallback($"{Substitute}"));
        using StreamReader lines = new(input, utf8, leaveOpen: true);
        for (long number = 1; lines.ReadLine() is { } line; number++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (line.Length == 0)
            {
                continue;
            }

            ImportChange? put = Parse(line);
            string? fault = put is not null ? put.Fault
                : line.Contains(Substitute) ? "is not UTF-8 text"
                : "is not a JSON object with \"key\" and \"value\"; for another kind of file, use --format json or --format consul";
            yield return fault is null ? put! : throw new UsageException($"line {number} of {what} {fault}");
        }
    }

    private static ImportChange? Parse(string line)
    {
        try
        {
            using var document = JsonDocument.Parse(line);
            JsonElement item = document.RootElement;
            bool isText = item.TryGetProperty("encoding", out JsonElement encoding) && encoding.GetString() == "utf8";
            JsonElement key = item.GetProperty("key");
            JsonElement value = item.GetProperty("value");
            return isText ? new(Encoding.UTF8.GetBytes(key.GetString()!), Encoding.UTF8.GetBytes(value.GetString()!))
                : new(key.GetBytesFromBase64(), value.GetBytesFromBase64());
        }
        catch (Exception e) when (e is JsonException or KeyNotFoundException or InvalidOperationException or FormatException or ArgumentNullException)
        {
            return null;
        }
    }
}
