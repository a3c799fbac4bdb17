namespace RaftStore.Mutants;

/// <summary>Switches on the mutants one by one, each in its own processes, until the simulator notices or the test named for it does.</summary>
public sealed class MutantRunner(string repository, RunOptions options, TextWriter output)
{
    /// <summary>A run that is silent for this long counts as hanging. An unchanged run takes a second or two, and much longer on a busy machine.</summary>
    private static readonly TimeSpan MaxSilence = TimeSpan.FromMinutes(4);

    /// <summary>Stops a mutant that allocates endlessly. An unchanged run needs a fraction of this.</summary>
    private const string MaxHeapBytes = "0x80000000"; // 2 GiB

    private readonly Lock _gate = new();

    /// <summary>Runs all of them, one per core at a time.</summary>
    /// <returns>0 if every mutant was noticed and the unchanged code passes; 6 otherwise.</returns>
    public async Task<int> RunAsync()
    {
        List<MutantResult> results = [];
        ParallelOptions perCore = new() { MaxDegreeOfParallelism = Environment.ProcessorCount };
        await Parallel.ForEachAsync(options.Mutants, perCore, async (mutant, _) =>
        {
            Report(results, mutant.Test is { } test ? await RunTestAsync(mutant, test) : await RunSeedsAsync(mutant));
        });

        foreach (MutantResult result in options.Record ? results.Where(one => one.Seed > 0) : [])
        {
            SeedRecord.Write(repository, result.Mutant.Name, result.Seed);
        }

        return Summarize(results, await RunBaselineAsync(results));
    }

    private void Report(List<MutantResult> results, MutantResult result)
    {
        lock (_gate)
        {
            results.Add(result);
            output.WriteLine($"{(result.IsKilled ? "killed  " : "SURVIVED")} {result.Mutant.Name}: {result.What}");
        }
    }

    private int Summarize(List<MutantResult> results, string? baselineFailure)
    {
        if (baselineFailure is not null)
        {
            output.WriteLine($"FALSE ALARM: this also fails without any mutant: {baselineFailure}");
        }

        MutantResult[] late = [.. results.Where(result => result.Seed > 0 && result.Seed != result.Mutant.Seed && !options.Anew)];
        if (late.Length > 0)
        {
            output.WriteLine("The recorded seeds of some mutants no longer notice them. To save time, record the ones that do: "
                + $"scripts/mutants.sh --record {string.Join(' ', late.Select(result => result.Mutant.Name))}");
        }

        MutantResult[] survivors = [.. results.Where(result => !result.IsKilled)];
        output.WriteLine(survivors.Length == 0
            ? $"every mutant was noticed: {results.Count}"
            : $"{survivors.Length} of {results.Count} mutants survived: {string.Join(", ", survivors.Select(result => result.Mutant.Name))}");
        return survivors.Length == 0 && baselineFailure is null ? 0 : 6;
    }

    private async Task<MutantResult> RunSeedsAsync(KnownMutant mutant)
    {
        string range = $"1-{options.Within}";
        string[] seeds = options.Anew || mutant.Seed == 0 ? [range] : [$"{mutant.Seed}", range];
        ProcessResult run = await SimulateAsync(mutant.Name, seeds);
        return run.ExitCode == 0 && !run.IsHanging
            ? new MutantResult(mutant, IsKilled: false, 0, $"every rule held in {options.Within} runs")
            : new MutantResult(mutant, IsKilled: run.Seed > 0, run.Seed, Describe(run));
    }

    private async Task<MutantResult> RunTestAsync(KnownMutant mutant, NamedTest test)
    {
        ProcessResult run = await TestAsync(mutant.Name, [test]);
        bool hasFailed = run.Lines.Any(line => line.EndsWith("[FAIL]", StringComparison.Ordinal));
        return new MutantResult(mutant, hasFailed, 0, hasFailed ? $"{test.Name} failed" : $"{test.Name} of {test.Project} did not fail");
    }

    // If the unchanged code fails too, the failure says nothing about a mutant.
    private async Task<string?> RunBaselineAsync(IReadOnlyList<MutantResult> results)
    {
        string[] seeds = [.. results.Where(result => result.Seed > 0).Select(result => result.Seed).Distinct().Order().Select(seed => $"{seed}")];
        Task<ProcessResult>? simulation = seeds.Length > 0 ? SimulateAsync(null, seeds) : null;
        string? failed = null;
        foreach (IGrouping<string, NamedTest> tests in results.Select(result => result.Mutant.Test).OfType<NamedTest>().GroupBy(test => test.Project))
        {
            ProcessResult unchanged = await TestAsync(null, [.. tests]);
            if (unchanged.ExitCode != 0)
            {
                failed = $"one of {string.Join(", ", tests.Select(test => test.Name))} of {tests.Key} does not pass";
            }
        }

        return simulation is not null && await simulation is var run && (run.ExitCode != 0 || run.IsHanging) ? Describe(run) : failed;
    }

    private Task<ProcessResult> SimulateAsync(string? mutant, IReadOnlyList<string> seeds)
    {
        string program = Path.Combine(repository, "tests/RaftStore.Simulation/bin/Mutants/net10.0/RaftStore.Simulation.dll");
        return ProcessResult.RunAsync(repository, mutant, MaxHeapBytes, MaxSilence, [program, "--until-failure", .. seeds]);
    }

    // Runs the test program directly, because "dotnet test" would start three more processes for each mutant.
    private Task<ProcessResult> TestAsync(string? mutant, IReadOnlyList<NamedTest> tests)
    {
        string library = $"tests/{tests[0].Project}/bin/Mutants/net10.0/{tests[0].Project}.dll";
        return ProcessResult.RunAsync(repository, mutant, MaxHeapBytes, MaxSilence,
            [library, "-noColor", "-noAutoReporters", "-stopOnFail", .. tests.SelectMany(test => new[] { "-method", $"*{test.Name}" })]);
    }

    private static string Describe(ProcessResult run)
    {
        string failure = run.Lines.FirstOrDefault(line => line.StartsWith("FAILED: ", StringComparison.Ordinal)) is { } failed ? failed["FAILED: ".Length..]
            : run.IsHanging ? $"seed {run.Seed}: hangs"
            : $"seed {run.Seed}: the process ended with code {run.ExitCode}: {(run.Lines.Count > 0 ? run.Lines[^1] : "")}";
        return failure.Length <= 400 ? failure : failure[..400] + "…";
    }
}
