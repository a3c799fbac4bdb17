using System.Text.Json.Serialization;
using RaftStore.Kvctl.Sessions;

namespace RaftStore.Kvctl.Contexts;

internal sealed record ContextListOutput(string? Current, Dictionary<string, SavedContext> Contexts);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(ContextListOutput))]
internal sealed partial class ContextJson : JsonSerializerContext;
