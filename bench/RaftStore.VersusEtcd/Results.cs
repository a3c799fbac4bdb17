using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftStore.VersusEtcd;

/// <summary>What to measure. <c>scripts/bench.sh</c> holds the defaults and checks the values.</summary>
internal sealed record Settings(int Keys, int[] Clients, int[] Rates, int[] Watchers, int Rounds, double Seconds)
{
    public int[] Agents { get; init; } = [];

    public int Watches { get; init; }

    public int Objects { get; init; }

    public double QuietSeconds { get; init; }
}

/// <summary>
/// A part of the benchmark. Each runs alone, and writes its own files. All but <see cref="Busy"/> use mutual TLS.
/// </summary>
internal enum Part
{
    Busy,
    Fleet,
    Replicas,
    Watches,
    Bulk,
    Cloud,
    Failover,
}

/// <summary>A store's version and the flags of its first node, without paths of this machine.</summary>
internal sealed record StoreInfo(string Name, string Version, string Flags);

internal enum Scenario
{
    Empty,
    Rate,
    Watchers,
    Keys,
    Filled,
    Agents,
    Watches,
    Large,
    Objects,
    Failover,
}

internal enum Metric
{
    OpsPerSecond,
    P50Ms,
    P99Ms,
    P999Ms,
    ServerCpuMicrosPerOp,
    ClientCpuMicrosPerOp,
    Errors,
    DeliveryMs,
    LoadSeconds,
    MemoryMiB,
    PeakMemoryMiB,
    DiskMiB,
    RestartSeconds,
    PageMs,
    CpuMsPerSecond,
    LeaderCpuMsPerSecond,
    ClientCpuMsPerSecond,
    DiskKiBPerSecond,
    TotalMemoryMiB,
    LeaderMemoryMiB,
    AgentKiB,
    OpenFiles,
    ConnectCpuMs,
    BroadcastMs,
    RenewalsPerSecond,
    RenewalP50Ms,
    RenewalP99Ms,
    WatchKiB,
    OpenCpuMicros,
    MsPerOp,
    ColdStartSeconds,
    JoinSeconds,
    BackupSeconds,
    BackupMiB,
}

/// <summary>One round against one store.</summary>
/// <param name="Size">
/// What the scenario varies: clients, puts a second, watchers, keys, agents, bytes or faults.
/// </param>
/// <param name="Failure">Why there are no values; null if the round succeeded.</param>
internal sealed record Sample(
    Scenario Scenario,
    string Store,
    string Workload,
    int Size,
    Dictionary<Metric, double> Values,
    string? Failure = null
);

/// <summary>Everything that the report is made from. The first store is RaftStore.</summary>
/// <param name="IsComplete">False if a failure ended the run early.</param>
internal sealed record Results(
    DateOnly Date,
    string Machine,
    Settings Settings,
    StoreInfo[] Stores,
    List<Sample> Samples,
    bool IsComplete
)
{
    public static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web)
    {
        WriteIndented = true,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        Converters = { new JsonStringEnumConverter(JsonNamingPolicy.CamelCase) },
    };

    public Part Part { get; init; }

    /// <summary>What the delays of <see cref="Part.Cloud"/> really added, as a sentence.</summary>
    public string? Delays { get; init; }

    public IEnumerable<Sample> Rounds(Scenario scenario, string store, string workload, int size) =>
        Samples.Where(sample =>
            (sample.Scenario, sample.Store, sample.Workload, sample.Size) == (scenario, store, workload, size)
        );

    /// <summary>The median of the rounds; null if none has this metric.</summary>
    public double? Median(Scenario scenario, string store, string workload, int size, Metric metric)
    {
        double[] values =
        [
            .. Rounds(scenario, store, workload, size)
                .Where(sample => sample.Values.ContainsKey(metric))
                .Select(sample => sample.Values[metric])
                .Order(),
        ];
        return values.Length == 0 ? null : (values[(values.Length - 1) / 2] + values[values.Length / 2]) / 2;
    }

    /// <summary>What was measured in a scenario, in the order of the run.</summary>
    public IEnumerable<(string Workload, int Size)> Rows(Scenario scenario) =>
        Samples
            .Where(sample => sample.Scenario == scenario)
            .Select(sample => (sample.Workload, sample.Size))
            .Distinct();
}
