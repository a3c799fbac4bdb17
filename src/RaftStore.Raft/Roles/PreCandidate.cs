using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>Asks the voters whether this node could win an election, before any term is raised (thesis §9.6). As a result, a node that is partitioned from the
/// leader does not disrupt the cluster.</summary>
internal sealed class PreCandidate : Role
{
    private readonly Campaign _campaign;

    public PreCandidate(CoreState state)
        : base(state)
    {
        _campaign = new Campaign(state, voter => new PreVoteRequest(State.Id, voter, State.Term + 1, State.Log.Last));
    }

    public override RaftRole Kind => RaftRole.PreCandidate;

    public override void Enter()
    {
        State.Election.Reset();
        _campaign.Tally.OnResponse(State.Id, granted: true);
        _campaign.Request();
    }

    public override Role Tick()
    {
        if (State.Election.IsDue)
        {
            return StartCampaign();
        }

        _campaign.RetryWhenDue();
        return this;
    }

    public override Role Step(Message message)
    {
        switch (message)
        {
            case PreVoteResponse { VoteGranted: true } response:
                // A rejected PreVote is retried, because the voter's leader may have failed since its last heartbeat. So only grants are recorded, and the
                // other voters are asked again after the heartbeat interval.
                _campaign.Tally.OnResponse(response.From, granted: true);
                return _campaign.Tally.IsWon ? new Candidate(State) : this;
            case ReadIndexRequest request:
                RefuseRead(request);
                return this;
            default:
                return this;
        }
    }
}
