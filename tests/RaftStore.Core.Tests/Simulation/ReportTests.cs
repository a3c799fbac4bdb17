using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Machines;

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
        int code = SeedBatchRunner.Run(5, 10, _output, _progress, "replay with --seed",
            seed => Made(seed, seed is 7 or 11 ? $"seed {seed}, at 3 ms: two lead" : null), CancellationToken.None);

        string[] lines = Lines();
        Assert.Equal(6, code);
        Assert.Equal(["replay: replay with --seed 7", "replay: replay with --seed 11", "2 of 10 seeds failed: 7 11"], lines[^3..]);
        Assert.Contains("FAILED: seed 7, at 3 ms: two lead", lines);
        Assert.Contains("        20  leader stepped down", lines);
        Assert.StartsWith("10 of 10 seeds, 2 failed, ", _progress.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Batch_AllHold_Returns0()
    {
        Assert.Equal(0, SeedBatchRunner.Run(1, 4, _output, _progress, "replay with --seed", seed => Made(seed, null), CancellationToken.None));
        Assert.StartsWith("every rule held in 4 runs: 60 virtual seconds in ", Lines()[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void Batch_CoveragePointNeverHit_NamesItAndReturns6()
    {
        string unmet = CoveragePoints.Expected[3];
        Dictionary<string, long> met = CoveragePoints.Expected.Where(point => point != unmet).ToDictionary(point => point, _ => 1L);

        int code = SeedBatchRunner.Run(1, CoveragePoints.MinSeeds, _output, _progress, "", seed => Made(seed, null) with { CoverageHits = met },
            CancellationToken.None);

        Assert.Equal(6, code);
        Assert.Equal(["never occurred, although a fault exists to cause it: " + unmet],
            Lines().Where(line => line.StartsWith("never", StringComparison.Ordinal)));
    }

    [Fact]
    public void Batch_Cancelled_Ends()
    {
        using CancellationTokenSource cancelled = new();
        using ManualResetEventSlim isCancelled = new();
        int runs = 0;
        Assert.Throws<OperationCanceledException>(() => SeedBatchRunner.Run(1, 1_000_000, _output, _progress, "", seed =>
        {
            int run = Interlocked.Increment(ref runs);
            if (run == 3)
            {
                cancelled.Cancel();
                isCancelled.Set();
            }
            else if (run > 3)
            {
                // The third run may be delayed while it cancels, and the token wakes those who wait for it before the loop notices.
                isCancelled.Wait();
            }

            return Made(seed, null);
        }, cancelled.Token));
        Assert.InRange(runs, 3, 3 + Environment.ProcessorCount);
    }

    [Fact]
    public void TracePrinter_RuleBroken_NamesItAndReturns6()
    {
        int code = TracePrinter.Print(9, FaultProfile.Draw(9), _output, (_, listener) =>
        {
            listener("it happens");
            return Made(9, "all of the story again");
        });

        string[] lines = Lines();
        Assert.Equal(6, code);
        Assert.Equal(["FAILED: at 3 ms: two lead", "trace hash: 0123456789abcdef"], lines[^2..]);
        Assert.Contains("it happens", lines);
        Assert.DoesNotContain(lines, line => line.Contains("again", StringComparison.Ordinal));
    }

    private static SimulationResult Made(ulong seed, string? failure)
        => new(seed, "0123456789abcdef", FaultProfile.Draw(seed), new WorkloadCounts(), new Dictionary<string, long> { ["leader stepped down"] = 2 },
            15_000, failure)
        {
            BrokenRule = failure is null ? null : "at 3 ms: two lead",
        };

    private string[] Lines() => _output.ToString().Split(Environment.NewLine, StringSplitOptions.RemoveEmptyEntries);
}
