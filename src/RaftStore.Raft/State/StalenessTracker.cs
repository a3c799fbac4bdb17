namespace RaftStore.Raft.State;

/// <summary>Computes an upper bound on the staleness of this node's applied state. Each heartbeat echoes a timestamp from this node's own clock. The heartbeat
/// also says how long ago a quorum last confirmed the leader. The local time T is the echoed timestamp minus the time since that confirmation. Once this node
/// has applied the heartbeat's commit index, it has every write acknowledged before T. Clocks of two machines are never compared.</summary>
internal sealed class StalenessTracker(long startMs)
{
    // A staleness bound takes effect when its commit index is applied. Keep the oldest pending bound as well as the newest. If only the newest bound were kept,
    // every heartbeat would replace it before a slow node had applied its commit index.
    private StalenessBound? _next;
    private StalenessBound? _newest;

    /// <summary>Every write acknowledged before this monotonic time has been applied here; -1 if unknown.</summary>
    public long AsOfMs { get; private set; } = -1;

    /// <summary>Records the bound from a heartbeat. The bound takes effect once <paramref name="commitIndex"/> is applied.</summary>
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
            // The new bound takes effect no later than any pending bound, so it replaces all pending bounds.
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

    /// <summary>Records that the applied state is known to hold everything acknowledged before <paramref name="asOfMs"/>.</summary>
    public void Prove(long asOfMs) => AsOfMs = Math.Max(AsOfMs, asOfMs);

    private readonly record struct StalenessBound(long AsOfMs, long CommitIndex);
}
