using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// A leader resends an entry to a follower only if the entry may have been lost. A slow link, a paused process or a
/// full in-flight window only delays entries, and does not justify a resend. If a leader resent entries whenever a
/// follower is silent, the duplicates would saturate a slow link. A leader sends a snapshot only if its log no longer
/// has the needed entries.
/// </summary>
internal sealed class ResendInvariants(SimulatedWorld world, ClusterInvariants invariants)
{
    /// <summary>
    /// How long resends are allowed after a fault. The leader may need a round trip to learn of a lost entry, because
    /// it learns only when the follower rejects a later append.
    /// </summary>
    private const long MaxRoundTripUs = 3_000_000;

    private readonly Dictionary<(NodeId From, NodeId To), SendHistory> _sendHistory = [];
    private readonly Dictionary<(NodeId From, NodeId To), long> _refusedUs = [];

    /// <summary>Called when a message is sent.</summary>
    public void Sent(Message message)
    {
        if (message is AppendEntriesResponse { Success: false })
        {
            _refusedUs[(message.To, message.From)] = world.Events.NowUs;
        }
        else if (message is AppendEntries append)
        {
            Sent(append);
        }
        else if (message is InstallSnapshot { OffsetBytes: 0 } chunk)
        {
            CheckNeeded(chunk);
        }
    }

    // A leader must not send a snapshot if its log on disk has the entries. A snapshot transfer is slow, and the
    // follower could fall so far behind meanwhile that it needs another snapshot.
    private void CheckNeeded(InstallSnapshot chunk)
    {
        if (
            world.Machine(chunk.To)?.Replica is { Status.Divergence: null } follower
            && world.Machine(chunk.From)!.Replica is { Status.DamagedLog: null } leader
        )
        {
            long baseIndex = leader.LogFetchWorker.LogBaseIndex;

            // The follower may already have installed the snapshot. The leader may resend chunks until the follower's
            // response arrives.
            bool hasArrived = follower.Core.CommitIndex >= chunk.Snapshot.LastIncluded.Index;
            SimAssert.That(
                follower.Core.CommitIndex < baseIndex || hasArrived,
                $"{chunk.From} sends {chunk.To} a snapshot, although its log on disk begins after {baseIndex} and {chunk.To} has committed "
                    + $"{follower.Core.CommitIndex}"
            );
        }
    }

    private void Sent(AppendEntries append)
    {
        (NodeId From, NodeId To) way = (append.From, append.To);
        if (!_sendHistory.TryGetValue(way, out SendHistory? sendHistory) || sendHistory.Term != append.Term)
        {
            _sendHistory[way] = sendHistory = new SendHistory(append.Term);
        }

        long dropped = DroppedBy(append.To);
        foreach (EntryBatch batch in append.Batches)
        {
            if (sendHistory.Last.TryGetValue(batch.FirstIndex, out (long AtUs, long Dropped) before))
            {
                bool isOrdered = world.Network.Faults.IsOrdered;
                bool mayBeLost =
                    !isOrdered || before.Dropped != dropped || LastFaultUs(way) >= before.AtUs - MaxRoundTripUs;
                SimAssert.That(
                    mayBeLost,
                    $"{append.From} sends {batch} to {append.To} again after {(world.Events.NowUs - before.AtUs) / 1000} ms, although nothing was lost "
                        + $"between them"
                );
                invariants.Coverage.Hit("entry sent again after a loss", isOrdered ? 1 : 0);
            }

            sendHistory.Last[batch.FirstIndex] = (world.Events.NowUs, dropped);
        }
    }

    private long LastFaultUs((NodeId From, NodeId To) way) =>
        Math.Max(
            Math.Max(world.Network.LastFaultUs(way.From, way.To), world.Network.LastFaultUs(way.To, way.From)),
            _refusedUs.GetValueOrDefault(way, -1)
        );

    // Counts the messages that the receiver dropped, because it had no capacity or did not understand them.
    private long DroppedBy(NodeId id) =>
        world.Machine(id)?.Replica is { } replica ? replica.Counters.AppendsDropped + replica.Core.DroppedMessages : -1;

    /// <summary>
    /// For each batch, records the time of the last send and the receiver's count of dropped messages at that time.
    /// Batches are looked up by their first log index.
    /// </summary>
    private sealed class SendHistory(long term)
    {
        public long Term { get; } = term;

        public Dictionary<long, (long AtUs, long Dropped)> Last { get; } = [];
    }
}
