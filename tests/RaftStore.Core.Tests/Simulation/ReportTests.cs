using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Scenarios;

namespace RaftStore.Simulation.Tests;

public sealed class ReportTests : IDisposable
{
    private readonly StringWriter _output = new();
    private readonly StringWriter _progress = new();

    public void Dispose()
    {
        _output.Dispose();
        _progress.Dispose();
    }

    [Fact]
    public void Batch_SomeSeedsFail_NamesThemAndReturns6()
    {
        int code = Run([Scenario.Cluster], first: 5, count: 10, seed =>
            Made(seed, seed is 7 or 11 ? $"seed {seed}, at 3 ms: two lead" : null)
        );

        string[] lines = Lines();
        const string Replay = "replay: scripts/simulate.sh --scenario cluster --seed";
        Assert.Equal(6, code);
        Assert.Equal([$"{Replay} 7", $"{Replay} 11", "2 of 10 runs failed"], lines[^3..]);
        Assert.Contains("FAILED: cluster, seed 7, at 3 ms: two lead", lines);
        Assert.Contains("        20  leader stepped down", lines);
        Assert.StartsWith("10 of 10 runs, 2 failed, ", _progress.ToString());
    }

    [Fact]
    public void Batch_AllHold_RunsTheScenariosInProportionAndReturns0()
    {
        Assert.Equal(0, Run([Scenario.Cluster, Scenario.Leases], first: 1, count: 11, seed => Made(seed, null)));
        Assert.Contains("leases, 2 seeds:", Lines());
        Assert.StartsWith("every rule held in 13 runs: 195 virtual seconds in ", Lines()[^1]);
    }

    [Theory]
    [InlineData(200, "leader paused", true)]
    [InlineData(199, "leader paused", false)]
    [InlineData(1000, "node started from a disk damaged in use", true)]
    [InlineData(999, "node started from a disk damaged in use", false)]
    public void Batch_CoveragePointNeverHit_NamesItAndReturns6IfItIsLargeEnough(ulong seeds, string unmet, bool fails)
    {
        Dictionary<string, long> met = Scenario
            .Cluster.Points.Where(point => point != unmet)
            .ToDictionary(point => point, _ => 1L);

        int code = Run([Scenario.Cluster], first: 1, seeds, seed => Made(seed, null) with { CoverageHits = met });

        string[] expected = fails ? ["never occurred in cluster, although a fault exists to cause it: " + unmet] : [];
        Assert.Equal(fails ? 6 : 0, code);
        Assert.Equal(expected, Lines().Where(line => line.StartsWith("never")));
    }

    [Fact]
    public void Batch_CheckerGivesUp_Returns6()
    {
        Dictionary<string, long> hits = new() { ["search for an order abandoned"] = 1 };

        Assert.Equal(
            6,
            Run([Scenario.Cluster], first: 1, count: 1, seed => Made(seed, null) with { CoverageHits = hits })
        );
        Assert.Contains("the checker has given up on 1 histories of cluster", Lines());
    }

    [Fact]
    public void TracePrinter_RuleBroken_NamesItAndReturns6()
    {
        int code = TracePrinter.Print(9, FaultProfile.Draw(9), _output, listener =>
        {
            listener("it happens");
            return Made(9, "all of the story again");
        });

        string[] lines = Lines();
        Assert.Equal(6, code);
        Assert.Equal(["FAILED: at 3 ms: two lead", "trace hash: 0123456789abcdef"], lines[^2..]);
        Assert.Contains("it happens", lines);
        Assert.DoesNotContain(lines, line => line.Contains("again"));
    }

    private static SimulationResult Made(ulong seed, string? failure) =>
        new(
            seed,
            "0123456789abcdef",
            FaultProfile.Draw(seed),
            new WorkloadCounts(),
            new Dictionary<string, long> { ["leader stepped down"] = 2 },
            15_000,
            failure
        )
        {
            BrokenRule = failure is null ? null : "at 3 ms: two lead",
        };

    private int Run(Scenario[] scenarios, ulong first, ulong count, Func<ulong, SimulationResult> run) =>
        new SeedBatchRunner(_output, _progress, (_, seed) => run(seed)).Run(scenarios, first, count);

    private string[] Lines() => _output.ToString().Split(Environment.NewLine, StringSplitOptions.RemoveEmptyEntries);
}
