using System.Diagnostics;

namespace RaftStore.VersusEtcd;

/// <summary>
/// Runs every scenario against the clusters in turns, and adds the results to <paramref name="samples"/>.
/// </summary>
internal sealed class Comparison(Settings settings, Cluster[] clusters, List<Sample> samples)
{
    /// <summary>The "empty" store needs some keys to read.</summary>
    public const int EmptyKeys = 1000;

    /// <summary>The open loop runs longer than a round, so that p99.9 rests on more than one request.</summary>
    public const int RoundsPerRate = 3;

    private static readonly string[] ClosedLoopWorkloads = ["put", "get", "stale"];

    private readonly long _start = Stopwatch.GetTimestamp();

    public async Task RunAsync()
    {
        Progress("1/5: the empty store");
        await Task.WhenAll(clusters.Select(cluster => cluster.StartEmptyAsync()));
        await Task.WhenAll(clusters.Select(cluster => Workloads.LoadAsync(cluster, 0, EmptyKeys)));
        await ClosedLoopsAsync(Scenario.Empty, EmptyKeys);

        Progress("2/5: latency against rate");
        foreach (int rate in settings.Rates)
        {
            await MeasureAsync(Scenario.Rate, "put", rate, 1, cluster =>
                Workloads.OpenLoopAsync(cluster, EmptyKeys, rate, RoundsPerRate * settings.Seconds)
            );
        }

        Progress("3/5: cost against watchers");
        await WarmUpAsync(cluster => Workloads.FanOutAsync(cluster, EmptyKeys, Math.Min(100, settings.Watchers.Max())));
        foreach (int watchers in settings.Watchers)
        {
            await MeasureAsync(Scenario.Watchers, "put", watchers, settings.Rounds, cluster =>
                Workloads.FanOutAsync(cluster, EmptyKeys, watchers)
            );
        }

        Progress("4/5: cost against keys");
        await GrowAsync();

        Progress("5/5: the filled store");
        await ClosedLoopsAsync(Scenario.Filled, settings.Keys);
    }

    private async Task ClosedLoopsAsync(Scenario scenario, int keys)
    {
        foreach (string workload in ClosedLoopWorkloads)
        {
            await WarmUpAsync(cluster =>
                Workloads.ClosedLoopAsync(
                    cluster,
                    workload,
                    keys,
                    clients: 64,
                    (workload == "put" ? 4 : 1) * settings.Seconds
                )
            );
            foreach (int clients in settings.Clients)
            {
                await MeasureAsync(scenario, workload, clients, settings.Rounds, cluster =>
                    Workloads.ClosedLoopAsync(cluster, workload, keys, clients, settings.Seconds)
                );
            }
        }
    }

    // New clusters, so that the history of the earlier puts does not count as the cost of keys.
    private async Task GrowAsync()
    {
        await Task.WhenAll(clusters.Select(cluster => cluster.StartEmptyAsync()));
        await MeasureAsync(Scenario.Keys, "load", 0, 1, cluster => Task.FromResult(cluster.Footprint()));
        Dictionary<Cluster, double> loadSeconds = [];
        int loaded = 0;
        foreach (
            int keys in new[] { settings.Keys / 100, settings.Keys / 10, settings.Keys / 2, settings.Keys }.Where(
                keys => keys >= EmptyKeys
            )
        )
        {
            await MeasureAsync(Scenario.Keys, "load", keys, 1, async cluster =>
            {
                (TimeSpan time, int errors) = await Workloads.LoadAsync(cluster, loaded, keys);
                loadSeconds[cluster] = loadSeconds.GetValueOrDefault(cluster) + time.TotalSeconds;
                await SettleAsync();
                return new(cluster.Footprint())
                {
                    [Metric.LoadSeconds] = loadSeconds[cluster],
                    [Metric.Errors] = errors,
                    [Metric.PageMs] = await Workloads.PageAsync(cluster, keys),
                    [Metric.RestartSeconds] = (await cluster.RestartFollowerAsync()).TotalSeconds,
                };
            });
            loaded = keys;
        }
    }

    private async Task WarmUpAsync(Func<Cluster, Task> run)
    {
        foreach (Cluster cluster in clusters)
        {
            await run(cluster);
        }
    }

    // The stores take turns at going first.
    private async Task MeasureAsync(
        Scenario scenario,
        string workload,
        int size,
        int rounds,
        Func<Cluster, Task<Dictionary<Metric, double>>> measure
    )
    {
        for (int round = 0; round < rounds; round++)
        {
            foreach (Cluster cluster in round % 2 == 0 ? clusters : Enumerable.Reverse(clusters))
            {
                await SettleAsync();
                await cluster.FindLeaderAsync();
                Dictionary<Metric, double> values = (await measure(cluster)).ToDictionary(
                    value => value.Key,
                    value => Math.Round(value.Value, 4)
                );
                samples.Add(new(scenario, cluster.Name, workload, size, values));
                IEnumerable<string> shown = Report
                    .MetricsOf(scenario)
                    .Where(values.ContainsKey)
                    .Take(3)
                    .Select(metric => $"{Report.Label(metric)} {Report.Number(values[metric])}");
                Progress($"  {workload, -5} {size, 9:N0}  {cluster.Name, -9}  {string.Join("; ", shown)}");
            }
        }
    }

    /// <summary>
    /// Waits until the nodes use less than a quarter of a core, so that one store's snapshot or collection is not
    /// charged to the other.
    /// </summary>
    private async Task SettleAsync()
    {
        TimeSpan interval = TimeSpan.FromMilliseconds(100);
        for (int i = 0; i < 100; i++)
        {
            double before = clusters.Sum(cluster => cluster.CpuTime.TotalSeconds);
            await Task.Delay(interval);
            if (clusters.Sum(cluster => cluster.CpuTime.TotalSeconds) - before < interval.TotalSeconds / 4)
            {
                return;
            }
        }

        Progress("  The nodes are still busy after 10 s; measuring anyway.");
    }

    private void Progress(string text) => Console.Error.WriteLine($@"{Stopwatch.GetElapsedTime(_start):mm\:ss} {text}");
}
