using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Scenarios;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation;

/// <summary>The result of a run.</summary>
/// <param name="Seed">The seed of the run.</param>
/// <param name="TraceHash">A hash of the trace. Identical runs have the same hash, in any process.</param>
/// <param name="Profile">The faults of this run, chosen at random from the seed.</param>
/// <param name="Counts">How the clients' requests ended.</param>
/// <param name="CoverageHits">How often each coverage point was reached.</param>
/// <param name="VirtualMs">The length of the run in virtual milliseconds.</param>
/// <param name="Failure">The broken rule and the end of the trace; null if all rules held.</param>
public sealed record SimulationResult(
    ulong Seed,
    string TraceHash,
    FaultProfile Profile,
    WorkloadCounts Counts,
    IReadOnlyDictionary<string, long> CoverageHits,
    long VirtualMs,
    string? Failure
)
{
    /// <summary>The broken rule and its time, without the trace; null if all rules held.</summary>
    public string? BrokenRule { get; init; }
}

/// <summary>Simulates whole clusters from a seed, on one thread and in virtual time.</summary>
public static class Simulator
{
    /// <summary>The names of the scenarios. The first is the default.</summary>
    public static IReadOnlyList<string> Scenarios { get; } = [.. Scenario.All.Select(scenario => scenario.Name)];

    /// <summary>
    /// Runs a seed of a scenario to its end, or to the first broken rule. The same seed gives the same run in any
    /// process.
    /// </summary>
    /// <exception cref="ArgumentException">There is no such scenario.</exception>
    public static SimulationResult Run(string scenario, ulong seed) =>
        Run(
            Scenario.Find(scenario)
                ?? throw new ArgumentException($"There is no scenario '{scenario}'.", nameof(scenario)),
            seed
        );

    /// <param name="added">A fault that strikes in addition to the seed's own.</param>
    internal static SimulationResult Run(Scenario scenario, ulong seed, Fault? added = null) =>
        Run(seed, ProfileOf(scenario, seed, added), scenario.Run);

    /// <summary>Runs a scenario, or a script, in a world with a given profile.</summary>
    /// <param name="listener">Receives each line of the trace as it happens, on any thread but one at a time.</param>
    internal static SimulationResult Run(
        ulong seed,
        FaultProfile profile,
        Action<SimulatedWorld> run,
        Action<string>? listener = null
    )
    {
        SimulatedWorld world = new(seed, profile, listener);
        string? broken = null;
        string? failure = null;
        try
        {
            run(world);
        }
        catch (Exception exception)
        {
            // Any unexpected exception of the product ends the run like a broken rule.
            broken = $"at {world.Events.NowUs / 1000.0:F3} ms: {exception.Message}";
            failure = Describe(world, broken, exception);
        }

        return new SimulationResult(
            seed,
            world.Trace.Hash,
            profile,
            world.Counts,
            world.Coverage.Hits,
            world.Events.NowMs,
            failure
        )
        {
            BrokenRule = broken,
        };
    }

    internal static FaultProfile ProfileOf(Scenario scenario, ulong seed, Fault? added) =>
        added is null ? scenario.Draw(seed) : scenario.Draw(seed).Add(added);

    private static string Describe(SimulatedWorld world, string broken, Exception exception)
    {
        string trace = string.Join(Environment.NewLine, world.Trace.LastLines);
        Exception? origin = exception is SimulationFailureException ? exception.InnerException : exception;
        string cause = origin is null ? string.Empty : $"{Environment.NewLine}{origin}";
        return $"seed {world.Seed}, {broken}{Environment.NewLine}{TracePrinter.Describe(world.Profile)}{Environment.NewLine}{trace}{cause}";
    }
}
