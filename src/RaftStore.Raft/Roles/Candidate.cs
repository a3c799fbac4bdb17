using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>
/// Campaigns in a new term (thesis §3.4). The candidate waits until its own vote is durable before it counts that vote
/// or sends any request. If its vote were not durable, the node could crash and then vote for another node in the same
/// term.
/// </summary>
internal sealed class Candidate : Role
{
    private readonly Campaign _campaign;
    private bool _ownVoteCounts;

    /// <summary>Creates a candidate. The election starts in <see cref="Enter"/>.</summary>
    /// <param name="isTransfer">True if the election is part of a leadership transfer.</param>
    public Candidate(CoreState state, bool isTransfer = false)
        : base(state)
    {
        _campaign = new Campaign(state, voter => new VoteRequest(
            State.Id,
            voter,
            State.Term,
            State.Log.Last,
            isTransfer
        ));
    }

    public override RaftRole Kind => RaftRole.Candidate;

    public override void Enter()
    {
        State.RaiseTerm(State.Term + 1);
        State.Vote(State.Id);
        State.Election.ResetAfterVote();
        _campaign.Request();
    }

    public override Role Tick()
    {
        if (State.Election.IsDue)
        {
            return StartCampaign();
        }

        if (_ownVoteCounts)
        {
            _campaign.RetryWhenDue();
        }

        return this;
    }

    public override Role Step(Message message)
    {
        switch (message)
        {
            case VoteResponse response:
                _campaign.Tally.OnResponse(response.From, response.VoteGranted);
                return Outcome();
            case ReadIndexRequest request:
                RefuseRead(request);
                return this;
            default:
                return this;
        }
    }

    public override Role Persisted()
    {
        if (!_ownVoteCounts && State.Output.IsHardStateDurable)
        {
            _ownVoteCounts = true;
            _campaign.Tally.OnResponse(State.Id, granted: true);
        }

        return Outcome();
    }

    private Role Outcome() => _ownVoteCounts && _campaign.Tally.IsWon ? new Leader(State) : this;
}
