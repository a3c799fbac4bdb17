using RaftStore.Simulation.Archiving;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Deployment;
using RaftStore.Simulation.Leases;
using RaftStore.Simulation.Machines;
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
public sealed record SimulationResult(ulong Seed, string TraceHash, FaultProfile Profile, WorkloadCounts Counts, IReadOnlyDictionary<string,
    long> CoverageHits, long VirtualMs, string? Failure)
{
    /// <summary>The broken rule and its time, without the trace; null if all rules held.</summary>
    public string? BrokenRule { get; init; }
}

/// <summary>Simulates whole clusters from a seed, on one thread and in virtual time.</summary>
public static class Simulator
{
    /// <summary>The default duration of the phase with faults, in virtual milliseconds.</summary>
    public const long DefaultFaultyMs = 15_000;

    /// <summary>Runs a seed to its end, or to the first broken rule. The same seed gives the same run in any process.</summary>
    /// <param name="listener">Receives each line of the trace as it happens.</param>
    public static SimulationResult Run(ulong seed, long faultyMs = DefaultFaultyMs, Action<string>? listener = null)
        => Run(seed, FaultProfile.Of(seed), faultyMs, listener);

    /// <summary>Runs a seed with the given fault profile instead of the seed's random profile.</summary>
    public static SimulationResult Run(ulong seed, FaultProfile profile, long faultyMs = DefaultFaultyMs, Action<string>? listener = null)
    {
        SimulationRun world = new(seed, profile, listener);
        SimulatedWorld last = world;
        string? broken = null;
        string? failure = null;
        try
        {
            world.Start();
            world.RunFor(faultyMs);
            world.Finish();
            if (profile.HasOperatorMistakes)
            {
                DeploymentRun deployment = new(seed, listener);
                last = deployment;
                deployment.Run(2 * faultyMs);
                Merge(deployment, into: world);
            }

            if (profile.HasLeaseRun)
            {
                LeaseRun leases = new(seed, listener);
                last = leases;
                leases.Run();
                Merge(leases, into: world);
            }
        }
        catch (Exception exception)
        {
            // Any unexpected exception of the product ends the run like a broken rule.
            broken = $"at {last.Events.NowUs / 1000.0:F3} ms: {exception.Message}";
            failure = Describe(last, broken, exception);
        }

        return new SimulationResult(seed, world.Trace.Hash, profile, world.Counts, world.Coverage.Hits, world.Events.NowMs,
            failure)
        { BrokenRule = broken };
    }

    /// <summary>Runs a seed's cluster with automatic backups, to its end or to the first broken rule. It shares no events with the seed's usual run.</summary>
    /// <param name="listener">Receives each line of the trace as it happens, on any thread but one at a time.</param>
    public static SimulationResult RunBackups(ulong seed, Action<string>? listener = null)
    {
        using BackupRun world = new(seed, listener);
        return RunAlone(world, world.Run);
    }

    /// <summary>Runs a world that is no part of its seed's usual run.</summary>
    internal static SimulationResult RunAlone(SimulatedWorld world, Action run)
    {
        (string? broken, string? failure) = (null, null);
        try
        {
            run();
        }
        catch (Exception exception)
        {
            broken = $"at {world.Events.NowUs / 1000.0:F3} ms: {exception.Message}";
            failure = Describe(world, broken, exception);
        }

        return new(world.Seed, world.Trace.Hash, world.Profile, new(), world.Coverage.Hits, world.Events.NowMs, failure) { BrokenRule = broken };
    }

    private static void Merge(SimulatedWorld second, SimulatedWorld into)
    {
        into.Trace.Print($"the second cluster's trace has the hash {second.Trace.Hash}");
        foreach ((string point, long times) in second.Coverage.Hits)
        {
            into.Coverage.Hit(point, times);
        }
    }

    private static string Describe(SimulatedWorld world, string broken, Exception exception)
    {
        string trace = string.Join(Environment.NewLine, world.Trace.LastLines);
        Exception? origin = exception is SimulationFailureException ? exception.InnerException : exception;
        string cause = origin is null ? string.Empty : $"{Environment.NewLine}{origin}";
        return $"seed {world.Seed}, {broken}{Environment.NewLine}{world.Profile}{Environment.NewLine}{trace}{cause}";
    }
}
