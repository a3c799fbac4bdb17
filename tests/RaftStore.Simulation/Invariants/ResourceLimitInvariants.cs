using RaftStore.Node.Loop;
using RaftStore.Node.Reads;
using RaftStore.Node.Runtime;
using RaftStore.Node.Snapshots;
using RaftStore.Node.Writes;
using RaftStore.Raft.Core;
using RaftStore.Raft.Replication;
using RaftStore.Raft.State;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// I12: every queue, table and buffer stays within its limit. A run is too short to reach the larger limits, so the
/// check also compares each usage counter with the objects that it counts. Recounting reveals leaks and double counting
/// long before a counter reaches its limit.
/// </summary>
internal static class ResourceLimitInvariants
{
    /// <summary>
    /// The maximum number of bytes that may wait to be written to the log, in a run without hostile clients. The limit
    /// is the combined size of the active segment, all recycled segments and one extra segment.
    /// </summary>
    private static readonly long MaxLogBytes =
        (SimulatedMachine.Wal.MaxRecycledSegments + 2) * SimulatedMachine.Wal.SegmentBytes;

    /// <summary>Called after an iteration of a machine's event loop.</summary>
    public static void Check(SimulatedMachine machine, FaultProfile profile)
    {
        Replica replica = machine.Replica!;
        CheckCore(machine.Id, replica.Core);
        CheckInput(machine.Id, replica.InputQueueStats, replica.EventLoopStats, replica.Options);

        // After a long pause, a follower gets the leader's whole window at once.
        long windowBytes = profile.HasLastingFaults ? replica.Core.Options.MaxInflightBytes : 0;
        CheckLoop(
            machine.Id,
            replica.EventLoopStats,
            machine.Services?.Node.Budget.Shares.Unapplied ?? (MaxLogBytes + windowBytes)
        );
        Check(machine.Id, "waiting snapshot chunks", replica.SnapshotWorker.WaitingChunks, SnapshotWorker.MaxChunks);
        foreach (Progress follower in replica.Core.Followers)
        {
            CheckWindow(machine.Id, follower, replica.Core.Options);
            Check(
                machine.Id,
                $"bytes read from disk for {follower.Id}",
                follower.Fetched.Bytes,
                (2L * replica.Core.Options.LogFetchBytes) + EntryBatch.MaxLengthBytes
            );
        }
    }

    /// <summary>
    /// Called when a starting node has read its disk. Startup must not need more memory than the running node did.
    /// Startup may keep a log entry in memory only if the entry can still be truncated, or if a follower may need it.
    /// </summary>
    public static void CheckStart(NodeId id, RecoveredNode recovered)
    {
        RecoveredLog found = recovered.Found;
        SimAssert.That(
            found.CommitIndex == found.Base.Index && recovered.Start.Initial.Applied == found.Base,
            $"{id} starts with entry {recovered.Start.Initial.Applied} applied and a log from {found.Base} on, but only {found.CommitIndex} is "
                + $"known to be committed"
        );
        Check(
            id,
            "bytes of applied entries at its start",
            recovered
                .Start.Initial.Batches.Take(recovered.Start.Initial.Batches.Count - found.Batches.Count)
                .Sum(batch => (long)batch.LengthBytes),
            RaftOptions.DefaultCatchUpBytes
        );
    }

    private static void CheckCore(NodeId id, RaftNode core)
    {
        RaftLog log = core.Log;

        // Entries that are not yet on this node's disk stay in memory, even if they exceed the CatchUpBytes limit.
        bool mustKeep = log.Count > 0 && log[0].LastIndex > core.DurableIndex;
        Check(id, "bytes of applied entries that are kept", mustKeep ? 0 : log.AppliedBytes, core.Options.CatchUpBytes);
        Check(id, "reads waiting for a confirmation", core.ReadsWaiting, core.Options.MaxPendingReads);

        // UnappliedBytes must be zero when all entries are applied, because the leader rejects proposals when this
        // counter exceeds MaxUnappliedBytes. MaxUnappliedBytes does not apply to entries from earlier terms, the
        // leader's first entry, or configuration entries.
        bool isAllApplied = log.AppliedIndex == log.Last.Index;
        SimAssert.That(
            (log.UnappliedBytes == 0) == isAllApplied && log.UnappliedBytes >= 0,
            $"{id} has applied {log.AppliedIndex} of a log up to {log.Last} and counts {log.UnappliedBytes} bytes unapplied"
        );
        if (core.Role == RaftRole.Leader)
        {
            Check(
                id,
                "bytes not applied",
                log.UnappliedBytes,
                core.Options.MaxUnappliedBytes + EntryBatch.MaxLengthBytes
            );
        }
    }

    private static void CheckWindow(NodeId id, Progress follower, RaftOptions options)
    {
        InflightWindow window = follower.Inflight;
        bool isWithin =
            window.InTransit <= options.MaxInflightMessages
            && window.Bytes >= 0
            && (window.Bytes <= options.MaxInflightBytes || window.Count == 1);
        SimAssert.That(
            isWithin
                && (window.Count == 0) == (window.Bytes == 0)
                && (window.Count == 0 || follower.State == ProgressState.Replicate),
            $"{id} has {window.Count} messages of {window.Bytes} bytes in flight to {follower.Id}, {window.InTransit} of them perhaps on the way, in state "
                + $"{follower.State}; the limits are {options.MaxInflightMessages} and {options.MaxInflightBytes}"
        );
    }

    // Between loop iterations, every accepted request is in exactly one queue or table.
    private static void CheckInput(NodeId id, InputQueueStats input, EventLoopStats loop, NodeOptions options)
    {
        Check(id, "waiting callers", input.Waiters, options.MaxWaiters);
        Check(id, "held bytes of commands", input.HeldBytes, options.MaxInputBytes);
        Check(id, "bytes of waiting frames", input.FrameBytes, InputQueue.MaxFrameBytes);
        Check(id, "waiting control requests", input.ControlRequests, InputQueue.MaxControlRequests);
        SimAssert.That(
            input.Waiters == loop.Writes + loop.Reads,
            $"{id} counts {input.Waiters} waiting callers, but holds {loop.Writes} writes and {loop.Reads} reads"
        );
        SimAssert.That(
            loop.Writes > 0 || input.HeldBytes == 0,
            $"{id} holds {input.HeldBytes} bytes of commands, but no write waits"
        );
    }

    private static void CheckLoop(NodeId id, EventLoopStats loop, long maxLogBytes)
    {
        Check(id, "groups of confirmed reads", loop.ConfirmedGroups, ReadPath.MaxConfirmedGroups);
        Check(id, "requests to other members", loop.PendingRpcs, PeerRpc.MaxPending);
        Check(id, "senders of forwarded writes", loop.ForwardSenders, ForwardDeduplicator.MaxSenders);
        Check(id, "bytes waiting to be logged", loop.LogBytes, maxLogBytes);
        Check(id, "messages waiting for the disk", loop.HeldMessages, HeldMessages.MaxCount);
    }

    private static void Check(NodeId id, string what, long count, long most)
    {
        if (count < 0 || count > most)
        {
            throw new SimulationFailureException($"{id} has {count} {what}, but the limit is {most}");
        }
    }
}
