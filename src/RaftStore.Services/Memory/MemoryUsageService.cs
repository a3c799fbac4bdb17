using RaftStore.Cluster.Overload;
using RaftStore.Node.Runtime;
using RaftStore.Services.Watches;

namespace RaftStore.Services.Memory;

/// <summary>
/// A node's memory use, in bytes. The parts are estimates. <paramref name="ResidentBytes"/> also includes the program
/// itself, its buffers, and uncollected garbage.
/// </summary>
/// <param name="ResidentBytes">The whole process.</param>
/// <param name="LimitBytes">The node's memory budget.</param>
/// <param name="Parts">
/// The memory used by each of these parts: <c>state</c>, <c>history</c>, <c>reclaimable</c>, <c>log</c>,
/// <c>requests</c>, <c>responses</c>, <c>watches</c>.
/// </param>
internal sealed record MemoryUsage(long ResidentBytes, long LimitBytes, (string Name, long Bytes)[] Parts);

/// <summary>Measures the node's memory for the status and the metrics.</summary>
internal sealed class MemoryUsageService(LocalNode host, WatchService watches)
{
    /// <summary>Measures the node's memory by part.</summary>
    public MemoryUsage Measure()
    {
        MemoryBudget budget = host.Budget;
        Replica replica = host.StartedReplica;
        (long usedBytes, long reclaimableBytes) = replica.StoreMemory;
        long historyBytes = replica.View is { UsedBytes: > 0 } view
            ? (long)(usedBytes * Math.Min(1, (double)view.HistoryBytes / view.UsedBytes))
            : 0;
        long requestBytes = budget.Transfers.ReservedBytes(MemoryUse.Request);
        return new MemoryUsage(
            Environment.WorkingSet,
            budget.TotalBytes,
            [
                ("state", usedBytes - historyBytes),
                ("history", historyBytes),
                ("reclaimable", reclaimableBytes),
                ("log", replica.Status.LogMemoryBytes),
                ("requests", requestBytes),
                ("responses", Math.Max(0, budget.Transfers.UsedBytes - requestBytes)),
                ("watches", budget.Resident.ReservedBytes(MemoryUse.Watch) + watches.BacklogBytes),
            ]
        );
    }
}
