using System.Text.Json.Serialization;
using RaftStore.Contracts;

namespace RaftStore.Kvctl.Doctor;

internal sealed record DoctorOutput(
    string Verdict,
    string? ClusterId,
    FaultTolerance FaultTolerance,
    IEnumerable<FindingOutput> Findings
);

internal sealed record FindingOutput(string Check, string Severity, string? Member, string Message, string Advice);

internal sealed record DebugOutput(string File);

internal sealed record ManifestOutput(DateTime Time, string? KvctlVersion, IEnumerable<string> Missing);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(DoctorOutput))]
[JsonSerializable(typeof(DebugOutput))]
[JsonSerializable(typeof(ManifestOutput))]
internal sealed partial class DoctorJson : JsonSerializerContext;
