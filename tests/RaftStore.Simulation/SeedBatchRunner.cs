using System.Collections.Concurrent;
using System.Diagnostics;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Scenarios;

namespace RaftStore.Simulation;

/// <summary>Runs many seeds on all cores, with one thread per run.</summary>
/// <param name="output">
/// Receives the report: the broken rules, the count of each coverage point, and finally the verdict.
/// </param>
/// <param name="progress">Receives periodic progress lines.</param>
internal sealed class SeedBatchRunner(
    TextWriter output,
    TextWriter progress,
    Func<Scenario, ulong, SimulationResult> run
)
{
    private const int ProgressEvery = 20;

    /// <summary>The checker may give up its search for a linearization in one of this many runs.</summary>
    private const int RunsPerAbandonedSearch = 1000;

    private readonly Stopwatch _watch = Stopwatch.StartNew();
    private readonly Lock _gate = new();
    private readonly List<(Scenario Scenario, SimulationResult Result)> _done = [];

    /// <summary>
    /// The fault that every run has been given; null for none. Such runs need not reach the usual coverage points.
    /// </summary>
    public Fault? AddedFault { get; init; }

    private long VirtualMs => _done.Sum(done => done.Result.VirtualMs);

    private int Failures => _done.Count(done => done.Result.Failure is not null);

    private string Speed => $"{VirtualMs / Math.Max(1.0, _watch.ElapsedMilliseconds):F0} x real time";

    /// <summary>Runs <paramref name="count"/> seeds of the first scenario, and of the others in proportion.</summary>
    /// <returns>0 on success; 6 if a seed broke a rule, or if enough seeds missed a coverage point.</returns>
    public int Run(IReadOnlyList<Scenario> scenarios, ulong first, ulong count)
    {
        List<(Scenario Scenario, ulong Seed)> runs = [];
        foreach (Scenario scenario in scenarios)
        {
            for (ulong i = 0; i * scenarios[0].Seeds < count * scenario.Seeds; i++)
            {
                runs.Add((scenario, first + i));
            }
        }

        // Without a limit, the thread pool would start more and more runs on a busy machine, and each run takes memory.
        ParallelOptions perCore = new() { MaxDegreeOfParallelism = Environment.ProcessorCount };
        Parallel.ForEach(Partitioner.Create(runs, EnumerablePartitionerOptions.NoBuffering), perCore, next =>
            Record(next.Scenario, run(next.Scenario, next.Seed), runs.Count)
        );

        List<string> defects = [.. scenarios.SelectMany(Summarize)];
        defects.ForEach(output.WriteLine);
        output.WriteLine(
            Failures > 0
                ? $"{Failures} of {runs.Count} runs failed"
                : $"every rule held in {runs.Count} runs: {VirtualMs / 1000} virtual seconds in {_watch.Elapsed.TotalSeconds:F1} s, {Speed} "
                    + $"on {Environment.ProcessorCount} cores"
        );
        return defects.Count == 0 ? 0 : 6;
    }

    private void Record(Scenario scenario, SimulationResult result, int total)
    {
        lock (_gate)
        {
            _done.Add((scenario, result));
            if (result.Failure is not null)
            {
                output.WriteLine($"FAILED: {scenario.Name}, {result.Failure}");
            }

            if (_done.Count % ProgressEvery == 0 || _done.Count == total)
            {
                progress.WriteLine($"{_done.Count} of {total} runs, {Failures} failed, {Speed}");
            }
        }
    }

    /// <summary>Prints how often a scenario has reached each coverage point.</summary>
    /// <returns>A line for each failed seed, and for each sign that the runs test less than they should.</returns>
    private List<string> Summarize(Scenario scenario)
    {
        SimulationResult[] results =
        [
            .. _done
                .Where(done => done.Scenario == scenario)
                .Select(done => done.Result)
                .OrderBy(result => result.Seed),
        ];
        SortedDictionary<string, long> hits = new(StringComparer.Ordinal);
        foreach ((string point, long times) in results.SelectMany(result => result.CoverageHits))
        {
            hits[point] = hits.GetValueOrDefault(point) + times;
        }

        output.WriteLine($"{scenario.Name}, {results.Length} seeds:");
        foreach ((string point, long times) in hits)
        {
            output.WriteLine($"{times, 10}  {point}");
        }

        string replay =
            $"scripts/simulate.sh --scenario {scenario.Name}{(AddedFault is null ? "" : $" --fault {AddedFault}")} --seed";
        List<string> defects =
        [
            .. results.Where(result => result.Failure is not null).Select(result => $"replay: {replay} {result.Seed}"),
        ];
        if (AddedFault is null && (ulong)results.Length >= scenario.Seeds)
        {
            IEnumerable<string> due = scenario.Points.Except(
                results.Length < CoveragePoints.SeedsForRare ? CoveragePoints.Rare : []
            );
            defects.AddRange(
                due.Except(hits.Keys)
                    .Select(point => $"never occurred in {scenario.Name}, although a fault exists to cause it: {point}")
            );
        }

        long abandoned = hits.GetValueOrDefault("search for an order abandoned");
        if (abandoned > results.Length / RunsPerAbandonedSearch)
        {
            defects.Add($"the checker has given up on {abandoned} histories of {scenario.Name}");
        }

        return defects;
    }
}
