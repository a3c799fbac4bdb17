using System.Text.Json.Serialization;

namespace RaftStore.Kvctl.Sessions;

internal sealed record ErrorOutput(
    string Error,
    string Outcome,
    int? Status,
    string? Type,
    string? Detail,
    string? Leader
);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(ErrorOutput))]
internal sealed partial class SessionJson : JsonSerializerContext;
