namespace RaftStore.Integration.Costs;

/// <summary>One scenario's result for one resource.</summary>
/// <param name="Score">See <see cref="Usage.Score"/>.</param>
internal sealed record Trial(Scenario Scenario, Resource Resource, double Score, Usage Usage)
{
    public override string ToString() => $"{Resource} at {Score:P0} of its bound: {Scenario}\n    {Usage}";
}

/// <summary>Scores scenarios against a reference request on the same machine.</summary>
/// <param name="costLimit">The setting <c>requestCostMax</c> under which they run.</param>
internal sealed class TrialRunner(int costLimit) : IDisposable
{
    /// <summary>A delete is the most work that the meter counts as one key.</summary>
    private static readonly Scenario Reference = Scenario.Parse("Delete Keys=16384 RangeKeys=16384");

    private MeteredCluster? _cluster;

    /// <summary>The CPU time of the reference request for each key; 0 before the first trial.</summary>
    public double KeyMs { get; private set; }

    public int Runs { get; private set; }

    /// <summary>The errors of the requests that were not admitted.</summary>
    public List<string> Refusals { get; } = [];

    /// <summary>Runs a scenario once, and returns a trial for each resource.</summary>
    public async Task<Trial[]> RunAsync(Scenario scenario)
    {
        if (KeyMs == 0)
        {
            Usage[] references = [await UseAsync(Reference), await UseAsync(Reference), await UseAsync(Reference)];
            Assert.All(references, reference => Assert.Null(reference.Refusal));
            KeyMs = references.Min(reference => reference.CpuMs) / Reference.Keys;
        }

        Usage usage = await UseAsync(scenario);
        Runs++;
        Refusals.AddRange(usage.Refusal is null ? [] : [usage.Refusal]);
        return
        [
            .. Enum.GetValues<Resource>()
                .Select(resource => new Trial(scenario, resource, usage.Score(resource, scenario, KeyMs), usage)),
        ];
    }

    public async Task<Trial> RunAsync(Scenario scenario, Resource resource) =>
        (await RunAsync(scenario))[(int)resource];

    /// <summary>
    /// Repeats a trial while it scores above the threshold, and returns the best result. Noise, such as a snapshot,
    /// only ever adds.
    /// </summary>
    public async Task<Trial> ConfirmAsync(Trial trial, double threshold = 1, int repeats = 3)
    {
        for (; repeats > 0 && trial.Score > threshold; repeats--)
        {
            Trial again = await RunAsync(trial.Scenario, trial.Resource);
            trial = again.Score < trial.Score ? again : trial;
        }

        return trial;
    }

    public void Dispose() => _cluster?.Dispose();

    private async Task<Usage> UseAsync(Scenario scenario)
    {
        if (_cluster is null || _cluster.IsBloated)
        {
            _cluster?.Dispose();
            _cluster = new MeteredCluster(costLimit);
            await _cluster.StartAsync();
        }

        try
        {
            return await _cluster.RunAsync(scenario);
        }
        catch (Exception failure)
        {
            throw new InvalidOperationException($"The nodes failed during {scenario}\n{_cluster.Logs}", failure);
        }
    }
}
