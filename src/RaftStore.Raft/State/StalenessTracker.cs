namespace RaftStore.Raft.State;

/// <summary>Bounds how old this node's applied state is. Each heartbeat echoes a timestamp from this node's own clock. What the leader had committed when it
/// sent the heartbeat is at least as new as that timestamp, minus the age of the leader's last contact with a quorum. Clocks of two machines are never
/// compared.</summary>
internal sealed class StalenessTracker(long startMs)
{
    // The staleness bound whose commit index this node must apply next, and the newest bound. If we kept only the newest, every heartbeat would raise the
    // index, and a node that applies slowly would never reach it.
    private Bound? _next;
    private Bound? _newest;

    /// <summary>The applied state holds everything acknowledged before this monotonic time; -1 if that was never known.</summary>
    public long AsOfMs { get; private set; } = -1;

    /// <summary>Records the bound from a heartbeat. It takes effect once <paramref name="commitIndex"/> is applied.</summary>
    public void Offer(long asOfMs, long commitIndex, long appliedIndex)
    {
        if (asOfMs < startMs)
        {
            // The timestamp is from before this node restarted; its clock may have been different.
            return;
        }

        var bound = new Bound(asOfMs, commitIndex);
        if (_next is not { } next || commitIndex <= next.CommitIndex)
        {
            // No bound is pending, or the new bound needs no higher commit index than the pending one. So the new bound replaces it.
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

    private readonly record struct Bound(long AsOfMs, long CommitIndex);
}
