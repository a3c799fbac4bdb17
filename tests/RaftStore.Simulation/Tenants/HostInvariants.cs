using System.Net;
using RaftStore.Cluster.Overload;
using RaftStore.Kv.Mvcc;
using RaftStore.Node.Watches;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Etcd;
using RaftStore.Services.Keys;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tenants;

/// <summary>
/// I17: the memory that a process holds for its clients is counted, stays within its budget, and is free again once
/// they have left. No client holds up the event loop, and no other process holds up stale reads.
/// </summary>
internal static class HostInvariants
{
    /// <summary>The least memory of an open watch, in bytes.</summary>
    private const int WatchBytes = 2 << 10;

    /// <summary>
    /// The most range checks during one hold of a store's lock: a search in a tree for each key of a reader's batch.
    /// </summary>
    private const int MaxChecksPerHold = 64 * VersionStore.ReadBatch;

    private const int StaleReadEveryMs = 100;

    /// <summary>
    /// A process notices within this many election timeouts that it is alone. A learner, or a node with a full disk,
    /// needs three.
    /// </summary>
    private const int StaleReadTimeouts = 4;

    /// <summary>Checks a running process at any time.</summary>
    public static void Check(SimulatedServices host)
    {
        MemoryBudget budget = host.Node.Budget;
        HashSet<WatchedChange> unsent = new(ReferenceEqualityComparer.Instance);
        long watches = 0;

        // A session that is ending still lists the watches that have already released their memory.
        foreach (
            EtcdWatcher watch in host.Sessions.SelectMany(session => session.Watches).Where(watch => !watch.IsEnded)
        )
        {
            unsent.UnionWith(watch.Unsent?.SelectMany(message => message.Changes) ?? []);
            watches++;
        }

        long heldBytes =
            (watches * WatchBytes) + WatchedChange.MemoryOf(unsent.Count, unsent.Sum(change => change.Bytes));
        long permittedBytes = budget.Resident.UsedBytes + budget.Transfers.UsedBytes;
        SimAssert.That(
            heldBytes <= permittedBytes,
            $"{host.Node.Id} holds {heldBytes} bytes for {watches} watches, but has permits for only {permittedBytes}"
        );
        SimAssert.That(
            permittedBytes + host.Watches.BacklogBytes <= budget.TotalBytes - budget.Shares.MaxStore,
            $"{host.Node.Id} has permits for {permittedBytes} bytes and a backlog of {host.Watches.BacklogBytes}, but its budget is {budget.TotalBytes}"
        );
    }

    /// <summary>Checks all stores of the run. A store's event loop waits while its lock is held.</summary>
    public static void CheckLocks() =>
        SimAssert.That(
            LockMeter.MostChecks <= MaxChecksPerHold,
            $"a store's lock is held for {LockMeter.MostChecks} range checks, but the limit is {MaxChecksPerHold}"
        );

    /// <summary>
    /// Sends stale reads as long as the process runs. Without a leader, it may refuse them only until it has noticed
    /// that it is alone, or while it cannot know who may read.
    /// </summary>
    public static async Task ReadStaleAsync(SimulatedServices host)
    {
        ServiceCallContext call = new(new Caller(0, null, IPAddress.Loopback), RequiredPermission.Keys);
        for (
            int refusedMs = 0;
            refusedMs <= StaleReadTimeouts * host.Settings.MaxElectionTimeoutMs;
            await host.Node.DelayAsync(StaleReadEveryMs)
        )
        {
            using ReadOutcome read = await host.Store.ReadAsync(call, new ReadConstraints(IsStale: true));
            bool mustServe =
                host.Node.StartedReplica is { Status.Leader.IsNone: true, View: not null }
                && !host.IsNewMember
                && host.Permissions.Rules is { } rules
                && (rules.IsEnabled || !rules.Accounts.Any());
            refusedMs = mustServe && read.Problem?.Type == ProblemType.NotCaughtUp ? refusedMs + StaleReadEveryMs : 0;
        }

        throw new SimulationFailureException(
            $"{host.Node.Id}, a {(host.Node.IsReadReplica ? "read replica" : "member")} without a leader, keeps refusing stale reads"
        );
    }

    /// <summary>Checks a process that has no clients any more.</summary>
    public static void CheckIdle(SimulatedServices host)
    {
        MemoryBudget budget = host.Node.Budget;
        (long, long, long) bytes = (budget.Resident.UsedBytes, budget.Transfers.UsedBytes, host.Watches.BacklogBytes);
        SimAssert.That(
            bytes == default && budget.Clients.All.All(client => client.Connections.Count == 0),
            $"{host.Node.Id} has no clients, but counts {bytes} bytes in its two pools and the backlog"
        );
        foreach (PriorityLevel level in host.Fairness.Levels)
        {
            SimAssert.That(
                level.Load is { UsedSeats: 0, Waiting: 0 },
                $"{host.Node.Id} has no clients, but its queue for {level.Name} reports {level.Load}"
            );
        }
    }
}
