using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftStore.Client;

/// <summary>Reads an item of the HTTP API, in base64, straight into a <see cref="StoreEntry"/>.</summary>
internal sealed class StoreEntryConverter : JsonConverter<StoreEntry>
{
    /// <summary>Reads the object at the reader's token. The reader must have one span.</summary>
    /// <exception cref="JsonException">The object is no item.</exception>
    public static StoreEntry Read(ref Utf8JsonReader json)
    {
        byte[]? key = null;
        byte[] value = [];
        long created = 0;
        long modified = 0;
        long version = 0;
        long lease = 0;
        try
        {
            while (json.Read() && json.TokenType == JsonTokenType.PropertyName)
            {
                ReadOnlySpan<byte> name = json.ValueSpan;
                json.Read();
                if (name.SequenceEqual("key"u8))
                {
                    key = json.GetBytesFromBase64();
                }
                else if (name.SequenceEqual("value"u8))
                {
                    value = json.GetBytesFromBase64();
                }
                else if (name.SequenceEqual("createRevision"u8))
                {
                    created = json.GetInt64();
                }
                else if (name.SequenceEqual("modRevision"u8))
                {
                    modified = json.GetInt64();
                }
                else if (name.SequenceEqual("version"u8))
                {
                    version = json.GetInt64();
                }
                else if (name.SequenceEqual("lease"u8))
                {
                    lease = long.Parse(json.ValueSpan, CultureInfo.InvariantCulture);
                }

                json.Skip();
            }
        }
        catch (Exception e) when (e is FormatException or OverflowException or InvalidOperationException)
        {
            throw new JsonException(e.Message, e);
        }

        return new StoreEntry(key ?? throw new JsonException("an item has no key"), value)
        {
            CreateRevision = created,
            ModRevision = modified,
            Version = version,
            Lease = lease,
        };
    }

    public override StoreEntry Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        Read(ref reader);

    public override void Write(Utf8JsonWriter writer, StoreEntry value, JsonSerializerOptions options) =>
        throw new NotSupportedException("Only a node writes items.");
}
