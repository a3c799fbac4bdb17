using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Reads;

/// <summary>A follower's ReadIndex requests that are waiting for the leader's response.</summary>
internal sealed class ForwardedReads(CoreState state)
{
    private readonly List<PendingRead> _pending = [];

    // The latest reads that failed as overdue. Behind a slow link, their responses are still on the way.
    private readonly List<ReadId> _overdue = [];

    // True once a heartbeat or a response has arrived. Both use the same connection.
    private bool _canHearLeader;

    /// <summary>The number of reads waiting for a response.</summary>
    public int Count => _pending.Count;

    /// <summary>
    /// Asks <paramref name="leader"/> for a read index. Fails the read at once if there is no leader or too many reads
    /// wait.
    /// </summary>
    public void Request(ReadId id, NodeId leader)
    {
        if (leader.IsNone || _pending.Count >= state.Options.MaxPendingReads)
        {
            Fail(id);
            return;
        }

        _pending.Add(new PendingRead(id, state.NowMs));
        state.Output.Send(new ReadIndexRequest(state.Id, leader, state.Term, id));
    }

    /// <summary>Handles the leader's response, even an overdue one. One for an unknown read is ignored.</summary>
    public void OnResponse(ReadIndexResponse response)
    {
        _canHearLeader = true;
        if (_pending.RemoveAll(pending => pending.Id == response.Id) == 0 && !_overdue.Remove(response.Id))
        {
            return;
        }

        if (response.Index < 0)
        {
            Fail(response.Id);
        }
        else
        {
            state.Output.Pending.ConfirmedReads.Add(new ConfirmedRead(response.Id, response.Index));
        }
    }

    /// <summary>
    /// Handles a heartbeat. A node that has just started may get entries before the leader has opened the connection
    /// for heartbeats and responses. The responses until then are lost, so those reads fail, and the caller retries.
    /// </summary>
    public void OnHeartbeat()
    {
        if (!_canHearLeader)
        {
            _canHearLeader = true;
            FailAll();
        }
    }

    /// <summary>
    /// Fails reads that have waited for half the minimum election timeout. The ReadIndex request or its response may
    /// be lost, so the caller retries the read with a new id. If the response is only late, it still confirms the read.
    /// </summary>
    public void FailOverdue()
    {
        int overdue = 0;
        while (
            overdue < _pending.Count
            && state.NowMs - _pending[overdue].RequestedMs > state.Options.MinElectionTimeoutMs / 2
        )
        {
            Fail(_pending[overdue].Id);
            _overdue.Add(_pending[overdue].Id);
            overdue++;
        }

        _pending.RemoveRange(0, overdue);
        _overdue.RemoveRange(0, Math.Max(0, _overdue.Count - state.Options.MaxPendingReads));
    }

    /// <summary>
    /// Fails all pending reads, because the leader that received the requests is no longer this node's leader.
    /// </summary>
    public void FailAll()
    {
        foreach (PendingRead pending in _pending)
        {
            Fail(pending.Id);
        }

        _pending.Clear();
    }

    private void Fail(ReadId id) => state.Output.Pending.FailedReads.Add(new FailedRead(id));

    private readonly record struct PendingRead(ReadId Id, long RequestedMs);
}
