namespace RaftStore.Mutants;

/// <summary>Switches on the mutants one by one, each in its own processes, until the simulator notices or the test named for it does.</summary>
public sealed class Hunt(string repository, HuntOptions options, TextWriter output)
{
    /// <summary>A run that is silent for this long counts as hanging. An unchanged run takes a second or two, and much longer on a busy machine.</summary>
    private static readonly TimeSpan MaxSilence = TimeSpan.FromMinutes(4);

    /// <summary>Stops a mutant that allocates endlessly. An unchanged run needs a fraction of this.</summary>
    private const string MaxHeapBytes = "0x80000000"; // 2 GiB

    private readonly Lock _gate = new();

    /// <summary>Hunts all of them, one per core at a time.</summary>
    /// <returns>0 if every mutant was noticed and the unchanged code passes; 6 otherwise.</returns>
    public async Task<int> RunAsync()
    {
        List<Finding> findings = [];
        ParallelOptions perCore = new() { MaxDegreeOfParallelism = Environment.ProcessorCount };
        await Parallel.ForEachAsync(options.Mutants, perCore, async (mutant, _) =>
        {
            Note(findings, mutant.Test is { } test ? await LookWithTestAsync(mutant, test) : await LookWithSeedsAsync(mutant));
        });

        foreach (Finding finding in options.Record ? findings.Where(one => one.Seed > 0) : [])
        {
            SeedRecord.Write(repository, finding.Mutant.Name, finding.Seed);
        }

        return Conclude(findings, await LookAtUnchangedAsync(findings));
    }

    private void Note(List<Finding> findings, Finding finding)
    {
        lock (_gate)
        {
            findings.Add(finding);
            output.WriteLine($"{(finding.IsKilled ? "killed  " : "SURVIVED")} {finding.Mutant.Name}: {finding.What}");
        }
    }

    private int Conclude(List<Finding> findings, string? falseAlarm)
    {
        if (falseAlarm is not null)
        {
            output.WriteLine($"FALSE ALARM: this also fails without any mutant: {falseAlarm}");
        }

        Finding[] late = [.. findings.Where(finding => finding.Seed > 0 && finding.Seed != finding.Mutant.Seed && !options.Anew)];
        if (late.Length > 0)
        {
            output.WriteLine("The recorded seeds of some mutants no longer notice them. To save time, record the ones that do: "
                + $"scripts/mutants.sh --record {string.Join(' ', late.Select(finding => finding.Mutant.Name))}");
        }

        Finding[] survivors = [.. findings.Where(finding => !finding.IsKilled)];
        output.WriteLine(survivors.Length == 0
            ? $"every mutant was noticed: {findings.Count}"
            : $"{survivors.Length} of {findings.Count} mutants survived: {string.Join(", ", survivors.Select(finding => finding.Mutant.Name))}");
        return survivors.Length == 0 && falseAlarm is null ? 0 : 6;
    }

    private async Task<Finding> LookWithSeedsAsync(KnownMutant mutant)
    {
        string range = $"1-{options.Within}";
        string[] seeds = options.Anew || mutant.Seed == 0 ? [range] : [$"{mutant.Seed}", range];
        Watched run = await SimulateAsync(mutant.Name, seeds);
        return run.ExitCode == 0 && !run.IsHanging
            ? new Finding(mutant, IsKilled: false, 0, $"every rule held in {options.Within} runs")
            : new Finding(mutant, IsKilled: run.Seed > 0, run.Seed, Describe(run));
    }

    private async Task<Finding> LookWithTestAsync(KnownMutant mutant, NamedTest test)
    {
        Watched run = await TestAsync(mutant.Name, [test]);
        bool hasFailed = run.Lines.Any(line => line.StartsWith("Failed!", StringComparison.Ordinal));
        return new Finding(mutant, hasFailed, 0, hasFailed ? $"{test.Name} failed" : $"{test.Name} of {test.Project} did not fail");
    }

    // If the unchanged code fails too, the failure says nothing about a mutant.
    private async Task<string?> LookAtUnchangedAsync(IReadOnlyList<Finding> findings)
    {
        string[] seeds = [.. findings.Where(finding => finding.Seed > 0).Select(finding => finding.Seed).Distinct().Order().Select(seed => $"{seed}")];
        Task<Watched>? simulation = seeds.Length > 0 ? SimulateAsync(null, seeds) : null;
        string? failed = null;
        foreach (IGrouping<string, NamedTest> tests in findings.Select(finding => finding.Mutant.Test).OfType<NamedTest>().GroupBy(test => test.Project))
        {
            Watched unchanged = await TestAsync(null, [.. tests]);
            if (unchanged.ExitCode != 0 || !unchanged.Lines.Any(line => line.StartsWith("Passed!", StringComparison.Ordinal)))
            {
                failed = $"one of {string.Join(", ", tests.Select(test => test.Name))} of {tests.Key} does not pass";
            }
        }

        return simulation is not null && await simulation is var run && (run.ExitCode != 0 || run.IsHanging) ? Describe(run) : failed;
    }

    private Task<Watched> SimulateAsync(string? mutant, IReadOnlyList<string> seeds)
    {
        string program = Path.Combine(repository, "src/RaftStore.Simulation/bin/Mutants/net10.0/RaftStore.Simulation.dll");
        return Watched.RunAsync(repository, mutant, MaxHeapBytes, MaxSilence, [program, "--until-failure", .. seeds]);
    }

    private Task<Watched> TestAsync(string? mutant, IReadOnlyList<NamedTest> tests)
    {
        string library = $"tests/{tests[0].Project}/bin/Mutants/net10.0/{tests[0].Project}.dll";
        string filter = string.Join('|', tests.Select(test => $"FullyQualifiedName~{test.Name}"));
        return Watched.RunAsync(repository, mutant, MaxHeapBytes, MaxSilence, ["test", library, "--logger", "console;verbosity=minimal", "--filter", filter]);
    }

    private static string Describe(Watched run)
    {
        string failure = run.Lines.FirstOrDefault(line => line.StartsWith("FAILED: ", StringComparison.Ordinal)) is { } failed ? failed["FAILED: ".Length..]
            : run.IsHanging ? $"seed {run.Seed}: hangs"
            : $"seed {run.Seed}: the process ended with code {run.ExitCode}: {(run.Lines.Count > 0 ? run.Lines[^1] : "")}";
        return failure.Length <= 400 ? failure : failure[..400] + "…";
    }
}
