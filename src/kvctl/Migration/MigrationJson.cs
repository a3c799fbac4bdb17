using System.Text.Json.Serialization;

namespace RaftStore.Kvctl.Migration;

internal sealed record ImportOutput(long Imported);

internal sealed record EtcdImportOutput(long Keys, long Leases, long Changes, long Different, bool StillWritten);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(ImportOutput))]
[JsonSerializable(typeof(EtcdImportOutput))]
internal sealed partial class MigrationJson : JsonSerializerContext;
