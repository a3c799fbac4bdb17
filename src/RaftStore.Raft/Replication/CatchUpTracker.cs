namespace RaftStore.Raft.Replication;

/// <summary>
/// Measures whether a learner is keeping up (thesis §4.2.1). A catch-up round ends when the learner has stored and
/// applied all entries that the leader had at the start of the round. If the last catch-up round was shorter than an
/// election timeout, the learner can become a voter without delaying commits.
/// </summary>
internal sealed class CatchUpTracker(RaftOptions options, long lastIndex, long nowMs)
{
    private long _target = lastIndex;
    private long _startMs = nowMs;
    private bool _lastRoundWasShort;

    /// <summary>
    /// Called at every tick: starts the next round if the learner has reached the target of the current round.
    /// </summary>
    public void Tick(Progress learner, long lastIndex, long nowMs)
    {
        if (learner.MatchIndex >= _target && learner.AppliedIndex >= _target && learner.LastContactMs >= _startMs)
        {
            _lastRoundWasShort = nowMs - _startMs < options.MinElectionTimeoutMs;
            _target = lastIndex;
            _startMs = nowMs;
        }
    }

    /// <summary>
    /// True if the learner finished the previous round within the minimum election timeout, and the current round has
    /// not yet taken that long.
    /// </summary>
    public bool IsDone(long nowMs) => _lastRoundWasShort && nowMs - _startMs < options.MinElectionTimeoutMs;
}
