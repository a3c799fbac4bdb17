using System.Text.Json.Serialization;

namespace RaftStore.Kvctl.Leases;

internal sealed record LeaseOutput(string Id, long TtlMs, long? RemainingMs, IEnumerable<ReadOnlyMemory<byte>>? Keys);

internal sealed record RevokeOutput(long Deleted);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(LeaseOutput))]
[JsonSerializable(typeof(RevokeOutput))]
internal sealed partial class LeaseJson : JsonSerializerContext;
