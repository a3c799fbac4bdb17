namespace RaftStore.Raft.State;

/// <summary>Remembers how this node's recent terms as leader ended, and slows down transfers that did not last. This is what stops flapping.</summary>
internal sealed class LeadershipBackoff(CoreState state)
{
    /// <summary>The longest backoff. Under a fault that keeps coming back, leadership moves about this often.</summary>
    public const long MaxDelayMs = 320_000;

    /// <summary>How long a preferred member must be healthy before it gets leadership. A process that fails soon after its start never gets it.</summary>
    private const long MinReturnDelayMs = 10_000;

    /// <summary>The same delay after an operator moved leadership away: enough time to stop the node.</summary>
    private const long RequestedReturnDelayMs = 30_000;

    /// <summary>How long a leader must be slow before it transfers. The other voters' reports lag by a round trip and two rounds of probes. Without this
    /// delay, a fault of all links would look like a fault of the leader's links.</summary>
    private const long MinSlowDelayMs = 2_000;

    /// <summary>A loss of leadership is forgotten after this time. It exceeds the longest backoff, so that the backoff does not start over by itself.</summary>
    private const long MemoryMs = 2 * MaxDelayMs;

    private long _lossDelayMs;
    private long _returnDelayMs = MinReturnDelayMs;
    private long _forgetAtMs = long.MinValue;
    private bool _hasLedWell;

    /// <summary>How long this node must be healthy before its priority counts, in milliseconds.</summary>
    public long ReturnDelayMs => state.NowMs < _forgetAtMs ? _returnDelayMs : MinReturnDelayMs;

    /// <summary>How long this node must be slow as leader before it transfers, in milliseconds. The delay grows if the node is slow whenever it leads. The
    /// cause is then the leader's own traffic, and the next leader would be just as slow.</summary>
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
