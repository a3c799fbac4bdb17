using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// Reads the output of <c>consul kv export</c>: an array of objects with <c>key</c>, <c>flags</c> and a base64
/// <c>value</c>.
/// </summary>
internal static class ConsulFormat
{
    /// <summary>Reads the keys. A folder is a key that ends with a slash, and is imported like any other.</summary>
    /// <param name="warn">Called once if keys have flags.</param>
    /// <exception cref="UsageException">The file has another shape.</exception>
    public static List<ImportChange> Read(SourceText text, Action<string> warn)
    {
        List<(ImportChange Put, ulong Flags)> entries = [];
        text.ReadJson(
            (ref reader) =>
            {
                if (reader.TokenType != JsonTokenType.StartArray)
                {
                    throw new InvalidDataException(
                        "is not an array, as consul kv export writes it; for a nested document, use --format json"
                    );
                }

                while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
                {
                    // A copy reads the item, so that an error names its start.
                    entries.Add(Parse(reader));
                    reader.Skip();
                }
            }
        );
        if (entries.FindAll(entry => entry.Flags != 0) is [var first, ..] flagged)
        {
            warn(
                $"warning: the flags of {TextFormat.Count(flagged.Count, "key")} are lost, because RaftStore has no flags. "
                    + $"The first is '{TerminalEscaper.Line(first.Put.Key.Span)}', with flags {first.Flags}"
            );
        }

        return entries.ConvertAll(entry => entry.Put);
    }

    private static (ImportChange Put, ulong Flags) Parse(Utf8JsonReader reader)
    {
        try
        {
            var item = JsonElement.ParseValue(ref reader);
            if (item.TryGetProperty("modRevision", out _) || item.TryGetProperty("mod_revision", out _))
            {
                throw new InvalidDataException(
                    "is an item of kvctl list or of etcd, not of Consul; import the whole listing to see how to convert it"
                );
            }

            JsonElement value = item.GetProperty("value");
            ImportChange put = new(
                item.GetProperty("key").GetString() ?? "",
                value.ValueKind == JsonValueKind.Null ? [] : value.GetBytesFromBase64()
            );
            ulong flags = item.TryGetProperty("flags", out JsonElement number) ? number.GetUInt64() : 0;
            return put.Fault is { } fault ? throw new InvalidDataException(fault) : (put, flags);
        }
        catch (Exception e) when (e is KeyNotFoundException or InvalidOperationException or FormatException)
        {
            throw new InvalidDataException("is not an object with \"key\", numeric \"flags\" and a base64 \"value\"");
        }
    }
}
