namespace RaftStore.Raft.Replication;

/// <summary>Measures in rounds whether a learner keeps up (thesis §4.2.1). A round ends when the learner holds and has applied everything that the leader's log
/// held when the round began. If the last round was shorter than an election timeout, the learner can become a voter without delaying commits.</summary>
internal sealed class CatchUp(RaftOptions options, long lastIndex, long nowMs)
{
    private long _target = lastIndex;
    private long _startMs = nowMs;
    private bool _lastRoundWasShort;

    /// <summary>Called at every tick: starts the next round if the learner has reached the target of the current one.</summary>
    public void Tick(Progress learner, long lastIndex, long nowMs)
    {
        if (learner.MatchIndex >= _target && learner.AppliedIndex >= _target && learner.LastContactMs >= _startMs)
        {
            _lastRoundWasShort = nowMs - _startMs < options.MinElectionTimeoutMs;
            _target = lastIndex;
            _startMs = nowMs;
        }
    }

    /// <summary>True if the last round took less than the minimum election timeout, and so has the current round so far.</summary>
    public bool IsDone(long nowMs) => _lastRoundWasShort && nowMs - _startMs < options.MinElectionTimeoutMs;
}
