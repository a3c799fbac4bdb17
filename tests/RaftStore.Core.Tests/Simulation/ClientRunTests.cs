using RaftStore.Simulation.Applications;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tests;

/// <summary>Applications that use the .NET client against the server's own endpoints.</summary>
public sealed class ClientRunTests
{
    private const ulong QuickSeeds = 2;
    private const ulong AllSeeds = 24;

    // Any change to the client changes every run, so its mutants have no recorded seeds. They get all seeds, and stop at the first failure.
    [Fact]
    public void Client_AnyFaults_KeepsItsPromises() => Run(Environment.GetEnvironmentVariable("RAFTSTORE_MUTANT") is null or "" ? QuickSeeds : AllSeeds);

    [Fact]
    [Trait("Category", "Extended")]
    public void Client_ManySeeds_ReachEveryCoveragePoint() => Assert.Empty(ClientSimulator.CoveragePoints.Except(Run(AllSeeds)));

    [Fact]
    public void Run_Repeated_GivesSameTrace() => Assert.Equal(ClientSimulator.Run(seed: 3).TraceHash, ClientSimulator.Run(seed: 3).TraceHash);

    [Fact]
    public async Task Clock_ReadOnTheThreadPool_FailsTheRun()
    {
        ClientRun run = new(seed: 1, listener: null);
        ClientMachine machine = new(run, number: 1);
        Task<long>? escaped = null;
        _ = machine.Start("inside", () => Task.FromResult(machine.GetTimestamp()));
        Assert.True(run.Events.Step());
        machine.ThrowIfEscaped();

        _ = machine.Start("outside", () => escaped = Task.Run(machine.GetTimestamp));
        Assert.True(run.Events.Step());
        await escaped!;

        Assert.Throws<SimulationFailureException>(machine.ThrowIfEscaped);
    }

    /// <returns>The coverage points that the runs have reached.</returns>
    private static HashSet<string> Run(ulong seeds)
    {
        HashSet<string> reached = [];
        for (ulong seed = 1; seed <= seeds; seed++)
        {
            SimulationResult result = ClientSimulator.Run(seed);
            Assert.True(result.Failure is null, $"replay with scripts/simulate.sh --client --seed {seed}: {result.Failure}");
            reached.UnionWith(result.CoverageHits.Keys);
        }

        return reached;
    }
}
