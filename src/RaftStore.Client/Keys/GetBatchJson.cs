using System.Buffers;
using System.Buffers.Text;
using System.Text.Json;

namespace RaftStore.Client;

/// <summary>
/// The JSON of a transaction that only gets keys. It is written and read without the serializer, which would create
/// five objects for each key.
/// </summary>
internal static class GetBatchJson
{
    /// <summary>The depth of <c>items</c> in <c>{"responses":[{"get":{"items":[…]}}]}</c>.</summary>
    private const int ItemsDepth = 4;

    /// <summary>Writes the request without white space, which is the form that a node serves fastest.</summary>
    public static ReadOnlyMemory<byte> Write(ByteSequence[] keys)
    {
        ArrayBufferWriter<byte> json = new(64 * keys.Length);
        json.Write("{\"success\":["u8);
        for (int i = 0; i < keys.Length; i++)
        {
            json.Write(i == 0 ? "{\"get\":{\"key\":\""u8 : ",{\"get\":{\"key\":\""u8);
            Base64.EncodeToUtf8(
                keys[i].Span,
                json.GetSpan(Base64.GetMaxEncodedToUtf8Length(keys[i].Length)),
                out _,
                out int written
            );
            json.Advance(written);
            json.Write("\"}}"u8);
        }

        json.Write("]}"u8);
        return json.WrittenMemory;
    }

    /// <returns>One entry for each key; null for a key that does not exist.</returns>
    /// <exception cref="JsonException">The response is malformed.</exception>
    public static List<StoreEntry?> Read(ReadOnlySpan<byte> response, ByteSequence[] keys)
    {
        List<StoreEntry?> entries = new(keys.Length);
        Utf8JsonReader json = new(response);
        while (json.Read())
        {
            if (
                // The two reads move past the start of the array, to its first item or to its end.
                json is { TokenType: JsonTokenType.PropertyName, CurrentDepth: ItemsDepth }
                && json.ValueTextEquals("items"u8)
                && json.Read()
                && json.Read()
            )
            {
                entries.Add(json.TokenType == JsonTokenType.StartObject ? StoreEntryConverter.Read(ref json) : null);
            }
        }

        return entries.Count == keys.Length
            ? entries
            : throw new JsonException($"The response has {entries.Count} results for {keys.Length} keys.");
    }
}
