using RaftStore.Raft.Protocol;
using RaftStore.Raft.Quorum;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>
/// The logic shared by pre-votes and elections. A campaign sends a request to every other voter, and retries until it
/// wins or times out.
/// </summary>
internal sealed class Campaign
{
    private readonly CoreState _state;
    private readonly Func<NodeId, Message> _request;
    private long _nextRequestMs;

    /// <summary>Creates a campaign; <paramref name="request"/> builds its requests.</summary>
    public Campaign(CoreState state, Func<NodeId, Message> request)
    {
        _state = state;
        _request = request;
        Tally = new VoteTally(state.Configuration);
    }

    public VoteTally Tally { get; }

    /// <summary>Sends the request to every voter that has not responded.</summary>
    public void Request()
    {
        _nextRequestMs = _state.NowMs + _state.Options.HeartbeatIntervalMs;
        foreach (NodeId voter in _state.Configuration.AllVoterIds)
        {
            Request(voter);
        }
    }

    /// <summary>Sends the request to one voter, unless it has responded.</summary>
    public void Request(NodeId voter)
    {
        if (voter != _state.Id && !Tally.HasResponded(voter))
        {
            _state.Output.Send(_request(voter));
        }
    }

    /// <summary>
    /// Resends the request to voters that have not responded, so that one lost message does not cost a whole election
    /// (thesis §3.3).
    /// </summary>
    public void RetryWhenDue()
    {
        if (_state.NowMs >= _nextRequestMs)
        {
            Request();
        }
    }
}
