using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Machines;

namespace RaftStore.Simulation;

/// <summary>Reports the cluster's progress once per virtual second, so that the trace shows more than faults.</summary>
internal sealed class ProgressTracer(SimulatedWorld world, Workload workload)
{
    private const long EveryUs = 1_000_000;

    private long _committed;
    private (int Applied, int NotApplied, int Unknown, int Read, int Refused) _counts;

    public void Start() => world.Events.After(EveryUs, () =>
        {
            Look();
            Start();
        });

    private void Look()
    {
        long committed = _committed;
        foreach (SimulatedMachine machine in world.Machines)
        {
            committed = Math.Max(committed, machine.Replica?.Core.CommitIndex ?? 0);
        }

        WorkloadCounts now = workload.Counts;
        (int Applied, int NotApplied, int Unknown, int Read, int Refused) counts = (
            now.WritesApplied,
            now.WritesNotApplied,
            now.WritesUnknown,
            now.ReadsCompleted,
            now.ReadsRefused
        );
        string progress =
            committed > _committed
                ? $"committed to entry {committed}, {committed - _committed} more"
                : $"nothing committed beyond entry {committed}";
        world.Trace.Print(
            $"  ({progress}; clients: {counts.Applied - _counts.Applied} writes and {counts.Read - _counts.Read} reads served, "
                + $"{counts.NotApplied - _counts.NotApplied + counts.Refused - _counts.Refused} refused, "
                + $"{counts.Unknown - _counts.Unknown} with an unknown outcome)"
        );
        (_committed, _counts) = (committed, counts);
    }
}
