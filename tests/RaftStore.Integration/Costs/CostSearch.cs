using System.Diagnostics;

namespace RaftStore.Integration.Costs;

/// <summary>
/// Climbs towards the requests that cost most for their size. It keeps the worst of each kind, so that one fault does
/// not hide the others.
/// </summary>
internal sealed class CostSearch(TrialRunner runner, int seed, Action<string> report)
{
    /// <summary>Most requests need no new store, so several run on each.</summary>
    private const int RequestsPerStore = 6;

    private readonly Random _random = new(seed);
    private readonly Dictionary<(Call, Factor, Resource), Trial> _worst = [];

    /// <summary>The worst trial of each kind, worst first. A score above 1 has been confirmed.</summary>
    public IEnumerable<Trial> Worst => _worst.Values.OrderByDescending(trial => trial.Score);

    /// <summary>
    /// Draws random scenarios for the first half of the time, and mostly varies the worst ones afterwards.
    /// </summary>
    public async Task SearchAsync(TimeSpan time)
    {
        RandomScenarios scenarios = new(_random);
        (Stopwatch clock, TimeSpan nextReport) = (Stopwatch.StartNew(), TimeSpan.Zero);
        while (clock.Elapsed < time)
        {
            // A request above its bound is not made any worse.
            Trial[] climbing = [.. Worst.Where(trial => trial.Score <= 1).DistinctBy(trial => trial.Scenario).Take(8)];
            bool explores = clock.Elapsed < time / 2 || climbing.Length == 0 || _random.Next(3) == 0;
            Trial? parent = explores ? null : climbing[_random.Next(climbing.Length)];
            Scenario store = scenarios.NewStore();
            for (int step = 0; step < RequestsPerStore && parent is not { Score: > 1 }; step++)
            {
                Trial[] trials = await KeepAsync(
                    parent is null
                        ? scenarios.NewRequest(store)
                        : scenarios.Vary(parent.Scenario, changesStore: step % 2 == 0)
                );
                parent =
                    parent is not null && trials[(int)parent.Resource] is var child && child.Score > parent.Score
                        ? child
                        : parent;
            }

            if (clock.Elapsed >= nextReport)
            {
                report($"{clock.Elapsed.TotalSeconds:F0} s, {runner.Runs} requests. {Worst.First()}");
                nextReport += TimeSpan.FromSeconds(15);
            }
        }
    }

    /// <summary>
    /// Removes factors and then makes them smaller, as long as the request stays above its bound or, if it is below,
    /// nearly as expensive.
    /// </summary>
    public async Task<Trial> ShrinkAsync(Trial trial, TimeSpan time)
    {
        double threshold = trial.Score > 1 ? 1 : trial.Score * 0.75;
        Stopwatch clock = Stopwatch.StartNew();
        foreach (int divisor in (int[])[int.MaxValue, 16, 4, 2])
        {
            // The request's factors come first, because they need no new store.
            foreach (Factor factor in trial.Scenario.Used.Reverse().TakeWhile(_ => clock.Elapsed < time))
            {
                Scenario smaller = trial.Scenario.With(factor, trial.Scenario[factor] / divisor);
                if (smaller.IsValid && (divisor == int.MaxValue || smaller.Has(factor)))
                {
                    Trial tried = await runner.ConfirmAsync(
                        await runner.RunAsync(smaller, trial.Resource),
                        threshold,
                        repeats: 1
                    );
                    trial = tried.Score > threshold ? tried : trial;
                }
            }
        }

        return trial;
    }

    private async Task<Trial[]> KeepAsync(Scenario scenario)
    {
        Trial[] trials = await runner.RunAsync(scenario);
        foreach (Resource resource in Enum.GetValues<Resource>())
        {
            (Call, Factor, Resource) kind = (scenario.Call, Scenario.Parts.MaxBy(part => scenario[part]), resource);
            double record = _worst.GetValueOrDefault(kind)?.Score ?? 0;
            if (record > 1 || trials[(int)resource].Score <= record)
            {
                continue;
            }

            Trial trial = trials[(int)resource] = await runner.ConfirmAsync(trials[(int)resource]);
            _worst[kind] = trial.Score >= record ? trial : _worst[kind];
            if (trial.Score > 1)
            {
                report($"Found: {trial}");
            }
        }

        return trials;
    }
}
