using RaftStore.Simulation;
using RaftStore.Simulation.Applications;

// Usage: RaftStore.Simulation [--backups] --seed S                 prints the trace of one run
//        RaftStore.Simulation [--backups] [--seeds N] [--first F]  runs many seeds and reports the failures
//        RaftStore.Simulation --until-failure S|S-S …              runs these seeds one by one, and stops at the first failure; for scripts/mutants.sh
//        RaftStore.Simulation --speed                              measures how fast three nodes are simulated
return args switch
{
    ["--until-failure", _, ..] => SeedRunner.Run(args[1..], Console.Out),
    ["--speed"] => SpeedBenchmark.Run(1, SpeedBenchmark.DefaultSeeds, Console.Out),
    ["--backups", ..] => SeedArguments.Run(args[1..], seed => TracePrinter.PrintBackups(seed, Console.Out),
        (first, runs) => SeedBatchRunner.RunBackups(first, runs, Console.Out, Console.Error, "scripts/simulate.sh --backups --seed")),
    ["--client", ..] => SeedArguments.Run(args[1..],
        seed => TracePrinter.Print(seed, ClientRun.ProfileOf(seed), Console.Out, (_, listener) => ClientSimulator.Run(seed, listener)),
        (first, runs) => SeedBatchRunner.Run(first, runs, Console.Out, Console.Error, "scripts/simulate.sh --client --seed",
            seed => ClientSimulator.Run(seed), ClientSimulator.CoveragePoints, CancellationToken.None)),
    _ => SeedArguments.Run(args, seed => TracePrinter.Print(seed, Console.Out),
        (first, runs) => SeedBatchRunner.Run(first, runs, Console.Out, Console.Error, "scripts/simulate.sh --seed")),
};
