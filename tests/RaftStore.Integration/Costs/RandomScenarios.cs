using System.Numerics;

namespace RaftStore.Integration.Costs;

/// <summary>Draws and varies valid scenarios. It knows nothing about what is expensive.</summary>
internal sealed class RandomScenarios(Random random)
{
    private static readonly Call[] Calls = Enum.GetValues<Call>();

    /// <summary>A new store, with the simplest request.</summary>
    public Scenario NewStore()
    {
        // An empty store has nothing to multiply.
        Scenario keys = Scenario.Parse($"{Call.List} {Factor.Keys}={SizeOf(Factor.Keys)}");
        Factor[] factors = [.. Scenario.StoreFactors[1..].Where(_ => random.Next(2) == 0)];
        return Fit(factors.Aggregate(keys, (drawn, factor) => drawn.With(factor, SizeOf(factor))), factors);
    }

    /// <summary>
    /// A new request on the same store. Most are transactions, which have the most factors. A request has few factors,
    /// each as large as it can be: a product shows only if all its sizes are large, and many switches hide it.
    /// </summary>
    public Scenario NewRequest(Scenario store)
    {
        Scenario simplest = store.With(random.Next(4) > 0 ? Call.Txn : Calls[random.Next(Calls.Length)]);
        Factor[] parts = [.. Scenario.Parts.Where(simplest.Allows)];
        Factor? part = parts.Length > 0 ? parts[random.Next(parts.Length)] : null;
        return Grow(
            simplest,
            [
                .. Scenario.RequestFactors.Where(factor =>
                    factor == part || random.Next(12) < (factor == Factor.RangeKeys ? 9 : 2)
                ),
            ]
        );
    }

    /// <summary>Changes a few factors. If one grows too large, others shrink to make room.</summary>
    /// <param name="changesStore">
    /// False to keep the store, which takes longer to build than most requests take to run.
    /// </param>
    public Scenario Vary(Scenario scenario, bool changesStore)
    {
        Factor[] free = [.. (changesStore ? Enum.GetValues<Factor>() : Scenario.RequestFactors).Where(scenario.Allows)];
        Factor[] used = [.. free.Where(scenario.Has)];
        for (int left = random.Next(1, 4); left > 0 && free.Length > 0; left--)
        {
            Factor[] choices = used.Length > 0 && random.Next(3) > 0 ? used : free;
            Factor factor = choices[random.Next(choices.Length)];
            int size = scenario[factor],
                max = Scenario.MaxOf(factor);
            scenario = scenario.With(
                factor,
                size == 0 ? SizeOf(factor)
                    : size == max || random.Next(2) == 0 ? size >> random.Next(1, 16)
                    : Math.Min(max, size << random.Next(1, 4))
            );
        }

        return Fit(scenario, free);
    }

    /// <summary>Makes the factors as large as the scenario allows, one after another in a random order.</summary>
    private Scenario Grow(Scenario scenario, Factor[] factors)
    {
        random.Shuffle(factors);
        return factors
            .Where(scenario.Allows)
            .Aggregate(scenario, (grown, factor) => Grow(grown, factor, Scenario.MaxOf(factor)));
    }

    private static Scenario Grow(Scenario scenario, Factor factor, int most)
    {
        while (
            scenario[factor] < most
            && scenario.With(factor, Math.Max(1, scenario[factor] * 2)) is { IsValid: true } larger
        )
        {
            scenario = larger;
        }

        return scenario;
    }

    /// <summary>
    /// Halves random sizes until the scenario is valid, and then restores those that were not to blame.
    /// </summary>
    private Scenario Fit(Scenario wanted, Factor[] free)
    {
        Scenario scenario = wanted;
        while (!scenario.IsValid)
        {
            Factor[] sizes = [.. free.Where(factor => scenario.Has(factor) && Scenario.MaxOf(factor) > 1)];
            Factor halved = sizes[random.Next(sizes.Length)];
            scenario = scenario.With(halved, scenario[halved] / 2);
        }

        return free.Aggregate(scenario, (grown, factor) => Grow(grown, factor, wanted[factor]));
    }

    /// <summary>A power of two, more often a large one.</summary>
    private int SizeOf(Factor factor)
    {
        int exponents = BitOperations.Log2((uint)Scenario.MaxOf(factor)) + 1;
        return 1 << Math.Max(random.Next(exponents), random.Next(exponents));
    }
}
