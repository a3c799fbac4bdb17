using System.Text.Json;

namespace RaftStore.VersusEtcd;

/// <summary>Writes the raw samples, a Markdown page with tables, and the plots.</summary>
internal static class Report
{
    public const string PageName = "README.md";

    /// <summary>The name of a part in <c>scripts/bench.sh</c> and in its files.</summary>
    public static string NameOf(Part part) => JsonNamingPolicy.CamelCase.ConvertName($"{part}");

    public static string PageOf(Part part) => part == Part.Busy ? PageName : $"{NameOf(part)}.md";

    public static string JsonOf(Part part) => part == Part.Busy ? "results.json" : $"{NameOf(part)}.json";

    /// <summary>Replaces the files of one part, and leaves those of the others.</summary>
    public static void Write(Results results, string directory)
    {
        File.WriteAllText(
            Path.Combine(directory, JsonOf(results.Part)),
            JsonSerializer.Serialize(results, Results.Json) + "\n"
        );
        string page =
            results.Part == Part.Busy ? BusyPage(results, directory) : ProductionReport.Page(results, directory);
        File.WriteAllText(Path.Combine(directory, PageOf(results.Part)), page);
    }

    /// <summary>Writes a plot, and returns the Markdown that shows it. A plot without points is deleted.</summary>
    public static string Plot(
        Results results,
        string directory,
        string name,
        Scenario scenario,
        string axis,
        string unit,
        params Metric[] metrics
    )
    {
        string path = Path.Combine(directory, $"{name}.svg");
        File.Delete(path);
        if (Plots.Draw(results, scenario, axis, unit, metrics) is not { } svg)
        {
            return "";
        }

        File.WriteAllText(path, svg);
        return $"![{unit} against {axis}]({name}.svg)";
    }

    public static Metric[] MetricsOf(Scenario scenario) =>
        scenario switch
        {
            Scenario.Empty or Scenario.Filled => [Metric.OpsPerSecond, Metric.P99Ms, Metric.ServerCpuMicrosPerOp],
            Scenario.Rate => [Metric.OpsPerSecond, Metric.P50Ms, Metric.P99Ms, Metric.P999Ms],
            Scenario.Watchers => [Metric.DeliveryMs, Metric.ServerCpuMicrosPerOp],
            Scenario.Keys =>
            [
                Metric.LoadSeconds,
                Metric.RestartSeconds,
                Metric.PageMs,
                Metric.MemoryMiB,
                Metric.PeakMemoryMiB,
                Metric.DiskMiB,
            ],
            Scenario.Agents =>
            [
                Metric.CpuMsPerSecond,
                Metric.LeaderCpuMsPerSecond,
                Metric.DiskKiBPerSecond,
                Metric.AgentKiB,
                Metric.ConnectCpuMs,
                Metric.BroadcastMs,
                Metric.TotalMemoryMiB,
                Metric.LeaderMemoryMiB,
                Metric.OpenFiles,
                Metric.RenewalsPerSecond,
                Metric.RenewalP50Ms,
                Metric.RenewalP99Ms,
            ],
            Scenario.Watches =>
            [
                Metric.WatchKiB,
                Metric.OpenCpuMicros,
                Metric.CpuMsPerSecond,
                Metric.ServerCpuMicrosPerOp,
            ],
            Scenario.Failover => [Metric.P50Ms],
            Scenario.Large => [Metric.MsPerOp, Metric.ServerCpuMicrosPerOp],
            Scenario.Objects =>
            [
                Metric.LoadSeconds,
                Metric.ColdStartSeconds,
                Metric.JoinSeconds,
                Metric.BackupSeconds,
                Metric.BackupMiB,
            ],
            _ => throw new ArgumentOutOfRangeException(nameof(scenario)),
        };

    public static string Label(Metric metric) =>
        metric switch
        {
            Metric.OpsPerSecond => "ops/s",
            Metric.P50Ms => "p50 ms",
            Metric.P99Ms => "p99 ms",
            Metric.P999Ms => "p99.9 ms",
            Metric.ServerCpuMicrosPerOp => "CPU µs/op",
            Metric.DeliveryMs => "delivery ms",
            Metric.LoadSeconds => "load s",
            Metric.MemoryMiB => "memory MiB",
            Metric.PeakMemoryMiB => "peak memory MiB",
            Metric.DiskMiB => "disk MiB",
            Metric.RestartSeconds => "restart s",
            Metric.PageMs => "page ms",
            Metric.CpuMsPerSecond => "CPU ms/s",
            Metric.LeaderCpuMsPerSecond => "leader's CPU ms/s",
            Metric.DiskKiBPerSecond => "disk KiB/s",
            Metric.TotalMemoryMiB => "total memory MiB",
            Metric.LeaderMemoryMiB => "leader's memory MiB",
            Metric.AgentKiB => "KiB per agent",
            Metric.OpenFiles => "open files",
            Metric.ConnectCpuMs => "CPU ms per connect",
            Metric.BroadcastMs => "broadcast ms",
            Metric.RenewalsPerSecond => "renewals/s",
            Metric.RenewalP50Ms => "renewal p50 ms",
            Metric.RenewalP99Ms => "renewal p99 ms",
            Metric.WatchKiB => "KiB per watch",
            Metric.OpenCpuMicros => "CPU µs to open",
            Metric.MsPerOp => "ms/op",
            Metric.ColdStartSeconds => "cold start s",
            Metric.JoinSeconds => "join s",
            Metric.BackupSeconds => "backup s",
            Metric.BackupMiB => "backup MiB",
            _ => throw new ArgumentOutOfRangeException(nameof(metric)),
        };

    public static string Number(double? value) =>
        value?.ToString(
            value switch
            {
                >= 100 => "N0",
                >= 10 => "N1",
                _ => "N2",
            }
        ) ?? "–";

    /// <summary>The versions and flags of the stores.</summary>
    public static string Flags(Results results) =>
        string.Join(
            "\n\n",
            results.Stores.Select(store =>
                $"Flags of the first node of {store.Name} {store.Version}:\n\n    {store.Flags}"
            )
        );

    public static string Table(Results results, Scenario scenario, string sizeLabel, Metric[]? metrics = null)
    {
        metrics ??= MetricsOf(scenario);
        bool hasWorkloads = scenario is Scenario.Empty or Scenario.Filled or Scenario.Large or Scenario.Failover;
        string[] others = results.Stores.Length > 1 ? [results.Stores[1].Name, "ratio"] : [];
        string[] header =
        [
            "workload",
            sizeLabel,
            .. metrics.SelectMany(metric => others.Prepend($"{results.Stores[0].Name} {Label(metric)}")),
        ];
        List<IEnumerable<string>> lines = [header, header.Select(_ => "--:")];
        foreach ((string workload, int size) in results.Rows(scenario))
        {
            bool Failed(StoreInfo store) =>
                results.Rounds(scenario, store.Name, workload, size).Any(sample => sample.Failure is not null);
            string[] cells =
            [
                .. metrics.SelectMany(metric =>
                    Cells([
                        .. results.Stores.Select(store =>
                            Failed(store) ? double.NaN : results.Median(scenario, store.Name, workload, size, metric)
                        ),
                    ])
                ),
            ];
            if (cells.Any(cell => cell != Number(null)))
            {
                lines.Add([workload, $"{size:N0}", .. cells]);
            }
        }

        return string.Join('\n', lines.Select(cells => $"| {string.Join(" | ", cells.Skip(hasWorkloads ? 0 : 1))} |"));
    }

    private static string BusyPage(Results results, string directory)
    {
        string PlotOne(string name, Scenario scenario, string axis, Metric metric) =>
            Plot(results, directory, name, scenario, axis, Label(metric), metric);
        string[] others =
        [
            .. Enum.GetValues<Part>()
                .Where(part => part != Part.Busy && File.Exists(Path.Combine(directory, PageOf(part))))
                .Select(part => $"[{NameOf(part)}]({PageOf(part)})"),
        ];
        Metric[] keyCosts = MetricsOf(Scenario.Keys);
        return $"""
            {Introduction(
                results,
                others.Length > 0 ? $" The other parts use mutual TLS: {string.Join(", ", others)}." : ""
            )}

            ## Empty store

            Closed loop over {Comparison.EmptyKeys:N0} keys. `get` is linearizable, and `stale` is serializable. CPU is that of all three nodes.

            {Table(results, Scenario.Empty, "clients")}

            ## Filled store

            The same over {results.Settings.Keys:N0} keys.

            {Table(results, Scenario.Filled, "clients")}

            ## Latency against rate

            Open loop: puts to the empty store, for {Comparison.RoundsPerRate
                * results.Settings.Seconds:0.##} s at each rate.
            Latency counts from the intended send time. If ops/s stays below the rate, the store is saturated: its latency grows as long as the run lasts.

            {Table(results, Scenario.Rate, "puts/s")}

            {Plot(
                results,
                directory,
                "latency",
                Scenario.Rate,
                "puts a second",
                "latency ms",
                Metric.P50Ms,
                Metric.P99Ms,
                Metric.P999Ms
            )}

            ## Cost against keys

            New clusters grow from size to size, measured once at each. {Workloads.Writers} clients load the keys in random order,
            {Workloads.TransactionKeys} to a transaction; the time counts from the first key. Memory (resident) and disk are those of the largest node.
            A restart lasts from the start of a killed follower to its first linearizable read. A page has {Requests.PageKeys} keys and the count of all.
            There is no warm-up, so the small sizes include the compile time of a JIT build. Disk includes preallocated log files.

            {Table(results, Scenario.Keys, "keys", keyCosts[..3])}

            {Table(results, Scenario.Keys, "keys", keyCosts[3..])}

            {PlotOne("keys-load", Scenario.Keys, "keys", Metric.LoadSeconds)}
            {PlotOne("keys-memory", Scenario.Keys, "keys", Metric.MemoryMiB)}
            {PlotOne("keys-restart", Scenario.Keys, "keys", Metric.RestartSeconds)}
            {PlotOne("keys-page", Scenario.Keys, "keys", Metric.PageMs)}

            ## Cost against watchers

            All watchers watch one prefix, each on its own stream. {Workloads.Writers} clients send {Workloads.WatchedPuts} puts.
            Delivery lasts until every watcher has every event. CPU is per put.

            {Table(results, Scenario.Watchers, "watchers")}

            {PlotOne("watchers-delivery", Scenario.Watchers, "watchers", Metric.DeliveryMs)}
            {PlotOne("watchers-cpu", Scenario.Watchers, "watchers", Metric.ServerCpuMicrosPerOp)}

            """;
    }

    private static string Introduction(Results results, string otherParts)
    {
        Settings settings = results.Settings;
        IEnumerable<string> errors = results.Stores.Select(store =>
            $"{store.Name} {results.Samples.Where(sample => sample.Store == store.Name).Sum(sample => sample.Values.GetValueOrDefault(Metric.Errors)):N0}"
        );
        return $"""
            # {string.Join(" and ", results.Stores.Select(store => store.Name))}, measured

            This page is about busy clients without TLS.{otherParts}

            Written by `scripts/bench.sh` on {results.Date:yyyy-MM-dd}.{(
                results.IsComplete ? "" : " **The run failed, so results are missing.**"
            )}
            Every round is in [results.json](results.json). To repeat it:

                scripts/bench.sh --only busy --keys {settings.Keys} --rounds {settings.Rounds} --seconds {settings.Seconds} \
                  --clients {string.Join(',', settings.Clients)} --rates {string.Join(
                ',',
                settings.Rates
            )} --watchers {string.Join(',', settings.Watchers)}

            - Machine: {results.Machine}.
            - Each store has three nodes on loopback, which sync to disk and share the machine with the client.
            - One gRPC client drives etcd's API. A lone client talks to the leader; more are spread over the nodes.
            - Keys have 24 bytes and values {Requests.ValueBytes}. Where there are rounds, the stores take turns and the median counts.
            - A ratio is RaftStore's figure divided by etcd's. For ops/s higher is better; for everything else, lower.
            - Failed requests, which count towards neither rate nor latency: {string.Join(", ", errors)}.

            {Flags(results)}
            """;
    }

    // NaN stands for a failure in any round: a median of the other rounds would hide it.
    private static string[] Cells(double?[] medians)
    {
        IEnumerable<string> cells = medians.Select(median => median is double.NaN ? "failed" : Number(median));
        return medians is [var ours, var theirs]
            ? [.. cells, Number(ours >= 0 && theirs > 0 ? ours / theirs : null)]
            : [.. cells];
    }
}
