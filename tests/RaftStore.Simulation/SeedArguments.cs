namespace RaftStore.Simulation;

/// <summary>Reads the options that choose seeds: <c>--seed S</c>, or <c>[--seeds N] [--first F]</c>.</summary>
internal static class SeedArguments
{
    private const ulong DefaultRuns = 2000;

    /// <summary>Runs the seeds that the arguments name.</summary>
    /// <param name="runOne">Runs a single seed.</param>
    /// <param name="runMany">Runs a batch, given its first seed and its size.</param>
    /// <returns>The result of the run; 2 if the arguments are invalid.</returns>
    public static int Run(string[] args, Func<ulong, int> runOne, Func<ulong, ulong, int> runMany)
    {
        Dictionary<string, ulong> numbers = [];
        for (int i = 0; i < args.Length; i += 2)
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
            return numbers.Count > 1 ? Refuse("--seed is for a single run") : runOne(seed);
        }

        ulong runs = numbers.GetValueOrDefault("--seeds", DefaultRuns);
        return runs == 0 ? Refuse("--seeds must be at least 1") : runMany(numbers.GetValueOrDefault("--first", 1UL), runs);
    }

    private static int Refuse(string why)
    {
        Console.Error.WriteLine($"{why}; see scripts/simulate.sh --help");
        return 2;
    }

    private static bool TryParse(string text, out ulong number) => ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out number)
        && number < long.MaxValue / 2;
}
