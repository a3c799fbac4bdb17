using System.Text.Json.Serialization;

namespace RaftStore.Kvctl.Contexts;

internal sealed record ContextListOutput(string? Current, Dictionary<string, ContextOutput> Contexts);

internal sealed record ContextOutput(string Endpoints, string? ClusterId, string? Cacert);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(ContextListOutput))]
internal sealed partial class ContextJson : JsonSerializerContext;
