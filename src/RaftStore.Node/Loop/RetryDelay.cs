namespace RaftStore.Node.Loop;

/// <summary>Delays a retry to the same leader, so that a stale leader hint cannot cause a busy loop. A new leader or term ends the delay.</summary>
internal sealed class RetryDelay
{
    /// <summary>The delay is longer than a round trip, but negligible compared with an election.</summary>
    private const int DelayMs = 50;

    private long _untilMs = long.MinValue;
    private NodeId _leader;
    private long _term;

    public void Begin(RaftNode core, long nowMs)
    {
        _untilMs = nowMs + DelayMs;
        _leader = core.Leader;
        _term = core.Term;
    }

    public void End() => _untilMs = long.MinValue;

    public bool IsOn(RaftNode core, long nowMs) => nowMs < _untilMs && core.Leader == _leader && core.Term == _term;
}
