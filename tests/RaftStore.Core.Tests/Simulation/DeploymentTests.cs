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

    // A node refused initial members from its join until its next start. If all members had joined, a replaced node with --cluster waited for them forever.
    // In this seed, four empty nodes join a restored one.
    [Fact]
    public void Seed93_NodesHaveJustJoined_RespondToInitialMembers()
    {
        DeploymentRun run = new(seed: 93, listener: null);
        run.Run(faultyMs: 0);

        Assert.Contains(run.Originals, node => node.Machine.Identity!.Instance != 0);
        Assert.All(run.Originals, node => Assert.True(node.Process!.Bootstrap is not null, $"{node} refuses initial members"));
    }

    private static string Run(int seed)
    {
        DeploymentRun run = new((ulong)seed, listener: null);
        run.Run(2 * Simulator.DefaultFaultyMs);
        return run.Trace.Hash;
    }
}
