using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Scenarios;

namespace RaftStore.Simulation;

/// <summary>Runs what the options of <c>scripts/simulate.sh</c> name.</summary>
internal static class CommandLine
{
    private const ulong DefaultRuns = 2000;

    /// <returns>The result of the runs; 2 if the arguments are invalid.</returns>
    public static int Run(string[] args)
    {
        Dictionary<string, ulong> numbers = [];
        Dictionary<string, string> names = [];
        for (int i = 0; i < args.Length; i += 2)
        {
            string option = args[i];
            bool needsName = option is "--scenario" or "--fault";
            if (!needsName && option is not ("--seed" or "--seeds" or "--first"))
            {
                return Refuse($"'{option}' is not an option");
            }

            if (i + 1 == args.Length)
            {
                return Refuse($"{option} needs a {(needsName ? "name" : "number")}");
            }

            if (names.ContainsKey(option) || numbers.ContainsKey(option))
            {
                return Refuse($"{option} may be given only once");
            }

            if (needsName)
            {
                names[option] = args[i + 1];
            }
            else if (
                ulong.TryParse(args[i + 1], NumberStyles.None, CultureInfo.InvariantCulture, out ulong number)
                && number < int.MaxValue
            )
            {
                numbers[option] = number;
            }
            else
            {
                return Refuse($"'{args[i + 1]}' is not a number");
            }
        }

        Scenario[] scenarios =
        [
            .. Scenario.All.Where(scenario => scenario.Name == names.GetValueOrDefault("--scenario", scenario.Name)),
        ];
        if (scenarios.Length == 0)
        {
            return Refuse($"the scenarios are {string.Join(", ", Simulator.Scenarios)}");
        }

        if (!names.TryGetValue("--fault", out string? faultName))
        {
            return Run(scenarios, fault: null, numbers);
        }

        Fault[] possible = [.. Fault.All.Where(fault => scenarios.Any(scenario => scenario.CanDraw(fault)))];
        if (faultName == "list")
        {
            Array.ForEach(possible, Console.WriteLine);
            return 0;
        }

        if (possible.FirstOrDefault(fault => fault.Name == faultName) is not { } added)
        {
            return Refuse($"the possible faults are {string.Join(", ", possible.AsEnumerable())}");
        }

        return Run([.. scenarios.Where(scenario => scenario.CanDraw(added))], added, numbers);
    }

    private static int Run(Scenario[] scenarios, Fault? fault, Dictionary<string, ulong> numbers)
    {
        if (numbers.TryGetValue("--seed", out ulong seed))
        {
            return numbers.Count > 1 ? Refuse("--seed is for a single run") : Print(scenarios[0], seed, fault);
        }

        ulong runs = numbers.GetValueOrDefault("--seeds", DefaultRuns);
        if (runs == 0)
        {
            return Refuse("--seeds must be at least 1");
        }

        SeedBatchRunner batch = new(Console.Out, Console.Error, (scenario, seed) =>
            Simulator.Run(scenario, seed, fault)
        )
        {
            AddedFault = fault,
        };
        return batch.Run(scenarios, numbers.GetValueOrDefault("--first", 1UL), runs);
    }

    private static int Print(Scenario scenario, ulong seed, Fault? fault)
    {
        FaultProfile profile = Simulator.ProfileOf(scenario, seed, fault);
        return TracePrinter.Print(seed, profile, Console.Out, listener =>
            Simulator.Run(seed, profile, scenario.Run, listener)
        );
    }

    private static int Refuse(string why)
    {
        Console.Error.WriteLine($"{why}; see scripts/simulate.sh --help");
        return 2;
    }
}
