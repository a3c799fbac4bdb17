using RaftStore.Raft.Protocol;
using RaftStore.Raft.Replication;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>Hands leadership over (thesis §3.10): the leader takes no new proposals, sends the target the rest of the log, and asks it to campaign at
/// once. If no other leader appears within a lower election timeout, the leader carries on.</summary>
internal sealed class LeadershipTransfer(CoreState state, Replicator replicator)
{
    /// <summary>How many upper election timeouts to wait between two attempts to find a voter with room. During an attempt nothing is proposed.</summary>
    private const int SearchPauseTimeouts = 5;

    private long _nextSearchMs = long.MaxValue;
    private long _deadlineMs;
    private bool _isAsked;

    /// <summary>The target; nobody if no transfer is in progress.</summary>
    public NodeId Target { get; private set; }

    /// <summary>Starts a transfer.</summary>
    /// <param name="target">The voter that should lead, or nobody to let the leader choose.</param>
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

        if (!IsQuick(successor))
        {
            return TransferStatus.Lagging;
        }

        Target = successor.Id;
        state.StepDownReason = StepDownReason.Transfer;
        _deadlineMs = state.NowMs + state.Options.MinElectionTimeoutMs;
        _isAsked = false;
        return TransferStatus.Started;
    }

    /// <summary>Asks the target to campaign once it has the whole log, and gives up when the time is over.</summary>
    public void GoOn()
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

        if (!_isAsked && successor.MatchIndex == state.Log.Last.Index)
        {
            _isAsked = true;
            state.Output.Send(new TimeoutNow(state.Id, Target, state.Term));
        }
    }

    /// <summary>A leader that is short of room hands over to a voter that has it. If there is none, it carries on: reads need a leader, and so does
    /// freeing room.</summary>
    public void SeekRoom()
    {
        if (state.Capacity.IsEnough || _nextSearchMs == long.MaxValue)
        {
            // Members that hold the same data run short at the same time. Two heartbeats later each has reported whether it has room.
            _nextSearchMs = state.Capacity.IsEnough ? long.MaxValue : state.NowMs + (2L * state.Options.HeartbeatIntervalMs);
        }
        else if (state.NowMs >= _nextSearchMs && Best() is { Capacity.IsEnough: true, MayLead: true } successor)
        {
            _nextSearchMs = state.NowMs + ((long)SearchPauseTimeouts * state.Options.MaxElectionTimeoutMs);
            Begin(successor.Id);
            state.StepDownReason = StepDownReason.NoCapacity;
        }
    }

    /// <summary>Asks the best voter to campaign at once, even if it lacks entries, because this leader is stepping down now. An election decides, so no
    /// committed entry can be lost.</summary>
    public void AskBest()
    {
        if (Best() is { } successor)
        {
            state.Output.Send(new TimeoutNow(state.Id, successor.Id, state.Term));
        }
    }

    // The best voter that answers. Among equals the one with the longest log, then the lowest id.
    private Progress? Best()
    {
        Progress? best = null;
        foreach (Progress follower in replicator.Followers)
        {
            if (state.Configuration.KeepsVote(follower.Id) && IsQuick(follower)
                && (best is null || (Fitness(follower), follower.MatchIndex).CompareTo((Fitness(best), best.MatchIndex)) > 0))
            {
                best = follower;
            }
        }

        return best;
    }

    private static int Fitness(Progress follower) => !follower.MayLead ? 0 : follower.Capacity.IsEnough ? 2 : 1;

    // True if a transfer to this follower would be quick: the entries it lacks are on their way, and it answered within the last lower election timeout.
    private bool IsQuick(Progress follower) => follower.State == ProgressState.Replicate && follower.LastContactMs >= 0
        && state.NowMs - follower.LastContactMs < state.Options.MinElectionTimeoutMs;
}
