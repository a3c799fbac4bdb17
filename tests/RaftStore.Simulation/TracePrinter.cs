using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation;

/// <summary>Prints a run as a readable trace.</summary>
public static class TracePrinter
{
    /// <summary>
    /// Runs a seed and prints each event with its virtual time, then the verdict, and the trace hash as the last line.
    /// </summary>
    /// <returns>0, or 6 if a rule was broken.</returns>
    public static int Print(
        ulong seed,
        FaultProfile profile,
        TextWriter output,
        Func<Action<string>, SimulationResult> run
    )
    {
        output.WriteLine(
            $"seed {seed}: {profile.Machines} {(profile.Machines == 1 ? "machine" : "machines")} with simulated disks, network and "
                + $"clocks, called by their ids in the cluster"
        );
        output.WriteLine($"faults and sizes: {Describe(profile)}");
        SimulationResult result = run(output.WriteLine);
        WorkloadCounts counts = result.Counts;
        if (counts.Total > 0)
        {
            output.WriteLine(
                $"clients: {counts.WritesApplied} writes applied, {counts.WritesNotApplied} not applied, {counts.WritesUnknown} with an unknown outcome; "
                    + $"{counts.ReadsCompleted} reads served, {counts.ReadsRefused} refused"
            );
        }

        output.WriteLine(
            result.BrokenRule is null
                ? $"every rule held for {result.VirtualMs / 1000.0:F1} virtual seconds"
                : $"FAILED: {result.BrokenRule}"
        );
        output.WriteLine($"trace hash: {result.TraceHash}");
        return result.Failure is null ? 0 : 6;
    }

    /// <summary>Describes a profile in words.</summary>
    public static string Describe(FaultProfile profile)
    {
        IEnumerable<string> faults = Fault
            .All.Where(profile.Has)
            .Select(fault => $"{fault} ({profile.MeanMs(fault)} ms)");
        return string.Join(", ", faults.Append(DescribeSettings(profile)));
    }

    /// <summary>Describes the enabled settings of a record in words: "zones 2, drift up to 5 %, …".</summary>
    private static string DescribeSettings<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T
    >(T settings)
    {
        List<string> parts = [];
        foreach (PropertyInfo property in typeof(T).GetProperties(BindingFlags.Public | BindingFlags.Instance))
        {
            object? value = property.GetValue(settings);
            if (value is NetworkFaults network)
            {
                parts.Add(DescribeSettings(network));
            }
            else if (value is DiscoveryFaults discovery)
            {
                parts.Add($"bootstrapped by discovery ({DescribeSettings(discovery)})");
            }
            else if (value is ServiceProfile services)
            {
                parts.Add($"services ({DescribeSettings(services)})");
            }
            else if (value is true)
            {
                parts.Add(IdentifierFormatter.Split(property.Name));
            }
            else if (value is LinkFaultKinds troubles && troubles != LinkFaultKinds.None)
            {
                parts.Add($"network faults ({IdentifierFormatter.Of(troubles)})");
            }
            else if (
                value is int or long
                && Convert.ToInt64(value, CultureInfo.InvariantCulture) is not 0 and var number
                && property.Name != nameof(FaultProfile.Machines)
            )
            {
                parts.Add(IdentifierFormatter.Of(property.Name, number));
            }
        }

        return string.Join(", ", parts);
    }
}
