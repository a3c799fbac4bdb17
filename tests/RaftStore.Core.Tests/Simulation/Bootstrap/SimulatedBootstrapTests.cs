using System.Collections.Concurrent;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Scenarios;

namespace RaftStore.Simulation.Tests.Bootstrap;

/// <summary>Clusters bootstrapped by discovery, each with a very short run afterwards.</summary>
public sealed class SimulatedBootstrapTests
{
    private const ulong Seeds = 100;

    /// <summary>
    /// Random faults are rare here, so that many machines get as far as the bootstrap. Other faults are timed to hit
    /// them there.
    /// </summary>
    private static readonly DiscoveryFaults Hard = new()
    {
        Spares = 3,
        MaxStartLateMs = 2_000,
        NameMissingPerMille = 50,
        NameStalePerMille = 50,
        NameFailedPerMille = 50,
        MaxNameLateMs = 200,
        CutEveryMs = 20_000,
        CrashEveryMs = 20_000,
        WipeEveryMs = 20_000,
        FaultyMs = 10_000,
    };

    [Fact]
    [Trait("Category", "Extended")]
    public void SimulatedBootstrap_AllFaults_EndsWithOneCluster()
    {
        SortedDictionary<string, long> seen = RunAll(Hard);

        Assert.Equal((long)Seeds, seen["cluster bootstrapped by discovery"]);
        foreach (
            string coveragePoint in (string[])
                [
                    "initial member lost power during bootstrap",
                    "initial member resumed its bootstrap",
                    "initial member's disk lost during bootstrap",
                    "initial member's disk lost before its cluster was formed",
                    "machine joined by discovery",
                ]
        )
        {
            Assert.True(seen.GetValueOrDefault(coveragePoint) > 0, $"'{coveragePoint}' never occurred");
        }
    }

    [Fact]
    [Trait("Category", "Extended")]
    public void SimulatedBootstrap_SplitNames_TwoClustersOnlyIfNeverMet()
    {
        SortedDictionary<string, long> seen = RunAll(
            Hard with
            {
                NameShowsHalves = true,
                NameStalePerMille = 0,
                CrashEveryMs = 0,
                WipeEveryMs = 0,
                CutEveryMs = 0,
            }
        );

        Assert.True(
            seen.GetValueOrDefault("two clusters bootstrapped by machines that never met") > 0,
            "no two clusters were bootstrapped"
        );
        Assert.Equal(0, seen.GetValueOrDefault("stuck bootstrap abandoned by an operator"));
    }

    // Without obstacles it takes two rounds of the search, plus the formation itself.
    [Fact]
    public void SimulatedBootstrap_NoFaults_TakesSeconds()
    {
        List<string> trace = [];
        FaultProfile profile = FaultProfile.Draw(1) with
        {
            Machines = 3,
            Network = NetworkFaults.None,
            Discovery = new DiscoveryFaults { FaultyMs = 5_000 },
        };

        Assert.Null(Simulator.Run(1, profile, RunWithoutFaults, trace.Add).Failure);

        string bootstrapped = Assert.Single(trace, line => line.Contains(" is bootstrapped by n1, n2, n3, out of 3 "));
        Assert.InRange(double.Parse(bootstrapped.AsSpan(0, 10)), 0, 5_000);
    }

    private static void RunWithoutFaults(SimulatedWorld world) => new ClusterScenario(world).Run(faultyMs: 0);

    private static SortedDictionary<string, long> RunAll(DiscoveryFaults faults)
    {
        ConcurrentBag<SimulationResult> results = [];
        ParallelOptions perCore = new() { MaxDegreeOfParallelism = Environment.ProcessorCount };
        Parallel.For(1L, (long)Seeds + 1, perCore, seed =>
        {
            FaultProfile drawn = FaultProfile.Draw((ulong)seed).Add(Fault.Membership);
            results.Add(
                Simulator.Run(
                    (ulong)seed,
                    drawn with
                    {
                        Machines = 2 + (int)(seed % 3),
                        Discovery = faults,
                    },
                    RunWithoutFaults
                )
            );
        });

        Assert.Equal(
            [],
            results
                .Where(result => result.Failure is not null)
                .OrderBy(result => result.Seed)
                .Select(result => result.Failure)
        );
        SortedDictionary<string, long> seen = new(StringComparer.Ordinal);
        foreach ((string name, long times) in results.SelectMany(result => result.CoverageHits))
        {
            seen[name] = seen.GetValueOrDefault(name) + times;
        }

        return seen;
    }
}
