using RaftStore.Cluster.Limits;
using RaftStore.Node.Fairness;
using RaftStore.Node.Watches;
using RaftStore.Services.Etcd;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tenants;

/// <summary>I17: the memory that a process holds for its clients is counted, stays within its budget, and is free again once they have left.</summary>
internal static class HostInvariants
{
    /// <summary>The least memory of an open watch, in bytes.</summary>
    private const int WatchBytes = 2 << 10;

    /// <summary>Checks a running process at any time.</summary>
    public static void Check(SimulatedHost host)
    {
        MemoryBudget budget = host.Budget;
        HashSet<WatchedChange> unsent = new(ReferenceEqualityComparer.Instance);
        long watches = 0;

        // A session that is ending still lists the watches that have already released their memory.
        foreach (EtcdWatcher watch in host.Sessions.SelectMany(session => session.Watches).Where(watch => !watch.Ended.IsCancellationRequested))
        {
            unsent.UnionWith(watch.Unsent.SelectMany(message => message.Changes));
            watches++;
        }

        long heldBytes = (watches * WatchBytes) + WatchedChange.MemoryOf(unsent.Count, unsent.Sum(change => change.Bytes));
        long permittedBytes = budget.Responses.UsedBytes + budget.Watches.UsedBytes + budget.Streams.UsedBytes;
        SimAssert.That(heldBytes <= permittedBytes, $"{host.Id} holds {heldBytes} bytes for {watches} watches, but has permits for only {permittedBytes}");
        SimAssert.That(permittedBytes + host.Watches.BacklogBytes <= budget.TotalBytes - budget.MaxStoreBytes,
            $"{host.Id} has permits for {permittedBytes} bytes and a backlog of {host.Watches.BacklogBytes}, but its budget is {budget.TotalBytes}");
    }

    /// <summary>Checks a process that has no clients any more.</summary>
    public static void CheckIdle(SimulatedHost host)
    {
        MemoryBudget budget = host.Budget;
        (long, long, long, long) bytes = (budget.Responses.UsedBytes, budget.Watches.UsedBytes, budget.Streams.UsedBytes, host.Watches.BacklogBytes);
        SimAssert.That(bytes == default, $"{host.Id} has no clients, but counts {bytes} bytes for responses, history, streams and the backlog");
        foreach (PriorityLevel level in host.Fairness.Levels)
        {
            SimAssert.That(level.Load is { UsedSeats: 0, Waiting: 0 }, $"{host.Id} has no clients, but its queue for {level.Name} reports {level.Load}");
        }
    }
}
