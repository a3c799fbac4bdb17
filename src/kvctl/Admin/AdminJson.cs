using System.Text.Json.Serialization;
using RaftStore.Contracts;

namespace RaftStore.Kvctl.Admin;

// These records are the output of kvctl member and kvctl status with -o json.
internal sealed record MemberChangeOutput(string Id, string? Warning);

internal sealed record MemberListOutput(
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Leader,
    IReadOnlyList<ZoneStatus>? Zones,
    string? ZoneSummary,
    IEnumerable<MemberOutput> Members
);

internal sealed record MemberOutput(
    string Id,
    string Name,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Role,
    string? Zone,
    int? LeaderPriority,
    bool? ReadReplica,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Peer,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Client,
    bool? Healthy,
    bool HasLogSpace,
    bool HasMemory,
    bool? CaughtUp,
    long? SnapshotHeldBytes,
    long? SnapshotBytes,
    string? WaitsFor
);

internal sealed record StatusOutput(
    string? ClusterId,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Leader,
    long Term,
    long CommitIndex,
    FaultTolerance FaultTolerance,
    IReadOnlyList<ZoneStatus>? Zones,
    string? ZoneSummary,
    IEnumerable<MemberStatusOutput> Members,
    JsonElement? OtherClusters
);

internal sealed record MemberStatusOutput(
    string? Id,
    string? Name,
    string? Address,
    bool Reachable,
    string Health,
    string? Role,
    string? Zone,
    int? LeaderPriority,
    bool? ReadReplica,
    long? Term,
    string? Leader,
    long? CommitIndex,
    long? AppliedIndex,
    long? MatchIndex,
    long? Lag,
    long? Revision,
    long? Keys,
    long? Bytes,
    string? Alarm,
    IReadOnlyList<HealthProblem>? Problems,
    MemoryUse? Memory,
    string? Version,
    int? RulesVersion,
    int? MaxRulesVersion,
    NodeStateHash? StateHash,
    DataKeyStatus? DataKeys,
    IReadOnlyList<LogEntryInfo>? Log
);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(MemberChangeOutput))]
[JsonSerializable(typeof(MemberListOutput))]
[JsonSerializable(typeof(StatusOutput))]
internal sealed partial class AdminJson : JsonSerializerContext;
