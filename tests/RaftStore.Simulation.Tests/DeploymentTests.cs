using RaftStore.Simulation.Deployment;

namespace RaftStore.Simulation.Tests;

/// <summary>Runs only the second cluster of a seed. A broken rule is an exception.</summary>
public sealed class DeploymentTests
{
    [Theory]
    [InlineData(8)]
    [InlineData(13)]
    [InlineData(93)]
    public void Run_Repeated_HoldsAndGivesSameTrace(int seed) => Assert.Equal(Run(seed), Run(seed));

    // Each other member had joined since its last start, and so refused initial members. A replaced node with --cluster waited for them forever.
    [Fact]
    public void Seed168_AllOthersHaveJoined_ReplacedNodeJoinsToo() => Assert.Null(Record.Exception(() => Run(168)));

    private static string Run(int seed)
    {
        DeploymentRun run = new((ulong)seed, listener: null);
        run.Run(2 * Simulator.DefaultFaultyMs);
        return run.Trace.Hash;
    }
}
