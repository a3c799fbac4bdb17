using RaftStore.Raft.Protocol;
using RaftStore.Raft.Replication;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>
/// Transfers leadership (thesis §3.10): the leader stops accepting proposals, sends the target the rest of the log, and
/// asks the target to campaign at once. If no other leader appears within a minimum election timeout plus two round
/// trips, the transfer is aborted.
/// </summary>
internal sealed class LeadershipTransfer(CoreState state, Replicator replicator)
{
    private readonly LeadershipPolicy _policy = new(state, replicator);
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

        Progress? successor = target.IsNone ? _policy.Best(StepDownReason.Transfer) : replicator.Find(target);
        if (successor is null || !state.Configuration.KeepsVote(successor.Id))
        {
            return TransferStatus.NoSuchVoter;
        }

        if (!_policy.IsReadyForTransfer(successor))
        {
            return TransferStatus.Lagging;
        }

        Start(StepDownReason.Transfer, successor.Id);
        return TransferStatus.Started;
    }

    /// <summary>
    /// Asks the target to campaign once it has the whole log, and aborts the transfer at the deadline.
    /// </summary>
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

    /// <summary>Starts a transfer if the policy wants another leader.</summary>
    public void Tick()
    {
        if (Target.IsNone && _policy.Decide() is { } transfer)
        {
            Start(transfer.Reason, transfer.Successor.Id);
        }
    }

    /// <summary>
    /// Asks the best voter to campaign at once, because this leader is stepping down. No committed entry can be lost,
    /// because a voter that lacks committed entries cannot win the election.
    /// </summary>
    public void SendTimeoutNowToBest()
    {
        if (_policy.Best(StepDownReason.Transfer) is { } successor)
        {
            state.Output.Send(new TimeoutNow(state.Id, successor.Id, state.Term));
        }
    }

    /// <summary>
    /// Asks a voter to campaign at once, if this leader's entries reach no majority and the others can do without it.
    /// An ordinary transfer would fail, because its target must first receive the whole log.
    /// </summary>
    /// <returns>True if this leader must step down.</returns>
    public bool TryEndStall()
    {
        if (_policy.SuccessorInStall() is not { } successor)
        {
            return false;
        }

        state.Output.Send(new TimeoutNow(state.Id, successor.Id, state.Term));
        return true;
    }

    private void Start(StepDownReason reason, NodeId target)
    {
        Target = target;
        state.StepDownReason = reason;
        state.LastTransfer = new TransferAttempt(
            reason,
            target,
            state.RoundTrips.AtLeastMs,
            state.RoundTrips.ReportOf(target)?.RoundTripMs ?? -1
        );

        // A transfer takes two round trips. The first round trip replicates the rest of the log, and the second carries
        // TimeoutNow and the target's vote request.
        _deadlineMs = state.NowMs + state.Options.MinElectionTimeoutMs + (2 * Math.Max(0, state.RoundTrips.AtLeastMs));
        _isTimeoutNowSent = false;
    }
}
