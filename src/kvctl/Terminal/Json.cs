using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json.Serialization.Metadata;
using System.Text.Unicode;
using RaftStore.Client;

namespace RaftStore.Kvctl.Terminal;

/// <summary>Writes JSON without reflection.</summary>
internal static class Json
{
    private static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Writes one JSON object on one line, for keys, values and dynamic shapes.</summary>
    public static string Write(Action<Utf8JsonWriter> members)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(buffer, Options))
        {
            json.WriteStartObject();
            members(json);
            json.WriteEndObject();
        }

        return Encoding.UTF8.GetString(buffer.WrittenSpan);
    }

    /// <summary>A dynamic object inside a record. Unlike a dictionary, it allows mixed types and repeated names.</summary>
    public static JsonElement Element(Action<Utf8JsonWriter> members) => JsonElement.Parse(Write(members));

    /// <summary>Serializes a record on one line, followed by a line break.</summary>
    public static string Line<T>(T value, JsonTypeInfo<T> type) => Serialize(value, type) + "\n";

    /// <summary>Serializes a record on one line.</summary>
    public static string Serialize<T>(T value, JsonTypeInfo<T> type)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(buffer, Options);
        JsonSerializer.Serialize(json, value, type);
        return Encoding.UTF8.GetString(buffer.WrittenSpan);
    }

    /// <summary>A streaming writer, for output that may not fit in memory.</summary>
    public static Utf8JsonWriter To(Stream stream) => new(stream, Options);

    /// <summary>The fields of an item, as in the API: plain strings if key and value are UTF-8, else base64.</summary>
    public static void WriteItem(Utf8JsonWriter json, StoreEntry item, bool withValue = true)
    {
        WritePair(json, item.Key.Span, item.Value.Span, withValue);
        json.WriteNumber("createRevision", item.CreateRevision);
        json.WriteNumber("modRevision", item.ModRevision);
        json.WriteNumber("version", item.Version);
        WriteOptional(json, "lease", item.Lease == 0 ? null : item.Lease.ToString(CultureInfo.InvariantCulture));
    }

    /// <summary>A key and its value, and how both are encoded.</summary>
    public static void WritePair(Utf8JsonWriter json, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, bool withValue = true)
    {
        bool isText = Utf8.IsValid(key) && (!withValue || Utf8.IsValid(value));
        WriteBytes(json, "key", key, isText);
        if (withValue)
        {
            WriteBytes(json, "value", value, isText);
        }

        json.WriteString("encoding", isText ? "utf8" : "base64");
    }

    public static void WriteOptional(Utf8JsonWriter json, string name, string? value)
    {
        if (value is not null)
        {
            json.WriteString(name, value);
        }
    }

    public static void WriteOptional(Utf8JsonWriter json, string name, long? value)
    {
        if (value is { } number)
        {
            json.WriteNumber(name, number);
        }
    }

    private static void WriteBytes(Utf8JsonWriter json, string name, ReadOnlySpan<byte> bytes, bool isText)
    {
        if (isText)
        {
            json.WriteString(name, bytes);
        }
        else
        {
            json.WriteBase64String(name, bytes);
        }
    }
}
