using System.Text.Json.Serialization;

namespace RaftStore.Kvctl.Bench;

internal sealed record BenchOutput(
    string Kvctl,
    string Target,
    string? ServerVersion,
    string Workload,
    IEnumerable<string> Endpoints,
    double DurationSeconds,
    double WarmupSeconds,
    int ValueBytes,
    long Keys,
    int? ReadPercent,
    int Seed,
    int GeneratorThreads,
    MachineOutput Machine,
    IEnumerable<RunOutput> Runs
);

internal sealed record MachineOutput(
    string Os,
    string Architecture,
    int Cores,
    string? Cpu,
    long MemoryBytes,
    string Runtime
);

internal sealed record RunOutput(
    int Clients,
    long Operations,
    double OperationsPerSecond,
    IDictionary<string, double> LatencyMs,
    IDictionary<string, double>? ReadLatencyMs,
    IDictionary<string, double>? WriteLatencyMs,
    IDictionary<string, long> Errors,
    double? GeneratorMicrosPerOperation,
    double? ServerMicrosPerOperation,
    IEnumerable<ProcessOutput> Processes
);

internal sealed record ProcessOutput(int Pid, double? CpuSeconds, double? MicrosPerOperation);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(BenchOutput))]
internal sealed partial class BenchJson : JsonSerializerContext;
