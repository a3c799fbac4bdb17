using System.Buffers;
using System.Buffers.Text;
using System.Text.Json;

namespace RaftStore.Services.Issuers;

/// <summary>Reads the JSON of tokens and issuers. No method throws, whatever the input.</summary>
internal static class UntrustedJson
{
    private static readonly SearchValues<char> Base64UrlDigits = SearchValues.Create(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
    );

    /// <summary>
    /// Parses an object. Two readers could disagree on a name that appears twice, so that is refused (RFC 7519 §4).
    /// </summary>
    /// <returns>Null if the bytes are not such an object, or hold invalid text.</returns>
    public static JsonElement? ParseObject(ReadOnlySpan<byte> json)
    {
        try
        {
            // Decode all text now, so that no later access can throw.
            Utf8JsonReader reader = new(json);
            while (reader.Read())
            {
                if (reader.TokenType is JsonTokenType.String or JsonTokenType.PropertyName)
                {
                    reader.GetString();
                }
            }

            JsonElement parsed = JsonElement.Parse(json, new JsonDocumentOptions { AllowDuplicateProperties = false });
            return parsed.ValueKind == JsonValueKind.Object ? parsed : null;
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>A member of an object; undefined if there is none, or if the element is not an object.</summary>
    public static JsonElement Member(this JsonElement json, string name) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out JsonElement member) ? member : default;

    /// <summary>A member's text; null unless it is a string.</summary>
    public static string? Text(this JsonElement json, string name) =>
        json.Member(name) is { ValueKind: JsonValueKind.String } text ? text.GetString() : null;

    /// <summary>The items of a list, or the element itself. Claims such as <c>aud</c> come in both forms.</summary>
    public static IEnumerable<JsonElement> OneOrMany(this JsonElement json) =>
        json.ValueKind == JsonValueKind.Array ? json.EnumerateArray() : new[] { json };

    /// <summary>Decodes base64url without padding or spaces; null if the text is anything else.</summary>
    public static byte[]? DecodeBase64Url(ReadOnlySpan<char> text) =>
        !text.ContainsAnyExcept(Base64UrlDigits) && Base64Url.IsValid(text) ? Base64Url.DecodeFromChars(text) : null;

    /// <summary>Shortens text from a stranger for a message, and replaces what could forge a line of the log.</summary>
    public static string Quote(string? text, int maxLength = 120)
    {
        if (text is null)
        {
            return "(none)";
        }

        string shown = string.Concat(text.Take(maxLength).Select(letter => letter is >= ' ' and <= '~' ? letter : '?'));
        return text.Length > maxLength ? $"'{shown}...'" : $"'{shown}'";
    }
}
