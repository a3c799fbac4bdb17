using RaftStore.Raft.Core;
using RaftStore.Raft.Replication;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Invariants of read replicas: they take no part in elections, and get no entries while they are unresponsive or lack
/// capacity.
/// </summary>
internal static class ReadReplicaInvariants
{
    /// <summary>Called for every message that a machine sends.</summary>
    public static void Sent(SimulatedMachine sender, Message message, CoverageCounters coverage)
    {
        RaftNode core = sender.Replica!.Core;
        if (sender.Identity!.IsReadReplica)
        {
            SimAssert.That(
                message is not (PreVoteRequest or VoteRequest),
                $"the read replica {sender.Id} campaigns in term {message.Term}"
            );
            coverage.Hit("read replica asked for a read index", message is ReadIndexRequest ? 1 : 0);
            coverage.Hit("read replica received a snapshot", message is InstallSnapshotResponse ? 1 : 0);
        }

        if (!core.Configuration.IsReadReplica(message.To))
        {
            return;
        }

        SimAssert.That(
            message is not (PreVoteRequest or VoteRequest or TimeoutNow),
            $"{sender.Id} sends {message} to a read replica"
        );
        foreach (Progress replica in core.Followers)
        {
            if (replica.Id == message.To)
            {
                coverage.Hit("read replica was silent", replica.SilentMs > 0 ? 1 : 0);
                bool mayGetEntries =
                    replica.Capacity.IsEnough
                    && replica.LastContactMs >= 0
                    && sender.NowMs - replica.LastContactMs < 2 * core.Options.MinElectionTimeoutMs;
                SimAssert.That(
                    mayGetEntries || message is not AppendEntries { Batches.IsEmpty: false },
                    $"{sender.Id} sends entries to the read replica {replica.Id}, which is silent or has no capacity"
                );
            }
        }
    }
}
