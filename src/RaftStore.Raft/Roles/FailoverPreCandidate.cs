using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>A pre-vote that began on evidence of the leader's death (ADR 32). All followers get that evidence at the same moment, so no random timeout
/// separates their campaigns. Instead, their requests show them who ranks first, and all the others withdraw.</summary>
/// <param name="suspect">The leader that is believed to be dead.</param>
internal sealed class FailoverPreCandidate(CoreState state, NodeId suspect) : PreCandidate(state)
{
    /// <summary>A silent voter delays the election by a heartbeat interval divided by this number. Live voters notice a dead leader within a few
    /// milliseconds of each other.</summary>
    private const int GraceDivisor = 4;

    private readonly List<NodeId> _askedAgain = [];
    private readonly long _graceEndMs = state.NowMs + (state.Options.HeartbeatIntervalMs / GraceDivisor);

    // Of five voters, the second in rank gets a majority too. So a majority is enough only once a better candidate has had time to speak.
    protected override bool HasWon => base.HasWon
        && (State.NowMs >= _graceEndMs || State.Configuration.AllVoterIds.All(voter => voter == suspect || Campaign.Tally.HasResponded(voter)));

    public override Role Tick() => HasWon ? new Candidate(State) : base.Tick();

    // The rank is the log, then the priority, then the lower id. Equal logs have the same configuration, so both nodes come to the same result.
    public override bool Outranks(PreVoteRequest rival) => State.Evidence.Suspect == suspect && rival.LastLog == State.Log.Last
        && (PriorityOf(State.Id), rival.From.Value).CompareTo((PriorityOf(rival.From), State.Id.Value)) > 0;

    public override Role PreVoted(NodeId rival, bool granted)
    {
        if (granted)
        {
            return new Follower(State);
        }

        // The rival may have refused this node's request because it had no evidence yet. Now it has. One repetition is enough, and cannot cause a loop.
        if (!_askedAgain.Contains(rival) && State.Configuration.IsVoter(rival))
        {
            _askedAgain.Add(rival);
            Campaign.Request(rival);
        }

        return this;
    }

    private int PriorityOf(NodeId id) => State.Configuration.Find(id)?.LeaderPriority ?? int.MinValue;
}
