namespace RaftStore.Integration.Costs;

/// <summary>No request may take much more than its size and the node's estimate explain. docs/verification.md describes the search.</summary>
public sealed class CostTests(ITestOutputHelper output)
{
    /// <summary>Half the default, which keeps each admitted request short.</summary>
    private const int SearchCostLimit = 1_500_000;

    /// <summary>The most findings that are shrunk, so that each gets some time.</summary>
    private const int MaxShrunk = 4;

    /// <summary>Small scenarios that once took far more than their size, or that <c>SCENARIO</c> names.</summary>
    public static TheoryData<string> Known => Environment.GetEnvironmentVariable("SCENARIO") is { } text ? [.. text.Split(';')] :
    [
        "Txn Keys=16384 Compares=128 Puts=1 RangeKeys=16384",
        "Txn Keys=4096 Prefixes=2 LeasedKeys=4096 Puts=512 WithLease=1",
    ];

    [Theory]
    [MemberData(nameof(Known))]
    public async Task KnownRequest_OnRealNodes_StaysWithinItsBounds(string scenario)
    {
        using CostMeter meter = new(Environment.GetEnvironmentVariable("SCENARIO") is null ? 20_000 : SearchCostLimit);
        List<Trial> trials = [];
        foreach (Trial trial in await meter.RunAsync(Scenario.Parse(scenario)))
        {
            trials.Add(await meter.ConfirmAsync(trial));
        }

        output.WriteLine(string.Join('\n', trials));
        Assert.DoesNotContain(trials, trial => trial.Score > 1);
    }

    [Fact]
    public async Task RandomRequests_OnRealNodes_StayWithinTheirBounds()
    {
        Assert.SkipUnless(Environment.GetEnvironmentVariable("SCENARIO") is null, "SCENARIO names the requests to measure.");
        (int seed, TimeSpan time) = (Knobs.Seed, TimeSpan.FromSeconds(Knobs.Number("SEARCH_SECONDS") ?? 300));
        using CostMeter meter = new(SearchCostLimit);
        CostSearch search = new(meter, seed, output.WriteLine);
        await search.SearchAsync(time * 0.75);

        Trial[] found = [.. search.Worst.Where(trial => trial.Score > 1).DistinctBy(trial => trial.Scenario)];
        Trial[] worst = found.Length > 0 ? [.. found.Take(MaxShrunk)] : [search.Worst.First()];
        List<Trial> shrunk = [];
        foreach (Trial trial in worst)
        {
            shrunk.Add(await search.ShrinkAsync(trial, time * 0.25 / worst.Length));
        }

        output.WriteLine($"SEED={seed}: {meter.Runs} requests. Deleting a key takes {meter.KeyMs * 1000:F1} µs. The worst for each resource:");
        output.WriteLine(string.Join('\n', search.Worst.DistinctBy(trial => trial.Resource)));
        output.WriteLine($"Shrunk:\n{string.Join('\n', shrunk)}");
        Assert.True(found.Length == 0, $"SEED={seed}. Repeat one with SCENARIO='…':\n{string.Join('\n', shrunk.Concat(found.Skip(MaxShrunk)))}");
        Assert.True(meter.Refusals.Count < meter.Runs / 4, $"Too few requests were admitted:\n{string.Join('\n', meter.Refusals.Distinct())}");
        output.WriteLine($"{meter.Refusals.Count} refusals:\n{string.Join('\n', meter.Refusals.Distinct().Take(10))}");
    }
}
