using System.Text.Unicode;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>The default format of <c>kvctl export</c>: one JSON object per line.</summary>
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
    /// A longer value is written as base64, because its escapes could make a line too long to import.
    /// </summary>
    private const int MaxTextBytes = 3 << 20;

    /// <summary>
    /// Replaces bytes that are not UTF-8. JSON allows this character nowhere, so the error names the right line. An
    /// exception from the decoder would come while it fills its buffer, several lines too early.
    /// </summary>
    private const char Substitute = '\u001a';

    /// <summary>
    /// Reads the keys lazily, one line at a time. Each enumeration starts at the beginning of a file.
    /// </summary>
    /// <param name="what">The file's name in error messages.</param>
    /// <exception cref="UsageException">A line is malformed.</exception>
    public static IEnumerable<ImportChange> Read(Stream input, string what, CancellationToken cancellationToken)
    {
        if (input.CanSeek)
        {
            input.Position = 0;
        }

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
                throw new UsageException($"line {guard.LineNumber} of {what} {fault}");
            }

            yield return put!;
        }
    }

    /// <summary>Writes the members of a key's line.</summary>
    public static void Write(Utf8JsonWriter json, StoreEntry item)
    {
        if (item.Value.Length <= MaxTextBytes && Utf8.IsValid(item.Key.Span) && Utf8.IsValid(item.Value.Span))
        {
            json.WriteString("key"u8, item.Key.Span);
            json.WriteString("value"u8, item.Value.Span);
            json.WriteString("encoding"u8, "utf8"u8);
        }
        else
        {
            json.WriteBase64String("key"u8, item.Key.Span);
            json.WriteBase64String("value"u8, item.Value.Span);
            json.WriteString("encoding"u8, "base64"u8);
        }
    }

    /// <returns>The put, or else what is wrong with the line.</returns>
    private static (ImportChange? Put, string? Fault) Parse(string line)
    {
        try
        {
            Line item = JsonSerializer.Deserialize(line, MigrationJson.Default.Line) ?? throw new JsonException();
            return item switch
            {
                { Items: not null } => (null, ListDump),
                { Header: not null } => (null, EtcdDump),
                { Key: null } or { Value: null } => throw new JsonException(),

                // The items of the HTTP API and of kvctl get -o json name their lease.
                { Lease: { } lease } when lease.ToString() is not ("" or "0") => (
                    null,
                    "has a \"lease\", but would become permanent; remove the line or that field"
                ),
                { Encoding: "utf8" } => (new ImportChange(item.Key, Encoding.UTF8.GetBytes(item.Value)), null),

                // The HTTP API's items have no encoding, and are base64. But a handwritten key such as "name" is valid
                // base64 too, and decodes to garbage. So assume base64 only for an item of the API, which has a
                // modRevision, or for a key that decodes to text.
                { Encoding: null, ModRevision: null } when !Utf8.IsValid(Convert.FromBase64String(item.Key)) => (
                    null,
                    "needs an \"encoding\": \"utf8\" for plain text, or \"base64\""
                ),
                { Encoding: "base64" or null } => (
                    new ImportChange(Convert.FromBase64String(item.Key), Convert.FromBase64String(item.Value)),
                    null
                ),
                _ => (null, "has an unknown \"encoding\"; use \"utf8\" or \"base64\""),
            };
        }
        catch (FormatException)
        {
            return (null, "has a key or a value that is not base64; for plain text, add \"encoding\":\"utf8\"");
        }
        catch (JsonException)
        {
            return (
                null,
                "is not a JSON object with \"key\" and \"value\", as kvctl export writes it; for another kind of file, use --format json, yaml, env or consul"
            );
        }
    }

    /// <summary>The fields of a line, and those by which a dump is recognized.</summary>
    internal sealed class Line
    {
        public string? Key { get; set; }

        public string? Value { get; set; }

        public string? Encoding { get; set; }

        public object? Lease { get; set; }

        public object? ModRevision { get; set; }

        public object? Header { get; set; }

        public object? Items { get; set; }
    }

    /// <summary>Stops a <see cref="StreamReader"/>, which would read a line of any length into memory.</summary>
    private sealed class LineGuard(Stream input, string what) : SequentialStream(FileAccess.Read)
    {
        private long _bytes;

        public long LineNumber { get; private set; } = 1;

        public void BeginNextLine()
        {
            LineNumber++;
            _bytes = 0;
        }

        public override int Read(Span<byte> buffer)
        {
            int count = input.Read(buffer);
            _bytes += count;
            return _bytes <= MaxLineBytes
                ? count
                : throw new UsageException(
                    $"line {LineNumber} of {what} is longer than {MaxLineBytes >> 20} MiB; a value may have 16 MiB, in base64"
                );
        }
    }
}
