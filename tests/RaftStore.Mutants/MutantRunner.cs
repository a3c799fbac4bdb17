using System.Collections.Concurrent;

namespace RaftStore.Mutants;

/// <summary>Switches on the mutants one by one, until the simulator notices or the test named for it does.</summary>
public sealed class MutantRunner(string repository, IReadOnlyList<KnownMutant> mutants, TextWriter output) : IDisposable
{
    /// <summary>
    /// Most mutants need a dozen seeds, and a few over a hundred. Every change to the product changes what they draw.
    /// </summary>
    private const ulong MaxSeeds = 600;

    private const int MaxFailureLength = 400;

    /// <summary>The workers that run no trial now, by their program.</summary>
    private readonly ConcurrentDictionary<string, ConcurrentStack<Worker>> _idle = [];

    /// <summary>The trial that noticed each mutant.</summary>
    private readonly ConcurrentDictionary<KnownMutant, Trial> _noticed = [];

    private readonly ConcurrentQueue<string> _falseAlarms = [];

    /// <summary>Runs all of them, one per core at a time.</summary>
    /// <returns>0 if every mutant was noticed and the unchanged code passes; 6 otherwise.</returns>
    public async Task<int> RunAsync()
    {
        ParallelOptions perCore = new() { MaxDegreeOfParallelism = Environment.ProcessorCount };
        await Parallel.ForEachAsync(mutants, perCore, (mutant, _) => SearchAsync(mutant));

        // If the unchanged code fails too, the failure says nothing about a mutant. The same workers run it, in case a
        // mutant has left damage in one.
        await Parallel.ForEachAsync(_noticed.Values.Distinct(), perCore, (trial, _) => RunUnchangedAsync(trial));
        if (!_falseAlarms.IsEmpty)
        {
            await output.WriteLineAsync(string.Join('\n', _falseAlarms));
            return 6;
        }

        return Summarize();
    }

    public void Dispose()
    {
        foreach (Worker worker in _idle.Values.SelectMany(workers => workers))
        {
            worker.Dispose();
        }
    }

    private async ValueTask SearchAsync(KnownMutant mutant)
    {
        foreach (Trial trial in TrialsOf(mutant))
        {
            string? failure = await RunAsync(trial, mutant.Name);
            if (failure is not null)
            {
                _noticed[mutant] = trial;
                await output.WriteLineAsync(
                    $"killed   {mutant.Name}: {failure[..Math.Min(failure.Length, MaxFailureLength)]}"
                );
                return;
            }
        }

        await output.WriteLineAsync($"SURVIVED {mutant.Name}: {mutant.Test?.Name ?? $"{MaxSeeds} seeds"} passed");
    }

    private static IEnumerable<Trial> TrialsOf(KnownMutant mutant)
    {
        if (mutant.Test is not null)
        {
            yield return Trial.Of(mutant.Test);
            yield break;
        }

        for (ulong seed = 1; seed <= MaxSeeds; seed++)
        {
            yield return Trial.Of(mutant.Scenario, seed);
        }
    }

    private async ValueTask RunUnchangedAsync(Trial trial)
    {
        string? failure = await RunAsync(trial, mutant: null);
        if (failure is not null)
        {
            _falseAlarms.Enqueue(
                $"FALSE ALARM: this also fails without any mutant: {trial.Program} {trial.Arguments}: {failure}"
            );
        }
    }

    private async Task<string?> RunAsync(Trial trial, string? mutant)
    {
        ConcurrentStack<Worker> idle = _idle.GetOrAdd(trial.Program, _ => []);
        if (!idle.TryPop(out Worker? worker))
        {
            worker = new Worker(repository, trial.Program);
        }

        string? failure = await worker.RunAsync(trial, mutant);
        idle.Push(worker);
        return failure;
    }

    private int Summarize()
    {
        string[] survivors = [.. mutants.Except(_noticed.Keys).Select(mutant => mutant.Name)];
        if (survivors.Length > 0)
        {
            output.WriteLine($"{survivors.Length} of {mutants.Count} mutants survived: {string.Join(", ", survivors)}");
            return 6;
        }

        output.WriteLine($"every mutant was noticed: {_noticed.Count}");
        return 0;
    }
}
