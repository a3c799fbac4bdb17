using RaftStore.ClientSimulation;
using RaftStore.Simulation;

// Usage: RaftStore.ClientSimulation --seed S                 prints the trace of one run
//        RaftStore.ClientSimulation [--seeds N] [--first F]  runs many seeds and reports the failures
return SeedArguments.Run(
    args,
    seed => TracePrinter.Print(seed, ClientRun.ProfileOf(seed), Console.Out, (_, listener) => ClientSimulator.Run(seed, listener)),
    (first, runs) => SeedBatchRunner.Run(first, runs, Console.Out, Console.Error, "scripts/simulate.sh --client --seed",
        seed => ClientSimulator.Run(seed), ClientSimulator.CoveragePoints, CancellationToken.None));
