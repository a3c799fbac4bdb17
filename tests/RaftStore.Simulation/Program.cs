using RaftStore.Simulation;

// scripts/simulate.sh describes the options.
return args is ["--speed"] ? SpeedBenchmark.Run(1, SpeedBenchmark.DefaultSeeds, Console.Out) : CommandLine.Run(args);
