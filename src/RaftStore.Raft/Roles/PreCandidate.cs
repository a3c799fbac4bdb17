using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>
/// Asks the voters whether this node could win an election, before any term is raised (thesis §9.6). Pre-voting keeps a
/// node that is partitioned from the leader from disrupting the cluster.
/// </summary>
internal abstract class PreCandidate : Role
{
    protected PreCandidate(CoreState state)
        : base(state)
    {
        Campaign = new Campaign(state, voter => new PreVoteRequest(State.Id, voter, State.Term + 1, State.Log.Last));
    }

    public override RaftRole Kind => RaftRole.PreCandidate;

    protected Campaign Campaign { get; }

    /// <summary>True once this node may start the election.</summary>
    protected virtual bool HasWon => Campaign.Tally.IsWon;

    public override void Enter()
    {
        State.Election.Reset();
        Campaign.Tally.OnResponse(State.Id, granted: true);
        Campaign.Request();
    }

    public override Role Tick()
    {
        if (State.Election.IsDue)
        {
            return StartCampaign();
        }

        Campaign.RetryWhenDue();
        return this;
    }

    public override Role Step(Message message)
    {
        switch (message)
        {
            case PreVoteResponse { VoteGranted: true } response:
                // A rejected PreVote is retried, because the voter may not have noticed yet that the leader has failed.
                // The tally does not record rejections, so a voter that rejected the PreVote is asked again after one
                // heartbeat interval.
                Campaign.Tally.OnResponse(response.From, granted: true);
                return HasWon ? new Candidate(State) : this;
            case ReadIndexRequest request:
                RefuseRead(request);
                return this;
            default:
                return this;
        }
    }
}

/// <summary>A pre-vote that began with an election timeout.</summary>
internal sealed class TimeoutPreCandidate(CoreState state) : PreCandidate(state);
