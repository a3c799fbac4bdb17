using System.Text.Json.Serialization;

namespace RaftStore.Kvctl.Mirroring;

internal sealed record MirrorComparisonOutput(long Revision, long Keys, long Different);

internal sealed record MirrorStatusOutput(
    string Prefix, string State, bool Consistent, string? Source, long Revision, long? LagRevisions, double? LagSeconds, long? KeysLeft, string? ForeignWrite);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(MirrorComparisonOutput))]
[JsonSerializable(typeof(MirrorStatusOutput))]
internal sealed partial class MirrorJson : JsonSerializerContext;
