namespace RaftStore.Raft.State;

/// <summary>Computes an upper bound on the staleness of this node's applied state. Each heartbeat echoes a timestamp from this node's own clock. The heartbeat
/// also says how long ago a quorum last confirmed the leader. Subtracting the age of the confirmation from the echoed timestamp gives a time on this node's
/// clock, called the staleness bound. Once this node has applied the heartbeat's commit index, it has every write that was acknowledged before the staleness
/// bound. Clocks of two machines are never compared.</summary>
internal sealed class StalenessTracker(long startMs)
{
    // The staleness bound from a heartbeat is pending until this node has applied the heartbeat's commit index. Two pending staleness bounds are kept: the
    // oldest and the newest. If each heartbeat replaced the only pending bound, no bound would ever take effect on a slow node.
    private StalenessBound? _next;
    private StalenessBound? _newest;

    /// <summary>Every write acknowledged before this monotonic time has been applied here; -1 if unknown.</summary>
    public long AsOfMs { get; private set; } = -1;

    /// <summary>Records the staleness bound from a heartbeat. The staleness bound takes effect once <paramref name="commitIndex"/> is applied.</summary>
    public void Offer(long asOfMs, long commitIndex, long appliedIndex)
    {
        if (asOfMs < startMs)
        {
            // The timestamp predates this node's restart, so it may come from a different clock.
            return;
        }

        var bound = new StalenessBound(asOfMs, commitIndex);
        if (_next is not { } next || commitIndex <= next.CommitIndex)
        {
            // Discard the pending staleness bounds, because none of them would take effect before the new bound does.
            (_next, _newest) = (bound, null);
        }
        else
        {
            _newest = bound;
        }

        Applied(appliedIndex);
    }

    /// <summary>Records that entries up to <paramref name="appliedIndex"/> are applied.</summary>
    public void Applied(long appliedIndex)
    {
        while (_next is { } bound && bound.CommitIndex <= appliedIndex)
        {
            Prove(bound.AsOfMs);
            _next = _newest;
            _newest = null;
        }
    }

    /// <summary>Records that the applied state includes every write that was acknowledged before <paramref name="asOfMs"/>.</summary>
    public void Prove(long asOfMs) => AsOfMs = Math.Max(AsOfMs, asOfMs);

    private readonly record struct StalenessBound(long AsOfMs, long CommitIndex);
}
