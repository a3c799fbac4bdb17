using System.Diagnostics;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Scenarios;

namespace RaftStore.Simulation;

/// <summary>
/// Measures how much faster than real time a cluster is simulated on one thread. Each run has three nodes, 100 client
/// operations per virtual second and the seed's faults, and checks every rule.
/// </summary>
public static class SpeedBenchmark
{
    /// <summary>The default number of seeds for a measurement.</summary>
    public const ulong DefaultSeeds = 100;

    /// <summary>
    /// The configured request rate. The rate is set slightly above the target of 100 per second, to make up for clients
    /// that are stuck waiting for a failed machine.
    /// </summary>
    private const int OperationsPerSecond = 110;

    private const int Machines = 3;

    /// <summary>
    /// The number of warm-up runs, which use other seeds. The warm-up keeps about a second of JIT compilation out of
    /// the measurement.
    /// </summary>
    private const ulong WarmUpSeeds = 20;

    /// <summary>
    /// Runs <paramref name="count"/> seeds one by one, starting with <paramref name="first"/>, and prints the result.
    /// </summary>
    /// <returns>0, or 6 if a seed broke a rule.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The count is 0.</exception>
    public static int Run(ulong first, ulong count, TextWriter output)
    {
        ArgumentOutOfRangeException.ThrowIfZero(count);
        for (ulong seed = 0; seed < WarmUpSeeds; seed++)
        {
            RunOne(unchecked(first + count + seed));
        }

        Stopwatch watch = Stopwatch.StartNew();
        TimeSpan cpuBefore = Process.GetCurrentProcess().TotalProcessorTime;
        long virtualMs = 0;
        long operations = 0;
        int failed = 0;
        for (ulong seed = first; seed < first + count; seed++)
        {
            SimulationResult result = RunOne(seed);
            virtualMs += result.VirtualMs;
            operations += result.Counts.Total;
            if (result.Failure is not null)
            {
                failed++;
                output.WriteLine($"FAILED: {result.Failure}");
            }
        }

        double seconds = watch.Elapsed.TotalSeconds;
        double cpuSeconds = (Process.GetCurrentProcess().TotalProcessorTime - cpuBefore).TotalSeconds;
        output.WriteLine(
            $"{Machines} nodes, {operations * 1000.0 / virtualMs:F0} operations per virtual second, {count} runs, one thread: {virtualMs / 1000.0:F0} "
                + $"virtual seconds in {seconds:F2} s, {virtualMs / 1000.0 / seconds:F0} x real time ({cpuSeconds:F2} s of CPU: "
                + $"{virtualMs / 1000.0 / cpuSeconds:F0} x)"
        );
        return failed == 0 ? 0 : 6;
    }

    // Disable membership changes, so that the cluster keeps three members.
    private static SimulationResult RunOne(ulong seed)
    {
        FaultProfile profile = FaultProfile.Draw(seed).Without(Fault.Membership, Fault.DiskLoss);
        return Simulator.Run(
            seed,
            profile with
            {
                Machines = Machines,
                OperationsPerSecond = OperationsPerSecond,
            },
            Scenario.Cluster.Run
        );
    }
}
