using RaftStore.Simulation.Scenarios;

namespace RaftStore.Simulation.Tests;

/// <summary>Runs the first seeds of a scenario: a few normally, because <c>.ci/run</c> runs them all, and many against a mutant.</summary>
internal static class FirstSeeds
{
    private const ulong QuickSeeds = 2;

    public static void Run(Scenario scenario)
    {
        ulong seeds = Environment.GetEnvironmentVariable("RAFTSTORE_MUTANT") is null or "" ? QuickSeeds : 2 * scenario.Seeds;
        for (ulong seed = 1; seed <= seeds; seed++)
        {
            SimulationResult result = Simulator.Run(scenario, seed);
            Assert.True(result.Failure is null, $"replay with scripts/simulate.sh --scenario {scenario.Name} --seed {seed}: {result.Failure}");
        }
    }
}
