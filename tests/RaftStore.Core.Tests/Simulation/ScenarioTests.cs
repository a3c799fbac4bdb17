using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Scenarios;

namespace RaftStore.Simulation.Tests;

public sealed class ScenarioTests
{
    public static TheoryData<string> Scenarios => [.. Simulator.Scenarios];

    [Theory]
    [MemberData(nameof(Scenarios))]
    public void Seed_Repeated_HoldsAndGivesSameTrace(string scenario)
    {
        SimulationResult first = Simulator.Run(scenario, seed: 3);

        Assert.Null(first.Failure);
        Assert.Equal(first.TraceHash, Simulator.Run(scenario, seed: 3).TraceHash);
    }

    // The point shows that the fault has struck. A fault may miss, so it gets a few seeds.
    [Theory]
    [Trait("Category", "Extended")]
    [InlineData("cluster", "leader", "leader deposed")]
    [InlineData("deployment", "disk-error", "log failed")]
    [InlineData("leases", "membership", "learner promoted")]
    [InlineData("backups", "disk-loss", "disk wiped")]
    [InlineData("client", "disk-full", "disk full")]
    [InlineData("etcd", "zone", "zone cut off")]
    public void Scenario_WithAFaultThatItWasNotMadeFor_Holds(string name, string faultName, string point)
    {
        Scenario scenario = Scenario.Find(name)!;
        Fault fault = Fault.All.Single(one => one.Name == faultName);

        Assert.Contains(Enumerable.Range(1, 20), seed =>
        {
            Assert.False(scenario.DrawUsual((ulong)seed).Has(fault));
            SimulationResult result = Simulator.Run(scenario, (ulong)seed, fault);
            Assert.Null(result.Failure);
            return result.CoverageHits.ContainsKey(point);
        });
    }

    [Theory]
    [MemberData(nameof(Scenarios))]
    public void Draw_ManySeeds_IncludesEveryFaultThatCanStrike(string name)
    {
        Scenario scenario = Scenario.Find(name)!;

        HashSet<Fault> drawn =
        [
            .. Enumerable.Range(1, 2000).SelectMany(seed => scenario.Draw((ulong)seed).Faults.Keys),
        ];

        Assert.Equal(Fault.All.Where(scenario.CanDraw), Fault.All.Where(drawn.Contains));
    }

    [Fact]
    public void Cluster_AnyFaults_AppliesWritesAndLeavesSomeUnknown()
    {
        int applied = 0;
        int unknown = 0;
        for (ulong seed = 1; applied <= 1000 || unknown == 0; seed++)
        {
            Assert.True(seed <= 200, $"only {applied} writes were applied, and {unknown} had an unknown outcome");
            SimulationResult result = Simulator.Run(Scenario.Cluster, seed);
            Assert.Null(result.Failure);
            applied += result.Counts.WritesApplied;
            unknown += result.Counts.WritesUnknown;
        }
    }
}
