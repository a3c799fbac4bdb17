using System.Text.Json.Serialization;
using RaftStore.Contracts;

namespace RaftStore.Kvctl.Snapshots;

internal sealed record SnapshotOutput(
    string File,
    string ClusterId,
    long Index,
    long Term,
    long Revision,
    long CompactedRevision,
    long Keys,
    long Versions,
    long Bytes,
    long FileBytes,
    string StateHash,
    IEnumerable<MemberInfo> Members
);

internal sealed record StreamedSnapshotOutput(string File, long Revision, long FileBytes);

internal sealed record EtcdSnapshotOutput(
    string File,
    string Source,
    long Revision,
    long Keys,
    long Bytes,
    int Leases,
    int Users,
    int Roles,
    bool AuthEnabled,
    IEnumerable<string> Warnings
);

internal sealed record RestoreOutput(
    string ClusterId,
    string Name,
    string Data,
    long Revision,
    string? FromClusterId,
    long FromRevision,
    long Keys
);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(SnapshotOutput))]
[JsonSerializable(typeof(StreamedSnapshotOutput))]
[JsonSerializable(typeof(EtcdSnapshotOutput))]
[JsonSerializable(typeof(RestoreOutput))]
internal sealed partial class SnapshotJson : JsonSerializerContext;
