using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using RaftStore.Simulation.Archiving;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation;

/// <summary>Prints a run as a readable trace.</summary>
public static class TracePrinter
{
    /// <summary>Runs a seed and prints each event with its virtual time, then the verdict, and the trace hash as the last line.</summary>
    /// <returns>0, or 6 if a rule was broken.</returns>
    public static int Print(ulong seed, TextWriter output)
        => Print(seed, FaultProfile.Of(seed), output, (profile, listener) => Simulator.Run(seed, profile, listener: listener));

    /// <summary>Prints a run of <see cref="Simulator.RunBackups"/> in the same way.</summary>
    internal static int PrintBackups(ulong seed, TextWriter output)
        => Print(seed, BackupRun.ProfileOf(seed), output, (_, listener) => Simulator.RunBackups(seed, listener));

    internal static int Print(ulong seed, FaultProfile profile, TextWriter output, Func<FaultProfile, Action<string>, SimulationResult> run)
    {
        output.WriteLine(
            string.Create(CultureInfo.InvariantCulture,
            $"seed {seed}: {profile.Machines} {(profile.Machines == 1 ? "machine" : "machines")} with simulated disks, network and "
            + $"clocks, called by their ids in the cluster"));
        output.WriteLine($"faults and sizes: {Describe(profile)}");
        SimulationResult result = run(profile, output.WriteLine);
        WorkloadCounts counts = result.Counts;
        if (counts.Total > 0)
        {
            output.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"clients: {counts.WritesApplied} writes applied, {counts.WritesNotApplied} not applied, {counts.WritesUnknown} with an unknown outcome; "
                    + $"{counts.ReadsCompleted} reads served, {counts.ReadsRefused} refused"));
        }

        output.WriteLine(result.BrokenRule is null
            ? string.Create(CultureInfo.InvariantCulture, $"every rule held for {result.VirtualMs / 1000.0:F1} virtual seconds")
            : $"FAILED: {result.BrokenRule}");
        output.WriteLine($"trace hash: {result.TraceHash}");
        return result.Failure is null ? 0 : 6;
    }

    /// <summary>Describes the enabled settings of a record in words: "crash every 1200 ms, drift up to 5 %, …".</summary>
    private static string Describe<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T>(T settings)
    {
        List<string> parts = [];
        foreach (PropertyInfo property in typeof(T).GetProperties(BindingFlags.Public | BindingFlags.Instance))
        {
            object? value = property.GetValue(settings);
            if (value is NetworkFaults network)
            {
                parts.Add(Describe(network));
            }
            else if (value is DiscoveryFaults discovery)
            {
                parts.Add($"bootstrapped by discovery ({Describe(discovery)})");
            }
            else if (value is ServiceProfile services)
            {
                parts.Add($"services ({Describe(services)})");
            }
            else if (value is true)
            {
                parts.Add(IdentifierFormatter.Split(property.Name));
            }
            else if (value is LinkFaultKinds troubles)
            {
                parts.Add($"network faults ({IdentifierFormatter.Of(troubles)})");
            }
            else if (value is int or long && Convert.ToInt64(value, CultureInfo.InvariantCulture) is not 0 and var number
                && property.Name != nameof(FaultProfile.Machines))
            {
                parts.Add(IdentifierFormatter.Of(property.Name, number));
            }
        }

        return string.Join(", ", parts);
    }
}
