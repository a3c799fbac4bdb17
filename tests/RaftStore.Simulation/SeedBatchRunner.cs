using System.Diagnostics;

namespace RaftStore.Simulation;

/// <summary>Runs many seeds and shows progress.</summary>
public static class SeedBatchRunner
{
    private const int ProgressEvery = 20;

    /// <summary>Runs <paramref name="count"/> seeds, starting with <paramref name="first"/>, on all cores, with one thread per run.</summary>
    /// <param name="output">Receives the report: the broken rules, the count of each coverage point, and finally the verdict.</param>
    /// <param name="progress">Receives periodic progress lines.</param>
    /// <param name="replay">The command that replays a seed; the seed is appended to it.</param>
    /// <returns>0 on success; 6 if a seed broke a rule, or if a batch of at least <see cref="CoveragePoints.MinSeeds"/> runs missed a coverage point.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The seed range is invalid.</exception>
    /// <exception cref="OperationCanceledException">The batch was cancelled. The exception is thrown only after the runs in progress have ended.</exception>
    public static int Run(ulong first, ulong count, TextWriter output, TextWriter progress, string replay, CancellationToken cancellationToken = default)
        => Run(first, count, output, progress, replay, seed => Simulator.Run(seed), cancellationToken);

    /// <summary>Runs a batch of <see cref="Simulator.RunBackups"/>, with the same report and result.</summary>
    internal static int RunBackups(ulong first, ulong count, TextWriter output, TextWriter progress, string replay)
        => Run(first, count, output, progress, replay, seed => Simulator.RunBackups(seed), CoveragePoints.OfBackups, CancellationToken.None);

    internal static int Run(
        ulong first, ulong count, TextWriter output, TextWriter progress, string replay, Func<ulong, SimulationResult> run, CancellationToken cancellationToken)
        => Run(first, count, output, progress, replay, run, CoveragePoints.Expected, cancellationToken);

    internal static int Run(ulong first, ulong count, TextWriter output, TextWriter progress, string replay, Func<ulong, SimulationResult> run,
        IReadOnlyList<string> expected, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(first, (ulong)long.MaxValue);
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual(count, (ulong)long.MaxValue - first);
        Stopwatch watch = Stopwatch.StartNew();
        Lock gate = new();
        SortedDictionary<string, long> hits = new(StringComparer.Ordinal);
        SortedSet<ulong> failed = [];
        ulong done = 0;
        long virtualMs = 0;

        // Limit the parallelism. Without a limit, the thread pool would start more and more runs on a busy machine, and each run takes memory.
        ParallelOptions perCore = new() { MaxDegreeOfParallelism = Environment.ProcessorCount, CancellationToken = cancellationToken };
        Parallel.For((long)first, (long)(first + count), perCore, seed =>
        {
            SimulationResult result = run((ulong)seed);
            lock (gate)
            {
                virtualMs += result.VirtualMs;
                foreach ((string name, long times) in result.CoverageHits)
                {
                    hits[name] = hits.GetValueOrDefault(name) + times;
                }

                if (result.Failure is not null)
                {
                    failed.Add(result.Seed);
                    output.WriteLine($"FAILED: {result.Failure}");
                }

                if (++done % ProgressEvery == 0 || done == count)
                {
                    progress.WriteLine($"{done} of {count} seeds, {failed.Count} failed, {Ratio(virtualMs, watch)} x real time");
                }
            }
        });

        foreach ((string name, long times) in hits)
        {
            output.WriteLine($"{times,10}  {name}");
        }

        foreach (ulong seed in failed)
        {
            output.WriteLine($"replay: {replay} {seed}");
        }

        string[] missing = count < CoveragePoints.MinSeeds ? [] : [.. expected.Where(coveragePoint => !hits.ContainsKey(coveragePoint))];
        foreach (string coveragePoint in missing)
        {
            output.WriteLine($"never occurred, although a fault exists to cause it: {coveragePoint}");
        }

        output.WriteLine(failed.Count == 0
            ? string.Create(CultureInfo.InvariantCulture,
                $"every rule held in {count} runs: {virtualMs / 1000} virtual seconds in {watch.Elapsed.TotalSeconds:F1} s, {Ratio(virtualMs, watch)} x "
                + $"real time on {Environment.ProcessorCount} cores")
            : $"{failed.Count} of {count} seeds failed: {string.Join(' ', failed)}");
        return failed.Count == 0 && missing.Length == 0 ? 0 : 6;
    }

    private static string Ratio(long virtualMs, Stopwatch watch)
        => (virtualMs / Math.Max(1.0, watch.ElapsedMilliseconds)).ToString("F0", CultureInfo.InvariantCulture);
}
