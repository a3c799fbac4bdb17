using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Kvctl.Terminal;

/// <summary>Writes JSON without reflection.</summary>
internal static class Json
{
    public static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Writes one JSON object on one line, for shapes whose names are not fixed.</summary>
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

    /// <summary>
    /// A dynamic object inside a record. Unlike a dictionary, it allows mixed types and repeated names.
    /// </summary>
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
}
