using RaftStore.Raft.Quorum;

namespace RaftStore.Raft.State;

/// <summary>
/// Weighs the evidence that a leader has failed: closed and refused connections (ADR 32), or silence (ADR 59). Evidence
/// only starts a pre-vote sooner, so a false positive cannot break safety.
/// </summary>
internal sealed class LeaderFailureDetector(CoreState state)
{
    /// <summary>
    /// How far back to look for other voters' disconnects when the leader seems to be down, in heartbeat intervals
    /// before the leader's last message.
    /// </summary>
    private const int CoincidenceHeartbeats = 2;

    // When each voter last disconnected from this node.
    private readonly List<(NodeId Voter, long AtMs)> _disconnects = [];
    private (NodeId Leader, long Term, long AtMs) _suspected;

    // The last pre-vote that this node has granted since it accused its leader.
    private (NodeId Candidate, long AtMs)? _preVote;

    /// <summary>
    /// This term's leader if it is suspected to be down, or none. A leader is no longer a suspect once the minimum
    /// election timeout has passed since it was accused.
    /// </summary>
    public NodeId Suspect =>
        _suspected.Term == state.Term && state.NowMs - _suspected.AtMs < state.Options.MinElectionTimeoutMs
            ? _suspected.Leader
            : NodeId.None;

    /// <summary>
    /// True if the candidate that got this node's pre-vote against the suspect may be syncing its new term. It responds
    /// to no probe meanwhile, and then asks for votes first. So a response to a later probe shows that it has not won
    /// the pre-vote.
    /// </summary>
    public bool ExpectsVoteRequest =>
        !Suspect.IsNone
        && _preVote is { } granted
        && !state.RoundTrips.HasRespondedSince(granted.Candidate, granted.AtMs);

    /// <summary>How many times this node has accused a leader.</summary>
    public long Accusations { get; private set; }

    /// <summary>Records that a peer's connections to this node have ended.</summary>
    public void Disconnected(NodeId peer)
    {
        _disconnects.RemoveAll(item => item.Voter == peer || !state.Configuration.IsVoter(item.Voter));
        if (state.Configuration.IsVoter(peer))
        {
            _disconnects.Add((peer, state.NowMs));
        }
    }

    /// <summary>True if a voter's connections to this node have ended at or after a time.</summary>
    public bool HasDisconnectedSince(NodeId voter, long timeMs) =>
        _disconnects.Exists(item => item.Voter == voter && item.AtMs >= timeMs);

    /// <summary>Records that this term's leader appears to be down; see <see cref="Suspect"/>.</summary>
    public void Accuse(NodeId leader)
    {
        _suspected = (leader, state.Term, state.NowMs);
        _preVote = null;
        Accusations++;
    }

    /// <summary>Records a pre-vote; see <see cref="ExpectsVoteRequest"/>.</summary>
    public void PreVoteGranted(NodeId candidate) => _preVote = (candidate, state.NowMs);

    /// <summary>
    /// True if the voters that are still connected form a quorum without the leader. If many voters disconnect at the
    /// same time as the leader, the fault is probably in a proxy or in the network, and the leader may be healthy.
    /// </summary>
    public bool IsConclusive(NodeId leader)
    {
        long sinceMs = state.LeaderSeenMs - ((long)CoincidenceHeartbeats * state.Options.HeartbeatIntervalMs);
        VoteTally connected = new(state.Configuration);
        foreach (NodeId voter in state.Configuration.AllVoterIds)
        {
            connected.OnResponse(voter, granted: voter != leader && !HasDisconnectedSince(voter, sinceMs));
        }

        return connected.IsWon;
    }
}
