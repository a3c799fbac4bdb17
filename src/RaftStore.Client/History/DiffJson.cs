using System.Text.Json.Serialization;

namespace RaftStore.Client;

/// <summary>A <see cref="DiffResponse"/>, with the client's own entries.</summary>
internal sealed record DiffPage(long From, long To, DiffPage.Pair[] Changes, string? Cursor = null)
{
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
