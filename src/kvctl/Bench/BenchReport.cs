using System.Reflection;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Bench;

/// <summary>Shows results: a table for people, one JSON document for scripts.</summary>
internal static class BenchReport
{
    private static readonly (string Name, double Percent)[] Percentiles =
    [
        ("p50", 50),
        ("p90", 90),
        ("p99", 99),
        ("p99.9", 99.9),
    ];

    public static void PrintTable(CommandIo io, BenchOptions options, IReadOnlyList<BenchResult> results)
    {
        List<string> headings =
        [
            "clients",
            "ops/s",
            .. Percentiles.Select(percentile => percentile.Name + " ms"),
            "max ms",
            "errors",
            "generator µs/op",
        ];
        if (options.Pids.Count > 0)
        {
            headings.Add("servers µs/op");
        }

        if (options.Pids.Count > 1)
        {
            headings.AddRange(options.Pids.Select(pid => $"{pid} µs/op"));
        }

        // A narrow terminal drops these columns, in this order.
        string[] optionalColumns =
        [
            .. options.Pids.Select(pid => $"{pid} µs/op"),
            "p99.9 ms",
            "p90 ms",
            "generator µs/op",
        ];
        TablePrinter.Print(io, headings, results.Select(result => Cells(options, result)), optionalColumns);
    }

    /// <summary>One line for each run with errors. Each line shows how many errors of each kind occurred.</summary>
    public static IEnumerable<string> ErrorLines(IEnumerable<BenchResult> results) =>
        from result in results
        where result.Stats.Errors.Count > 0
        select $"{TextFormat.Count(result.Clients, "client")}: "
            + string.Join(", ", result.Stats.Errors.Select(error => $"{error.Key} × {Text(error.Value)}"));

    public static string ToJson(BenchOptions options, string? serverVersion, IReadOnlyList<BenchResult> results) =>
        Json.Serialize(
            new BenchOutput(
                Kvctl: Version,
                options.Target.ToString().ToLowerInvariant(),
                serverVersion,
                options.Workload.ToString().ToLowerInvariant(),
                options.Endpoints.Select(endpoint => endpoint.Authority),
                options.Duration.TotalSeconds,
                options.Warmup.TotalSeconds,
                options.ValueBytes,
                options.Keys,
                options.Workload == BenchWorkload.Mixed ? options.ReadPercent : null,
                options.Seed,
                options.Threads ?? Environment.ProcessorCount,
                Machine(),
                results.Select(result => ToOutput(result, options.Workload == BenchWorkload.Mixed))
            ),
            BenchJson.Default.BenchOutput
        );

    private static string Version =>
        typeof(BenchReport).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion
        ?? "unknown";

    private static MachineOutput Machine() =>
        new(
            RuntimeInformation.OSDescription,
            RuntimeInformation.ProcessArchitecture.ToString().ToLowerInvariant(),
            Environment.ProcessorCount,
            CpuModel(),
            GC.GetGCMemoryInfo().TotalAvailableMemoryBytes,
            RuntimeInformation.FrameworkDescription
        );

    private static string? CpuModel()
    {
        try
        {
            return File.ReadLines("/proc/cpuinfo")
                .FirstOrDefault(line => line.StartsWith("model name"))
                ?.Split(':', 2)[1]
                .Trim();
        }
        catch (IOException)
        {
            return null;
        }
    }

    private static RunOutput ToOutput(BenchResult result, bool isMixed) =>
        new(
            result.Clients,
            result.Stats.Operations,
            Math.Round(result.PerSecond, 1),
            LatenciesMs(result.Latencies),
            ReadLatencyMs: isMixed ? LatenciesMs(result.Stats.Reads) : null,
            WriteLatencyMs: isMixed ? LatenciesMs(result.Stats.Writes) : null,
            result.Stats.Errors,
            Round(result.PerOperation(result.GeneratorCpu)),
            Round(result.ServerPerOperation),
            result.ServerCpu.Select(process => new ProcessOutput(
                process.Pid,
                Round(process.Used?.TotalSeconds),
                Round(result.PerOperation(process.Used))
            ))
        );

    private static OrderedDictionary<string, double> LatenciesMs(LatencyHistogram latencies) =>
        new(
            Percentiles.Select(percentile =>
                KeyValuePair.Create(percentile.Name, Milliseconds(latencies.Percentile(percentile.Percent)))
            )
        )
        {
            ["max"] = Milliseconds(latencies.Max),
        };

    private static double? Round(double? value) => value is { } number ? Math.Round(number, 2) : null;

    private static string[] Cells(BenchOptions options, BenchResult result)
    {
        LatencyHistogram latencies = result.Latencies;
        List<string> cells =
        [
            Text(result.Clients),
            result.PerSecond.ToString("0"),
            .. Percentiles.Select(percentile => Text(Milliseconds(latencies.Percentile(percentile.Percent)))),
            Text(Milliseconds(latencies.Max)),
            Text(result.ErrorCount),
            Text(result.PerOperation(result.GeneratorCpu)),
        ];
        if (options.Pids.Count > 0)
        {
            cells.Add(Text(result.ServerPerOperation));
        }

        if (options.Pids.Count > 1)
        {
            cells.AddRange(result.ServerCpu.Select(process => Text(result.PerOperation(process.Used))));
        }

        return [.. cells];
    }

    private static double Milliseconds(long nanoseconds) => Math.Round(nanoseconds / 1e6, 3);

    private static string Text(long number) => number.ToString();

    private static string Text(double? number) => number?.ToString("0.0##") ?? "?";
}
