namespace RaftStore.Node.Loop;

/// <summary>
/// Delays a retry to the same leader, so that a stale leader hint cannot cause a busy loop. If the leader or the term
/// changes, the retry is no longer delayed.
/// </summary>
internal sealed class RetryDelay
{
    /// <summary>The retry delay, chosen to be longer than a round trip.</summary>
    private const int DelayMs = 50;

    private long _untilMs = long.MinValue;
    private NodeId _leader;
    private long _term;

    /// <summary>Starts delaying retries to the given leader, after a request to that leader has failed.</summary>
    public void Begin(NodeId leader, long term, long nowMs)
    {
        _untilMs = nowMs + DelayMs;
        _leader = leader;
        _term = term;
    }

    public void End() => _untilMs = long.MinValue;

    public bool IsOn(RaftNode core, long nowMs) => nowMs < _untilMs && core.Leader == _leader && core.Term == _term;
}
