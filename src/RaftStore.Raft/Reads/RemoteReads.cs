using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Reads;

/// <summary>Reads that a follower has asked its leader to confirm and that are still unanswered.</summary>
internal sealed class RemoteReads(CoreState state)
{
    private readonly List<Asked> _asked = [];

    /// <summary>The number of reads waiting for an answer.</summary>
    public int Count => _asked.Count;

    /// <summary>Asks <paramref name="leader"/>. Fails the read at once if there is no leader or too many reads are waiting.</summary>
    public void Ask(ReadId id, NodeId leader)
    {
        if (leader.IsNone || _asked.Count >= state.Options.MaxPendingReads)
        {
            Fail(id);
            return;
        }

        _asked.Add(new Asked(id, state.NowMs));
        state.Output.Send(new ReadIndexRequest(state.Id, leader, state.Term, id));
    }

    /// <summary>Handles the leader's answer. If that read is not waiting here, nothing changes.</summary>
    public void Answered(ReadIndexResponse response)
    {
        int place = _asked.FindIndex(asked => asked.Id == response.Id);
        if (place < 0)
        {
            return;
        }

        _asked.RemoveAt(place);
        if (response.Index < 0)
        {
            Fail(response.Id);
        }
        else
        {
            state.Output.Gathered.ConfirmedReads.Add(new ConfirmedRead(response.Id, response.Index));
        }
    }

    /// <summary>Fails reads that have waited for half the lower election timeout: the question or the answer was lost, and the caller retries with a
    /// new id. A working leader answers within one round trip.</summary>
    public void FailOverdue()
    {
        int overdue = 0;
        while (overdue < _asked.Count && state.NowMs - _asked[overdue].AskedMs > state.Options.MinElectionTimeoutMs / 2)
        {
            Fail(_asked[overdue].Id);
            overdue++;
        }

        _asked.RemoveRange(0, overdue);
    }

    /// <summary>Fails all of them, because this node no longer follows the leader it asked.</summary>
    public void FailAll()
    {
        foreach (Asked asked in _asked)
        {
            Fail(asked.Id);
        }

        _asked.Clear();
    }

    private void Fail(ReadId id) => state.Output.Gathered.FailedReads.Add(new FailedRead(id));

    private readonly record struct Asked(ReadId Id, long AskedMs);
}
