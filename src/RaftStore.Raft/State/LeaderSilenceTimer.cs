using RaftStore.Raft.Protocol;

namespace RaftStore.Raft.State;

/// <summary>
/// Decides when a follower treats a silent leader as failed (ADR 59). When a heartbeat is overdue, the follower probes
/// the leader. The probe's timeout grows with the round trips and disk syncs that this node has measured. It also
/// includes a margin, which rises after a late message from the leader and then decays.
/// </summary>
/// <remarks>
/// The timeout starts at the probe, not at the last message. So a pause of this node is not mistaken for a pause of its
/// leader.
/// </remarks>
internal sealed class LeaderSilenceTimer(CoreState state)
{
    /// <summary>
    /// The shortest timeout for a probe. Frequent heartbeats do not lower it, because they do not shorten a process's
    /// pauses.
    /// </summary>
    private const int MinProbeTimeoutMs = 100;

    /// <summary>
    /// After a late message, the next one may be this many times as late. Long pauses are rarer than short ones, but
    /// have the same causes.
    /// </summary>
    private const int LatenessFactor = 4;

    private NodeId _leader;
    private long _heardMs;

    // When the leader was probed; null if it has not been probed since its last message.
    private long? _probedMs;

    // The last leader that this timer declared failed. A message from it before the given time shows a false alarm.
    private NodeId _givenUp;
    private long _falseAlarmUntilMs;

    // When the margin will have shrunk to nothing.
    private long _marginEndMs;

    /// <summary>
    /// The longest silence that this node accepts, in milliseconds. If that equals the minimum election timeout, the
    /// election timer decides instead. This is always so for a node that knows no round trip to a quorum, because it is
    /// not a voter or is cut off itself.
    /// </summary>
    public long TimeoutMs =>
        state.RoundTrips.AtLeastMs < 0 ? ElectionTimeoutMs : Math.Min(ElectionTimeoutMs, OverdueMs + ProbeTimeoutMs);

    /// <summary>When <see cref="Tick"/> next has something to do.</summary>
    public long DueMs
    {
        get
        {
            if (_probedMs is not { } probedMs)
            {
                return _heardMs + OverdueMs;
            }

            return TimeoutMs < ElectionTimeoutMs ? probedMs + ProbeTimeoutMs : long.MaxValue;
        }
    }

    private long ElectionTimeoutMs => state.Options.MinElectionTimeoutMs;

    // The expected time between messages. By default, the three values are equal. The election timeout counts, because
    // an operator who raises it expects longer pauses.
    private long IntervalMs =>
        Math.Max(MinProbeTimeoutMs, Math.Max(state.Options.HeartbeatIntervalMs, ElectionTimeoutMs / 10));

    // A heartbeat is overdue once it is half an interval late.
    private long OverdueMs => IntervalMs * 3 / 2;

    // An election takes round trips and syncs. The more a false alarm would cost, the longer it pays to wait.
    private long ProbeTimeoutMs => IntervalMs + (2 * (state.RoundTrips.AtLeastMs + state.Durability.SyncMs)) + MarginMs;

    // The margin shrinks at a steady rate. The largest margin, one election timeout, is gone after
    // LeadershipBackoff.MemoryMs.
    private long MarginMs => Math.Max(0, _marginEndMs - state.NowMs) * ElectionTimeoutMs / LeadershipBackoff.MemoryMs;

    /// <summary>Starts the timer again, because a message has arrived from the leader.</summary>
    public void Restart(NodeId leader)
    {
        _leader = leader;
        _heardMs = state.NowMs;
        _probedMs = null;
    }

    /// <summary>
    /// Records a message of any kind and term. A silence of a whole election timeout was a real failure, and says
    /// nothing about pauses.
    /// </summary>
    public void Heard(Message message)
    {
        // A former leader that receives nothing keeps sending these.
        if (message is RoundTripProbe or PreVoteRequest)
        {
            return;
        }

        NodeId sender = message.From;
        if (sender == _givenUp && state.NowMs < _falseAlarmUntilMs)
        {
            // That leader was alive after all, so raise the margin to its maximum.
            RaiseMargin(ElectionTimeoutMs);
        }

        if (sender != _leader)
        {
            return;
        }

        if (_probedMs is { } probedMs && state.NowMs - _heardMs < ElectionTimeoutMs)
        {
            RaiseMargin(LatenessFactor * (state.NowMs - probedMs));
        }

        Restart(sender);
    }

    /// <summary>Probes the leader if it is overdue. Call this only while following it.</summary>
    /// <returns>True if the leader counts as failed.</returns>
    public bool Tick()
    {
        if (state.NowMs < DueMs)
        {
            return false;
        }

        if (_probedMs is null)
        {
            _probedMs = state.NowMs;
            state.RoundTrips.Probe(_leader);
            return false;
        }

        // If other voters have disconnected too, the fault is probably in the network, and not in the leader.
        if (!state.Evidence.IsConclusive(_leader))
        {
            return false;
        }

        _givenUp = _leader;
        _falseAlarmUntilMs = _heardMs + ElectionTimeoutMs;
        return true;
    }

    /// <summary>
    /// The margin is stored as the time at which it will have shrunk to nothing; see <see cref="MarginMs"/>.
    /// </summary>
    private void RaiseMargin(long marginMs)
    {
        long lastsMs = Math.Min(marginMs, ElectionTimeoutMs) * LeadershipBackoff.MemoryMs / ElectionTimeoutMs;
        _marginEndMs = Math.Max(_marginEndMs, state.NowMs + lastsMs);
    }
}
