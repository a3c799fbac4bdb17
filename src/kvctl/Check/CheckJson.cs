using System.Text.Json.Serialization;

namespace RaftStore.Kvctl.Check;

internal sealed record CheckOutput(
    string Verdict,
    int Operations,
    int Answered,
    int NotApplied,
    int Unknown,
    long Keys,
    long DrivenMs,
    long LongestWithoutWriteMs,
    long CheckMs,
    int Faults,
    IEnumerable<LeaderOutput> Leaders,
    int Seed,
    JsonElement StateHash,
    Dictionary<string, int> Coordination,
    IEnumerable<ViolationOutput> Violations,
    IEnumerable<string> Troubles,
    string Report
);

internal sealed record LeaderOutput(string Name, long Term, long FromMs);

internal sealed record ViolationOutput(
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Key,
    string Title,
    string Text
);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(CheckOutput))]
internal sealed partial class CheckJson : JsonSerializerContext;
