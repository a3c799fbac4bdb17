using RaftStore.Raft.Protocol;
using RaftStore.Raft.Quorum;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>
/// The logic shared by pre-votes and elections. A campaign sends a request to every other voter, and retries until it
/// wins or times out.
/// </summary>
/// <param name="request">Builds the request for a voter.</param>
internal sealed class Campaign(CoreState state, Func<NodeId, Message> request)
{
    private long _nextRequestMs;

    public VoteTally Tally { get; } = new(state.Configuration);

    /// <summary>Sends the request to every voter that has not responded.</summary>
    public void Request()
    {
        _nextRequestMs = state.NowMs + state.Options.HeartbeatIntervalMs;
        foreach (NodeId voter in state.Configuration.AllVoterIds)
        {
            Request(voter);
        }
    }

    /// <summary>Sends the request to one voter, unless it has responded.</summary>
    public void Request(NodeId voter)
    {
        if (voter != state.Id && !Tally.HasResponded(voter))
        {
            state.Output.Send(request(voter));
        }
    }

    /// <summary>
    /// Resends the request to voters that have not responded, so that one lost message does not cost a whole election
    /// (thesis §3.3).
    /// </summary>
    public void RetryWhenDue()
    {
        if (state.NowMs >= _nextRequestMs)
        {
            Request();
        }
    }
}
