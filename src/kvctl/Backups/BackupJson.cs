using System.Text.Json.Serialization;
using RaftStore.Backup;

namespace RaftStore.Kvctl.Backups;

internal sealed record CatalogOutput(
    string ClusterId,
    IEnumerable<string>? Members,
    IEnumerable<BackupOutput> Backups,
    IReadOnlyList<RestorableRange> Restorable,
    IEnumerable<string>? Missing,
    IEnumerable<string>? Unreadable
);

internal sealed record BackupOutput(string Name, DateTime Time, long Revision, long Bytes, bool Verified);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(CatalogOutput))]
internal sealed partial class BackupJson : JsonSerializerContext;
