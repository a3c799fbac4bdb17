using System.Text.Unicode;
using RaftStore.Contracts;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>Reads the default format of <c>kvctl export</c>: one JSON object per line.</summary>
internal static class NdjsonFormat
{
    /// <summary>The end of the error for the output of <c>etcdctl get -w json</c>.</summary>
    public const string EtcdDump =
        "is a dump of etcd. Unless it was made with --keys-only, this converts its permanent keys: "
        + "jq -c '.kvs[] | select(.lease == null) | {key, value: (.value // \"\"), encoding: \"base64\"}' FILE > keys.ndjson";

    /// <summary>The end of the error for the output of <c>kvctl list -o json</c>.</summary>
    public const string ListDump =
        "is the output of kvctl list. Use kvctl export instead, or convert it: jq -c '.items[] | select(.lease == null)' FILE > keys.ndjson";

    /// <summary>The largest value fits into such a line as base64.</summary>
    private const int MaxLineBytes = 24 << 20;

    /// <summary>
    /// Replaces bytes that are not UTF-8. JSON allows this character nowhere, so the error names the right line. An
    /// exception from the decoder would come while it fills its buffer, several lines too early.
    /// </summary>
    private const char Substitute = '\u001a';

    /// <summary>
    /// Reads the keys lazily, one line at a time. Each enumeration starts at the beginning of the stream.
    /// </summary>
    /// <param name="what">The file's name in error messages.</param>
    /// <exception cref="UsageException">A line is malformed.</exception>
    public static IEnumerable<ImportChange> Read(Stream input, string what, CancellationToken cancellationToken)
    {
        input.Position = 0;
        var utf8 = Encoding.GetEncoding(
            "utf-8",
            EncoderFallback.ExceptionFallback,
            new DecoderReplacementFallback($"{Substitute}")
        );
        LineGuard guard = new(input, what);
        using StreamReader lines = new(guard, utf8, bufferSize: 16 << 10);
        for (; lines.ReadLine() is { } line; guard.BeginNextLine())
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (string.IsNullOrWhiteSpace(line))
            {
                continue;
            }

            (ImportChange? put, string? fault) = Parse(line);
            if (line.Contains(Substitute))
            {
                fault = "is not UTF-8 text";
            }

            // A well-formed line may still have a key or a value of a size that no cluster accepts.
            fault ??= put!.Fault;
            if (fault is not null)
            {
                throw new UsageException($"line {guard.Line} of {what} {fault}");
            }

            yield return put!;
        }
    }

    /// <returns>The put, or else what is wrong with the line.</returns>
    private static (ImportChange? Put, string? Fault) Parse(string line)
    {
        try
        {
            using var document = JsonDocument.Parse(line);
            JsonElement item = document.RootElement;
            if (item.TryGetProperty("header", out _) || item.TryGetProperty("items", out _))
            {
                return (null, item.TryGetProperty("items", out _) ? ListDump : EtcdDump);
            }

            JsonElement key = item.GetProperty("key");
            JsonElement value = item.GetProperty("value");

            // The items of the HTTP API and of kvctl get -o json name their lease.
            if (item.TryGetProperty("lease", out JsonElement lease) && lease.ToString() is not ("" or "0"))
            {
                return (null, "has a \"lease\", but would become permanent; remove the line or that field");
            }

            return (item.TryGetProperty("encoding", out JsonElement encoding) ? encoding.GetString() : null) switch
            {
                "utf8" => (
                    new ImportChange(
                        Encoding.UTF8.GetBytes(key.GetString()!),
                        Encoding.UTF8.GetBytes(value.GetString()!)
                    ),
                    null
                ),

                // The HTTP API's items have no encoding, and are base64. But a handwritten key such as "name" is valid
                // base64 too, and decodes to garbage. So assume base64 only for an item of the API, which has a
                // modRevision, or for a key that decodes to text.
                null when !item.TryGetProperty("modRevision", out _) && !Utf8.IsValid(key.GetBytesFromBase64()) => (
                    null,
                    "needs an \"encoding\": \"utf8\" for plain text, or \"base64\""
                ),
                "base64" or null => (new ImportChange(key.GetBytesFromBase64(), value.GetBytesFromBase64()), null),
                _ => (null, "has an unknown \"encoding\"; use \"utf8\" or \"base64\""),
            };
        }
        catch (FormatException)
        {
            return (null, "has a key or a value that is not base64; for plain text, add \"encoding\":\"utf8\"");
        }
        catch (Exception e)
            when (e is JsonException or KeyNotFoundException or InvalidOperationException or ArgumentNullException)
        {
            return (
                null,
                "is not a JSON object with \"key\" and \"value\", as kvctl export writes it; for another kind of file, use --format json, yaml, env or consul"
            );
        }
    }

    /// <summary>Stops a <see cref="StreamReader"/>, which would read a line of any length into memory.</summary>
    private sealed class LineGuard(Stream input, string what) : SequentialStream(FileAccess.Read)
    {
        private long _bytes;

        public long Line { get; private set; } = 1;

        public void BeginNextLine()
        {
            Line++;
            _bytes = 0;
        }

        public override int Read(Span<byte> buffer)
        {
            int count = input.Read(buffer);
            _bytes += count;
            return _bytes <= MaxLineBytes
                ? count
                : throw new UsageException(
                    $"line {Line} of {what} is longer than {MaxLineBytes >> 20} MiB; a value may have 16 MiB, in base64"
                );
        }
    }
}
