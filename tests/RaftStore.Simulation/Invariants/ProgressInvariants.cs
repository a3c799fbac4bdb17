using RaftStore.Raft.Core;
using RaftStore.Raft.Replication;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// I5: a node's durable index and a leader's match indexes never decrease. A leader computes its commit index from the
/// durable and match indexes.
/// </summary>
internal sealed class ProgressInvariants
{
    private readonly Dictionary<NodeId, ObservedProgress> _seen = [];

    /// <summary>Called when a process has started; the state of the previous process is lost.</summary>
    public void Started(SimulatedMachine machine) => _seen.Remove(machine.Id);

    /// <summary>Called after an iteration of a machine's event loop.</summary>
    public void AfterIteration(SimulatedMachine machine)
    {
        RaftNode core = machine.Replica!.Core;
        if (!_seen.TryGetValue(machine.Id, out ObservedProgress? seen))
        {
            _seen.Add(machine.Id, seen = new ObservedProgress());
        }

        CheckDurable(machine.Id, seen, core);
        CheckMatches(machine.Id, seen, core);
    }

    // An entry stops being durable only if it is truncated, and committed entries are never truncated.
    private static void CheckDurable(NodeId id, ObservedProgress seen, RaftNode core)
    {
        long durable = core.DurableIndex;
        if (durable < seen.Durable)
        {
            SimAssert.That(
                core.Truncations > seen.Truncations,
                $"{id} goes back from durable index {seen.Durable} to {durable}, but nothing was removed from its log"
            );
            SimAssert.That(
                durable >= Math.Min(seen.Durable, seen.Commit),
                $"{id} goes back from durable index {seen.Durable} to {durable}, although it knew {seen.Commit} to be committed"
            );
        }

        (seen.Durable, seen.Commit, seen.Truncations) = (durable, core.CommitIndex, core.Truncations);
    }

    // A follower's match index must not decrease within a term. Ids are never reused, so a lower match index cannot
    // come from a follower that left and rejoined.
    private static void CheckMatches(NodeId id, ObservedProgress seen, RaftNode core)
    {
        ReadOnlySpan<Progress> followers = core.Followers;
        bool isSameTerm = seen.Term == core.Term;
        bool isSameList = isSameTerm && followers.Length == seen.Matches.Length;
        for (int place = 0; place < followers.Length; place++)
        {
            Progress follower = followers[place];
            SimAssert.That(
                follower.MatchIndex <= core.LastEntry.Index,
                $"{id} considers {follower.MatchIndex} durable on {follower.Id}, but its own log ends in {core.LastEntry}"
            );
            isSameList = isSameList && seen.Matches[place].Id == follower.Id;
            long before =
                isSameList ? seen.Matches[place].Index
                : isSameTerm ? seen.MatchOf(follower.Id)
                : 0;
            SimAssert.That(
                follower.MatchIndex >= before,
                $"{id} lowers the match index of {follower.Id} from {before} to {follower.MatchIndex} in term {core.Term}"
            );
        }

        seen.Keep(core.Term, followers, isSameList);
    }

    /// <summary>The state observed since a process last started.</summary>
    private sealed class ObservedProgress
    {
        public long Durable { get; set; }

        public long Commit { get; set; }

        public long Truncations { get; set; }

        public long Term { get; private set; }

        /// <summary>The match indexes of the followers, ordered by id; empty if the node was not the leader.</summary>
        public (NodeId Id, long Index)[] Matches { get; private set; } = [];

        public long MatchOf(NodeId id)
        {
            foreach ((NodeId member, long index) in Matches)
            {
                if (member == id)
                {
                    return index;
                }
            }

            return 0;
        }

        public void Keep(long term, ReadOnlySpan<Progress> followers, bool isSameList)
        {
            Term = term;
            if (!isSameList)
            {
                Matches = followers.IsEmpty ? [] : new (NodeId, long)[followers.Length];
            }

            for (int place = 0; place < followers.Length; place++)
            {
                Matches[place] = (followers[place].Id, followers[place].MatchIndex);
            }
        }
    }
}
