using RaftStore.Raft.Protocol;

namespace RaftStore.Raft.State;

/// <summary>
/// Decides when a follower gives up a leader that sends nothing (ADR 59). When a heartbeat is overdue, the follower
/// probes the leader. The time for a response follows the round trips, syncs and pauses that this node has seen.
/// </summary>
/// <remarks>
/// The time runs from the probe, and not from the last message. So a pause of this node is not mistaken for one of its
/// leader.
/// </remarks>
internal sealed class LeaderSilenceTimer(CoreState state)
{
    /// <summary>
    /// The shortest time for a response. Frequent heartbeats do not lower it, because a process pauses for just as
    /// long.
    /// </summary>
    private const int MinProbeTimeoutMs = 100;

    /// <summary>
    /// After a late message, the next one may be this many times as late. Long pauses are rarer than short ones, but
    /// have the same causes.
    /// </summary>
    private const int LatenessFactor = 4;

    private NodeId _leader;
    private long _heardMs;
    private long? _probedMs;

    // The leader that was last given up, and until when a message from it proves that to be a false alarm.
    private NodeId _givenUp;
    private long _falseAlarmUntilMs;

    // When the margin will have shrunk to nothing.
    private long _marginEndMs;

    /// <summary>
    /// The longest silence that this node accepts, in milliseconds. At the minimum election timeout, it leaves the
    /// decision to the election timer. So does a node that knows no round trip to a quorum, because it is no voter or
    /// is cut off itself.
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

    // By default, these three are equal. An operator who raises the election timeout expects longer pauses.
    private long IntervalMs =>
        Math.Max(MinProbeTimeoutMs, Math.Max(state.Options.HeartbeatIntervalMs, ElectionTimeoutMs / 10));

    private long OverdueMs => IntervalMs * 3 / 2;

    // An election takes round trips and syncs. The more a false alarm would cost, the longer it pays to wait.
    private long ProbeTimeoutMs => IntervalMs + (2 * (state.RoundTrips.AtLeastMs + state.Durability.SyncMs)) + MarginMs;

    // The margin shrinks at a steady rate, so that the largest one lasts as long as other leadership trouble is
    // remembered.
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
    /// <returns>True if the leader is to be given up.</returns>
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

        if (!state.Evidence.IsConclusive(_leader))
        {
            return false;
        }

        _givenUp = _leader;
        _falseAlarmUntilMs = _heardMs + ElectionTimeoutMs;
        return true;
    }

    private void RaiseMargin(long marginMs)
    {
        long lastsMs = Math.Min(marginMs, ElectionTimeoutMs) * LeadershipBackoff.MemoryMs / ElectionTimeoutMs;
        _marginEndMs = Math.Max(_marginEndMs, state.NowMs + lastsMs);
    }
}
