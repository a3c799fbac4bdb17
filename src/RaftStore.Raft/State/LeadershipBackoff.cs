namespace RaftStore.Raft.State;

/// <summary>
/// Keeps leadership from flapping. Tracks why this node recently lost leadership, and delays further transfers
/// accordingly.
/// </summary>
/// <remarks>
/// There are two independent backoffs. <see cref="ReturnDelayMs"/> delays taking leadership back, and resets after
/// <see cref="MemoryMs"/>. <see cref="SlowDelayMs"/> delays giving leadership away, and resets in
/// <see cref="LedWell"/>.
/// </remarks>
internal sealed class LeadershipBackoff(CoreState state)
{
    /// <summary>The longest backoff. If a fault keeps recurring, leadership changes are about this far apart.</summary>
    public const long MaxDelayMs = 320_000;

    /// <summary>
    /// The return delay resets this long after the last loss of leadership. The reset period must exceed the longest
    /// backoff, or the delay would reset while the node is still waiting.
    /// </summary>
    public const long MemoryMs = 2 * MaxDelayMs;

    /// <summary>
    /// How long a higher-priority voter must be healthy before it takes over. Without this delay, a node that keeps
    /// crashing would become the leader after every restart.
    /// </summary>
    private const long MinReturnDelayMs = 10_000;

    /// <summary>
    /// After a manual transfer, how long this node waits before it uses its priority to regain leadership. An operator
    /// who moved leadership away from a node needs time to stop that node.
    /// </summary>
    private const long RequestedReturnDelayMs = 30_000;

    /// <summary>
    /// How long a leader must be slow before it transfers. Latency reports from the other voters arrive late, by one
    /// round trip plus two probe intervals. If all links slow down, the leader seems to be the only slow node until the
    /// other voters' latency reports arrive.
    /// </summary>
    private const long MinSlowDelayMs = 2_000;

    // What the last step-down left behind. It applies until _forgetAtMs.
    private long _returnDelayMs = MinReturnDelayMs;
    private bool _hasStalled;
    private long _forgetAtMs = long.MinValue;

    // The return delay after the last unplanned loss of leadership. It doubles with each such loss. It is kept apart
    // from _returnDelayMs, so that a planned transfer in between does not reset the doubling.
    private long _lossDelayMs;

    // True if LedWell was called since the last step-down.
    private bool _hasLedWell;

    /// <summary>
    /// True if this node recently stepped down because its entries reached no majority. The node then lets the others
    /// campaign first. Otherwise it would often win again, because it has the longest log.
    /// </summary>
    public bool HasStalled => _hasStalled && state.NowMs < _forgetAtMs;

    /// <summary>
    /// How many milliseconds this node must be healthy before it may take over from a lower-priority leader.
    /// </summary>
    public long ReturnDelayMs => state.NowMs < _forgetAtMs ? _returnDelayMs : MinReturnDelayMs;

    /// <summary>
    /// How long this node must be slow as leader before it transfers, in milliseconds. A node that becomes slow every
    /// time it leads waits longer before each transfer. If a node is slow whenever it leads, the cause is probably the
    /// workload, and any other leader would be just as slow.
    /// </summary>
    public long SlowDelayMs { get; private set; } = MinSlowDelayMs;

    /// <summary>Records that this node has led for a while without being slow.</summary>
    public void LedWell()
    {
        SlowDelayMs = MinSlowDelayMs;
        _hasLedWell = true;
    }

    /// <summary>Records that this node stopped leading.</summary>
    public void SteppedDown(StepDownReason reason)
    {
        UpdateSlowDelay(reason);
        _hasStalled = reason == StepDownReason.Stalled;
        UpdateReturnDelay(reason);
    }

    private void UpdateSlowDelay(StepDownReason reason)
    {
        if (reason == StepDownReason.SlowLinks && !_hasLedWell)
        {
            SlowDelayMs = Math.Min(4 * SlowDelayMs, MaxDelayMs);
        }

        _hasLedWell = false;
    }

    private void UpdateReturnDelay(StepDownReason reason)
    {
        if (state.NowMs >= _forgetAtMs)
        {
            _lossDelayMs = 0;
        }

        _forgetAtMs = state.NowMs + MemoryMs;
        if (reason is StepDownReason.Transfer or StepDownReason.Priority)
        {
            // A planned transfer is no fault of this node, so its delay is fixed.
            _returnDelayMs = reason == StepDownReason.Transfer ? RequestedReturnDelayMs : MinReturnDelayMs;
            return;
        }

        _lossDelayMs = Math.Clamp(2 * _lossDelayMs, MinReturnDelayMs, MaxDelayMs);
        _returnDelayMs = _lossDelayMs;
    }
}
