using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>
/// A pre-vote that starts early because the leader appears to be down (ADR 32). All followers start their pre-votes at
/// once, without a random timeout. To prevent a split vote, the followers compare their pre-vote requests, and all but
/// the best candidate withdraw.
/// </summary>
/// <param name="suspect">The leader that is believed to be dead.</param>
internal sealed class FailoverPreCandidate(CoreState state, NodeId suspect) : PreCandidate(state)
{
    /// <summary>
    /// The heartbeat interval is divided by this number to get the grace period for pre-vote responses. The grace
    /// period can be short, because all live voters notice a dead leader within a few milliseconds of each other.
    /// </summary>
    private const int GraceDivisor = 4;

    private readonly List<NodeId> _askedAgain = [];
    private readonly long _graceEndMs = state.NowMs + (state.Options.HeartbeatIntervalMs / GraceDivisor);

    // With five voters, the two best candidates can both get a majority of pre-votes. To keep two candidates from both
    // winning the pre-vote, wait until all other voters have responded or the grace period ends.
    protected override bool HasWon =>
        base.HasWon
        && (
            State.NowMs >= _graceEndMs
            || State.Configuration.AllVoterIds.All(voter => voter == suspect || Campaign.Tally.HasResponded(voter))
        );

    public override Role Tick() => HasWon ? new Candidate(State) : base.Tick();

    // Candidates rank by log, then by priority, then by lowest id. Two nodes with equal logs have the same
    // configuration, so they see the same priorities and agree on the ranking.
    public override bool Outranks(PreVoteRequest rival) =>
        State.Evidence.Suspect == suspect
        && rival.LastLog == State.Log.Last
        && (PriorityOf(State.Id), rival.From.Value).CompareTo((PriorityOf(rival.From), State.Id.Value)) > 0;

    public override Role PreVoted(NodeId rival, bool granted)
    {
        if (granted)
        {
            return new Follower(State);
        }

        // The rival candidate may have rejected this node's pre-vote request before noticing the leader's failure.
        // Resend the request to the rival, but only once, to avoid a loop.
        if (!_askedAgain.Contains(rival) && State.Configuration.IsVoter(rival))
        {
            _askedAgain.Add(rival);
            Campaign.Request(rival);
        }

        return this;
    }

    private int PriorityOf(NodeId id) => State.Configuration.Find(id)?.LeaderPriority ?? int.MinValue;
}
