using RaftStore.Simulation;

// Usage: RaftStore.Simulation --seed S   prints the trace of one run RaftStore.Simulation [--seeds N] [--first F]   runs many seeds and reports the failures
// RaftStore.Simulation --until-failure S|S-S …   runs these seeds one by one, and stops at the first failure; for scripts/mutants.sh RaftStore.Simulation
// --speed   measures how fast three nodes are simulated

const ulong DefaultRuns = 2000;
switch (args)
{
    case ["--until-failure", _, ..]:
        return SeedRunner.Run(args[1..], Console.Out);
    case ["--speed"]:
        return SpeedBenchmark.Run(1, SpeedBenchmark.DefaultSeeds, Console.Out);
}

Dictionary<string, ulong> numbers = [];
bool hasBackups = args is ["--backups", ..];
for (int i = hasBackups ? 1 : 0; i < args.Length; i += 2)
{
    if (args[i] is not ("--seed" or "--seeds" or "--first"))
    {
        return Refuse($"'{args[i]}' is not an option");
    }

    if (i + 1 == args.Length)
    {
        return Refuse($"{args[i]} needs a number");
    }

    if (!TryParse(args[i + 1], out ulong number))
    {
        return Refuse($"'{args[i + 1]}' is not a number");
    }

    numbers[args[i]] = number;
}

if (numbers.TryGetValue("--seed", out ulong seed))
{
    return numbers.Count > 1 ? Refuse("--seed is for a single run")
        : hasBackups ? TracePrinter.PrintBackups(seed, Console.Out) : TracePrinter.Print(seed, Console.Out);
}

ulong runs = numbers.GetValueOrDefault("--seeds", DefaultRuns);
ulong first = numbers.GetValueOrDefault("--first", 1UL);
return runs == 0 ? Refuse("--seeds must be at least 1")
    : hasBackups ? SeedBatchRunner.RunBackups(first, runs, Console.Out, Console.Error, "scripts/simulate.sh --backups --seed")
    : SeedBatchRunner.Run(first, runs, Console.Out, Console.Error, "scripts/simulate.sh --seed");

static int Refuse(string why)
{
    Console.Error.WriteLine($"{why}; see scripts/simulate.sh --help");
    return 2;
}

static bool TryParse(string text, out ulong number) => ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out number)
    && number < long.MaxValue / 2;
