using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Applications;

/// <summary>Simulates applications that use the .NET client, and their cluster, on one thread and in virtual time (ADR 40).</summary>
public static class ClientSimulator
{
    /// <summary>The coverage points that a batch of runs must reach.</summary>
    public static IReadOnlyList<string> CoveragePoints { get; } =
    [
        "call cancelled by its caller",
        "call served after the faults",
        "condition of a write failed",
        "counter incremented",
        "fenced write of an old holder refused",
        "lock acquired",
        "lock lost",
        "read lock upgraded",
        "retry budget exhausted",
        "semaphore full",
        "session revoked",
        "view followed",
        "watch ended by a compaction",
        "write reported as not applied",
        "write with an unknown outcome took effect",
    ];

    /// <summary>Runs a seed to its end, or to the first broken rule. The same seed gives the same run in any process.</summary>
    /// <param name="listener">Receives each line of the trace as it happens.</param>
    public static SimulationResult Run(ulong seed, Action<string>? listener = null)
    {
        ClientRun world = new(seed, listener);
        return Simulator.RunAlone(world, world.Run);
    }
}
