using RaftStore.Simulation.Leases;

namespace RaftStore.Simulation.Tests;

/// <summary>Runs only the cluster for leases of a seed. A broken rule is an exception.</summary>
public sealed class LeaseRunTests
{
    [Fact]
    public void Run_Repeated_HoldsAndGivesSameTrace() => Assert.Equal(Run(seed: 14), Run(seed: 14));

    private static string Run(ulong seed)
    {
        LeaseRun run = new(seed, listener: null);
        run.Run();
        return run.Trace.Hash;
    }
}
