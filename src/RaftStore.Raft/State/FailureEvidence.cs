using RaftStore.Raft.Quorum;

namespace RaftStore.Raft.State;

/// <summary>What closed and refused connections say about the leader (ADR 32). Evidence only shortens the wait for a pre-vote, so false evidence cannot break
/// safety.</summary>
internal sealed class FailureEvidence(CoreState state)
{
    /// <summary>Connections that ended up to this many heartbeat intervals before the leader's last message may have ended for the same reason.</summary>
    private const int CoincidenceHeartbeats = 2;

    // One item per voter at most.
    private readonly List<(NodeId Voter, long AtMs)> _disconnects = [];
    private (NodeId Leader, long Term) _suspected;

    /// <summary>The leader of this term, if this node has given it up on evidence. None once the election timeout would have had the same effect.</summary>
    public NodeId Suspect
        => _suspected.Term == state.Term && state.NowMs - state.LeaderSeenMs < state.Options.MinElectionTimeoutMs ? _suspected.Leader : NodeId.None;

    /// <summary>Records that a peer's connections to this node have ended.</summary>
    public void Disconnected(NodeId peer)
    {
        _disconnects.RemoveAll(item => item.Voter == peer || !state.Configuration.IsVoter(item.Voter));
        if (state.Configuration.IsVoter(peer))
        {
            _disconnects.Add((peer, state.NowMs));
        }
    }

    /// <summary>Makes the leader of this term the <see cref="Suspect"/>.</summary>
    public void Accuse(NodeId leader) => _suspected = (leader, state.Term);

    /// <summary>True if the voters that stayed connected could replace the leader. Otherwise the fault is probably in a proxy or in the network, and the
    /// leader may be healthy.</summary>
    public bool IsConclusive(NodeId leader)
    {
        long sinceMs = state.LeaderSeenMs - ((long)CoincidenceHeartbeats * state.Options.HeartbeatIntervalMs);
        VoteTally connected = new(state.Configuration);
        foreach (NodeId voter in state.Configuration.AllVoterIds)
        {
            connected.OnResponse(voter, granted: voter != leader && !_disconnects.Exists(item => item.Voter == voter && item.AtMs >= sinceMs));
        }

        return connected.IsWon;
    }
}
