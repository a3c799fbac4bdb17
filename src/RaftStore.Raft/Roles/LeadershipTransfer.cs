using RaftStore.Raft.Protocol;
using RaftStore.Raft.Replication;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>Transfers leadership (thesis §3.10): the leader stops accepting proposals, sends the target the rest of the log, and asks the target to campaign at
/// once. If no other leader appears within a minimum election timeout, the transfer is aborted.</summary>
internal sealed class LeadershipTransfer(CoreState state, Replicator replicator)
{
    /// <summary>The pause between transfer attempts of a leader without capacity, in maximum election timeouts. The pause is needed because proposals are
    /// refused during a transfer.</summary>
    private const int SearchPauseTimeouts = 5;

    private long _nextSearchMs = long.MaxValue;
    private long _deadlineMs;
    private bool _isTimeoutNowSent;

    /// <summary>The target; <see cref="NodeId.None"/> if no transfer is in progress.</summary>
    public NodeId Target { get; private set; }

    /// <summary>Starts a transfer.</summary>
    /// <param name="target">The voter that should lead, or <see cref="NodeId.None"/> to let the leader choose.</param>
    public TransferStatus Begin(NodeId target)
    {
        if (target == state.Id)
        {
            return TransferStatus.AlreadyLeader;
        }

        if (!Target.IsNone)
        {
            return TransferStatus.Pending;
        }

        Progress? successor = target.IsNone ? Best() : replicator.Find(target);
        if (successor is null || !state.Configuration.KeepsVote(successor.Id))
        {
            return TransferStatus.NoSuchVoter;
        }

        if (!IsReadyForTransfer(successor))
        {
            return TransferStatus.Lagging;
        }

        Target = successor.Id;
        state.StepDownReason = StepDownReason.Transfer;
        _deadlineMs = state.NowMs + state.Options.MinElectionTimeoutMs;
        _isTimeoutNowSent = false;
        return TransferStatus.Started;
    }

    /// <summary>Asks the target to campaign once it has the whole log, and aborts the transfer at the deadline.</summary>
    public void Advance()
    {
        if (Target.IsNone)
        {
            return;
        }

        if (state.NowMs >= _deadlineMs || replicator.Find(Target) is not { } successor)
        {
            Target = NodeId.None;
            state.StepDownReason = StepDownReason.NewerTerm;
            return;
        }

        if (!_isTimeoutNowSent && successor.MatchIndex == state.Log.Last.Index)
        {
            _isTimeoutNowSent = true;
            state.Output.Send(new TimeoutNow(state.Id, Target, state.Term));
        }
    }

    /// <summary>Starts a transfer if this leader lacks capacity and another voter has capacity. If no voter has capacity, this node stays leader, so that reads
    /// and deletes still work.</summary>
    public void TransferIfShortOfCapacity()
    {
        if (state.Capacity.IsEnough || _nextSearchMs == long.MaxValue)
        {
            // Members hold the same data, so they tend to run out of capacity together. Wait two heartbeat intervals for their capacity reports.
            _nextSearchMs = state.Capacity.IsEnough ? long.MaxValue : state.NowMs + (2L * state.Options.HeartbeatIntervalMs);
        }
        else if (state.NowMs >= _nextSearchMs && Best() is { Capacity.IsEnough: true, MayLead: true } successor)
        {
            _nextSearchMs = state.NowMs + ((long)SearchPauseTimeouts * state.Options.MaxElectionTimeoutMs);
            Begin(successor.Id);
            state.StepDownReason = StepDownReason.NoCapacity;
        }
    }

    /// <summary>Asks the best voter to campaign at once, because this leader is stepping down. The voter may lack entries, but it must still win an election,
    /// so no committed entry can be lost.</summary>
    public void SendTimeoutNowToBest()
    {
        if (Best() is { } successor)
        {
            state.Output.Send(new TimeoutNow(state.Id, successor.Id, state.Term));
        }
    }

    // Picks the responding voter with the best rank (may lead, has capacity). Ties go to the longest log, then to the lowest id.
    private Progress? Best()
    {
        Progress? best = null;
        foreach (Progress follower in replicator.Followers)
        {
            if (state.Configuration.KeepsVote(follower.Id) && IsReadyForTransfer(follower)
                && (best is null || (Rank(follower), follower.MatchIndex).CompareTo((Rank(best), best.MatchIndex)) > 0))
            {
                best = follower;
            }
        }

        return best;
    }

    private static int Rank(Progress follower) => !follower.MayLead ? 0 : follower.Capacity.IsEnough ? 2 : 1;

    // True if a transfer to this follower would be quick: its missing entries are in flight, and it responded within the last minimum election timeout.
    private bool IsReadyForTransfer(Progress follower) => follower.State == ProgressState.Replicate && follower.LastContactMs >= 0
        && state.NowMs - follower.LastContactMs < state.Options.MinElectionTimeoutMs;
}
