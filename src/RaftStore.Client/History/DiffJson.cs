using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftStore.Client;

/// <summary>The changes of a <see cref="DiffResponse"/>, as the client's own entries.</summary>
internal sealed record DiffPage(DiffPage.Pair[] Changes)
{
    /// <summary>Reads what the next request needs. A node sends it first, so the changes are not parsed.</summary>
    /// <returns>Null on the last page.</returns>
    public static (long From, long To, string Cursor)? FindNext(ApiResponse response)
    {
        response.EnsureSuccess();
        long? from = null;
        long? to = null;
        string? cursor = null;
        try
        {
            Utf8JsonReader json = new(response.Body);
            json.Read();
            while ((from is null || to is null || cursor is null) && json.Read() && json.CurrentDepth > 0)
            {
                string? name = json.GetString();
                json.Read();
                switch (name)
                {
                    case "from":
                        from = json.GetInt64();
                        break;
                    case "to":
                        to = json.GetInt64();
                        break;
                    case "cursor":
                        cursor = json.GetString();
                        break;
                    default:
                        json.Skip();
                        break;
                }
            }

            return cursor is null ? null : (from!.Value, to!.Value, cursor);
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or FormatException)
        {
            throw response.Malformed("its body cannot be read: " + e.Message, e);
        }
    }

    internal sealed class Pair
    {
        public StoreEntry? Before { get; set; }

        public StoreEntry? After { get; set; }
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    GenerationMode = JsonSourceGenerationMode.Metadata,
    RespectRequiredConstructorParameters = true,
    Converters = [typeof(StoreEntryConverter)]
)]
[JsonSerializable(typeof(DiffPage))]
internal sealed partial class DiffJson : JsonSerializerContext;
