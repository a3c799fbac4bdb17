using System.Text.Json;

namespace RaftStore.VersusEtcd;

/// <summary>
/// The main figures of all parts, as one table and one small plot. The rows are fixed, so that a loss cannot be left
/// out after a run.
/// </summary>
internal static class Summary
{
    private static readonly Row[] Rows =
    [
        new("pause when the leader crashes", "ms", Part.Failover, Scenario.Failover, "killed", 5, Metric.P50Ms),
        new(
            "pause when the leader freezes",
            "ms",
            Part.Failover,
            Scenario.Failover,
            "frozen",
            5,
            Metric.P50Ms,
            IsPlotted: true
        ),
        new("writes per second, 1 client", "", Part.Busy, Scenario.Empty, "put", 1, Metric.OpsPerSecond),
        new(
            "writes per second, 64 clients",
            "",
            Part.Busy,
            Scenario.Empty,
            "put",
            64,
            Metric.OpsPerSecond,
            IsPlotted: true
        ),
        new(
            "reads per second, 64 clients",
            "",
            Part.Busy,
            Scenario.Empty,
            "get",
            64,
            Metric.OpsPerSecond,
            IsPlotted: true
        ),
        new(
            "memory with a million keys",
            "MiB",
            Part.Busy,
            Scenario.Keys,
            "load",
            1_000_000,
            Metric.MemoryMiB,
            IsPlotted: true
        ),
        new("memory of an empty node", "MiB", Part.Busy, Scenario.Keys, "load", 0, Metric.MemoryMiB, IsPlotted: true),
        new(
            "restart with a million keys",
            "s",
            Part.Busy,
            Scenario.Keys,
            "load",
            1_000_000,
            Metric.RestartSeconds,
            IsPlotted: true
        ),
        new(
            "restart with 10,000 keys",
            "s",
            Part.Busy,
            Scenario.Keys,
            "load",
            10_000,
            Metric.RestartSeconds,
            IsPlotted: true
        ),
        new("CPU of an idle cluster", "ms/s", Part.Fleet, Scenario.Agents, "agents", 0, Metric.CpuMsPerSecond),
        new(
            "CPU for 3,000 quiet agents",
            "ms/s",
            Part.Fleet,
            Scenario.Agents,
            "agents",
            3000,
            Metric.CpuMsPerSecond,
            IsPlotted: true
        ),
        new("memory for each agent", "KiB", Part.Fleet, Scenario.Agents, "agents", 3000, Metric.AgentKiB),
        new(
            "time to renew a lease",
            "ms",
            Part.Fleet,
            Scenario.Agents,
            "agents",
            3000,
            Metric.RenewalP50Ms,
            IsPlotted: true
        ),
        new("CPU for a new connection", "ms", Part.Fleet, Scenario.Agents, "agents", 3000, Metric.ConnectCpuMs),
        new("CPU to open a watch", "µs", Part.Watches, Scenario.Watches, "watches", null, Metric.OpenCpuMicros),
        new("time to write 500 kB", "ms", Part.Bulk, Scenario.Large, "put", 500_000, Metric.MsPerOp),
        new("time to add a member", "s", Part.Bulk, Scenario.Objects, "objects", null, Metric.JoinSeconds),
    ];

    /// <summary>
    /// Summarizes the parts whose results are in a directory. A row that was not measured for both stores is left out.
    /// </summary>
    public static void Write(string directory)
    {
        Figure[] figures = [.. Rows.Select(row => Read(directory, row)).OfType<Figure>()];
        string table = Path.Combine(directory, "summary.md");
        string plot = Path.Combine(directory, "summary.svg");
        File.Delete(table);
        File.Delete(plot);
        if (figures.Length > 0)
        {
            File.WriteAllLines(
                table,
                [
                    "# Summary",
                    "",
                    "| | RaftStore | etcd | RaftStore is | TLS |",
                    "| --- | --: | --: | --- | --- |",
                    .. figures.Select(ToMarkdown),
                ]
            );
        }

        (string, double)[] bars =
        [
            .. figures.Where(figure => figure.Row.IsPlotted).Select(figure => (figure.Row.Title, figure.Advantage)),
        ];
        if (bars.Length > 0)
        {
            File.WriteAllText(plot, Plots.DrawAdvantages(bars));
        }
    }

    /// <summary>Words such as "2.0 × better" for 2, and "2.0 × worse" for 0.5.</summary>
    public static string Verdict(double advantage) =>
        advantage switch
        {
            >= 1.05 => $"{advantage:0.0} × better",
            <= 1 / 1.05 => $"{1 / advantage:0.0} × worse",
            _ => "the same",
        };

    private static string ToMarkdown(Figure figure)
    {
        string Cell(double value) => $"{Report.Number(value)} {figure.Row.Unit}".TrimEnd();
        string tls = figure.Row.Part == Part.Busy ? "no" : "yes";
        return $"| {figure.Row.Title} | {Cell(figure.Ours)} | {Cell(figure.Etcd)} | {Verdict(figure.Advantage)} | {tls} |";
    }

    private static Figure? Read(string directory, Row row)
    {
        string path = Path.Combine(directory, Report.JsonOf(row.Part));
        if (!File.Exists(path))
        {
            return null;
        }

        Results results = JsonSerializer.Deserialize<Results>(File.ReadAllText(path), Results.Json)!;
        int size = row.Size ?? results.Rows(row.Scenario).FirstOrDefault().Size;
        double[] medians =
        [
            .. results.Stores.Select(store =>
                results.Median(row.Scenario, store.Name, row.Workload, size, row.Metric) ?? 0
            ),
        ];
        return medians is [> 0, > 0] ? new Figure(row, medians[0], medians[1]) : null;
    }

    /// <param name="Size">Null if the scenario has only one.</param>
    private sealed record Row(
        string Title,
        string Unit,
        Part Part,
        Scenario Scenario,
        string Workload,
        int? Size,
        Metric Metric,
        bool IsPlotted = false
    );

    private sealed record Figure(Row Row, double Ours, double Etcd)
    {
        /// <summary>Above 1 if RaftStore wins.</summary>
        public double Advantage => Row.Metric == Metric.OpsPerSecond ? Ours / Etcd : Etcd / Ours;
    }
}
