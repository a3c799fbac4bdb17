namespace RaftStore.Raft.State;

/// <summary>Keeps leadership from flapping. Tracks why this node recently lost leadership, and delays further transfers accordingly.</summary>
internal sealed class LeadershipBackoff(CoreState state)
{
    /// <summary>The longest backoff. With a recurring fault, this is roughly the time between leader changes.</summary>
    public const long MaxDelayMs = 320_000;

    /// <summary>How long a higher-priority voter must be healthy before it takes over. The delay keeps a crash-looping process from becoming leader.</summary>
    private const long MinReturnDelayMs = 10_000;

    /// <summary>After a manual transfer, how long this node waits before it uses its priority to regain leadership. The operator may want to stop this
    /// node.</summary>
    private const long RequestedReturnDelayMs = 30_000;

    /// <summary>How long a leader must be slow before it transfers. The other voters' reports lag by a round trip and two rounds of probes. Without this delay,
    /// the leader would mistake a slowdown of all links for a slowdown of its own.</summary>
    private const long MinSlowDelayMs = 2_000;

    /// <summary>The backoff resets this long after the last loss of leadership. This period is longer than the longest backoff, so that waiting out a backoff
    /// does not reset it.</summary>
    private const long MemoryMs = 2 * MaxDelayMs;

    private long _lossDelayMs;
    private long _returnDelayMs = MinReturnDelayMs;
    private long _forgetAtMs = long.MinValue;
    private bool _hasLedWell;

    /// <summary>How long this node must be healthy before it may take over because of its priority, in milliseconds.</summary>
    public long ReturnDelayMs => state.NowMs < _forgetAtMs ? _returnDelayMs : MinReturnDelayMs;

    /// <summary>How long this node must be slow as leader before it transfers, in milliseconds. The delay grows if the node becomes slow every time it leads.
    /// Repeated slowness is probably caused by the leader's workload, which would make any other leader just as slow.</summary>
    public long SlowDelayMs { get; private set; } = MinSlowDelayMs;

    /// <summary>Records that this node has led for a while without being slow.</summary>
    public void LedWell() => (SlowDelayMs, _hasLedWell) = (MinSlowDelayMs, true);

    /// <summary>Records that this node stopped leading.</summary>
    public void SteppedDown(StepDownReason reason)
    {
        if (reason == StepDownReason.SlowLinks && !_hasLedWell)
        {
            SlowDelayMs = Math.Min(4 * SlowDelayMs, MaxDelayMs);
        }

        _hasLedWell = false;
        _lossDelayMs = state.NowMs < _forgetAtMs ? _lossDelayMs : 0;
        _forgetAtMs = state.NowMs + MemoryMs;
        if (reason is StepDownReason.Transfer or StepDownReason.Priority)
        {
            _returnDelayMs = reason == StepDownReason.Transfer ? RequestedReturnDelayMs : MinReturnDelayMs;
            return;
        }

        _returnDelayMs = _lossDelayMs = Math.Clamp(2 * _lossDelayMs, MinReturnDelayMs, MaxDelayMs);
    }
}
