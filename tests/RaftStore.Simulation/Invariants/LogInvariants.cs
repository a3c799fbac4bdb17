using RaftStore.Raft.Core;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>Invariants of the logs in memory.</summary>
internal sealed class LogInvariants(
    ClusterInvariants invariants,
    ConfigurationInvariants configurations,
    ModelInvariants model
)
{
    private readonly Dictionary<(long FirstIndex, long Term), ObservedEntryBatch> _known = [];
    private readonly Dictionary<EntryId, EntryBatch> _byEnd = [];
    private readonly SortedDictionary<long, CommittedBatch> _committed = [];
    private readonly Dictionary<NodeId, ObservedLog> _seen = [];

    public void Look(SimulatedMachine machine, bool everything)
    {
        RaftNode core = machine.Replica!.Core;
        RaftLog log = core.Log;
        if (!_seen.TryGetValue(machine.Id, out ObservedLog? seen))
        {
            _seen.Add(machine.Id, seen = new ObservedLog());
        }

        NoteTruncation(seen, log, core.DurableIndex);
        CheckDurable(seen, machine, core);
        for (int place = everything ? 0 : FirstToLookAt(seen.Looked, log); place < log.Count; place++)
        {
            CheckMatching(machine.Id, log[place], place == 0 ? log.Base : log[place - 1].Last);
        }

        seen.Looked = log.Last;

        // Each committed entry needs only one check, so skip the check if the commit index is unchanged.
        EntryId commit = new(core.CommitIndex, log.TermAt(core.CommitIndex));
        if ((everything || seen.Commit != commit) && CheckCommitted(machine.Id, commit, core.Term))
        {
            seen.Commit = commit;
        }
    }

    /// <summary>
    /// I3: a committed entry is in the log of every later leader. A new leader is exempt if its term is older than the
    /// term in which the entry was committed. It is safe for an outdated leader to lack a committed entry, because a
    /// quorum has already moved to a newer term.
    /// </summary>
    public void BecameLeader(SimulatedMachine machine)
    {
        RaftNode core = machine.Replica!.Core;
        RaftLog log = core.Log;
        foreach ((long firstIndex, CommittedBatch committed) in _committed)
        {
            if (firstIndex <= log.Base.Index || committed.Term >= core.Term)
            {
                continue;
            }

            bool isThere = firstIndex <= log.Last.Index && log[log.PositionOf(firstIndex)].Crc == committed.Batch.Crc;
            SimAssert.That(
                isThere,
                $"{machine.Id} leads term {core.Term} without {committed.Batch}, which was committed in term {committed.Term}; its log ends in {log.Last}"
            );
        }
    }

    // Resume after the entry that was checked last, if the log still contains that entry.
    private static int FirstToLookAt(EntryId looked, RaftLog log)
    {
        if (looked == log.Last)
        {
            return log.Count;
        }

        return looked.Index > log.Base.Index && log.HoldsBoundary(looked) ? log.PositionOf(looked.Index) + 1 : 0;
    }

    // I2: entries with the same index and term have the same batch and the same previous entry. By induction, two logs
    // that share an entry are identical up to that entry.
    private void CheckMatching(NodeId id, EntryBatch batch, EntryId before)
    {
        ObservedEntryBatch here = new(batch.LastIndex, batch.Crc, before);
        if (_known.TryAdd((batch.FirstIndex, batch.Term), here))
        {
            _byEnd[batch.Last] = batch;
        }
        else
        {
            ObservedEntryBatch there = _known[(batch.FirstIndex, batch.Term)];
            SimAssert.That(
                there == here,
                $"{id} holds {batch} with checksum {batch.Crc:x8} after {before}, but elsewhere it ended in {there.LastIndex} with checksum "
                    + $"{there.Crc:x8} after {there.Before}"
            );
        }
    }

    // I8, with I2: an entry committed at an index stays committed there, on every node. The check walks back from the
    // commit index. The check uses the simulator's copies of the batches, because the node may have freed its own.
    // Returns false if the simulator knows of no batch that ends at the commit index.
    private bool CheckCommitted(NodeId id, EntryId end, long term)
    {
        bool isKnown = _byEnd.ContainsKey(end);
        List<EntryBatch> news = [];
        while (_byEnd.TryGetValue(end, out EntryBatch? batch))
        {
            if (_committed.TryGetValue(batch.FirstIndex, out CommittedBatch? first))
            {
                SimAssert.That(
                    first.Batch.Crc == batch.Crc,
                    $"{id} commits {batch}, but {first.Batch} was committed there"
                );
                break;
            }

            _committed.Add(batch.FirstIndex, new CommittedBatch(batch, term));
            news.Add(batch);
            end = _known[(batch.FirstIndex, batch.Term)].Before;
        }

        for (int place = news.Count - 1; place >= 0; place--)
        {
            model.Commit(news[place]);
            if (news[place].Kind == EntryKind.Configuration)
            {
                configurations.Commit(news[place], term);
            }
        }

        return isKnown;
    }

    // I9: log entries may be truncated and replaced while they are being written to disk. After a truncation, the
    // durable index must stay below the new entries until they are on disk.
    private void CheckDurable(ObservedLog seen, SimulatedMachine machine, RaftNode core)
    {
        if (!seen.IsTruncatedWhileWriting || machine.IsDamaged)
        {
            return;
        }

        EntryId durable = new(core.DurableIndex, core.Log.TermAt(core.DurableIndex));
        if (durable == seen.Durable)
        {
            return;
        }

        // If the disk has a lower term at this index, it still holds an entry that was replaced in memory. The disk may
        // report a higher term for this index, because an index that a snapshot covers is reported with the snapshot's
        // term.
        seen.Durable = durable;
        long onDisk = invariants.DurableTermAt(machine, durable.Index);
        SimAssert.That(
            onDisk >= durable.Term,
            $"{machine.Id} considers {durable} durable, but its disk holds {(onDisk < 0 ? "nothing" : $"term {onDisk}")}"
        );
        if (durable == core.LastEntry)
        {
            seen.IsTruncatedWhileWriting = false;
        }
    }

    private void NoteTruncation(ObservedLog seen, RaftLog log, long durableIndex)
    {
        EntryId end = seen.End;
        if (end == log.Last)
        {
            return;
        }

        if (end.Index > log.Base.Index && log.TermAt(end.Index) != end.Term)
        {
            invariants.Coverage.Hit("conflict truncated");
            if (durableIndex < log.Last.Index)
            {
                seen.IsTruncatedWhileWriting = true;
            }
        }

        seen.End = log.Last;
    }

    /// <summary>The last observed state of a member's log.</summary>
    private sealed class ObservedLog
    {
        /// <summary>The last entry of the log.</summary>
        public EntryId End { get; set; }

        /// <summary>The last entry of the log that was compared with the logs of other members.</summary>
        public EntryId Looked { get; set; }

        /// <summary>The member's last committed entry.</summary>
        public EntryId Commit { get; set; }

        /// <summary>The durable index that was last compared with the durable image.</summary>
        public EntryId Durable { get; set; }

        /// <summary>
        /// True if entries were replaced before they became durable. This property is reset once the whole log is
        /// durable.
        /// </summary>
        public bool IsTruncatedWhileWriting { get; set; }
    }

    private sealed record CommittedBatch(EntryBatch Batch, long Term);

    private readonly record struct ObservedEntryBatch(long LastIndex, uint Crc, EntryId Before);
}
