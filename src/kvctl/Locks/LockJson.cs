using System.Text.Json.Serialization;

namespace RaftStore.Kvctl.Locks;

internal sealed record LockOutput(string Name, long Token);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(LockOutput))]
internal sealed partial class LockJson : JsonSerializerContext;
