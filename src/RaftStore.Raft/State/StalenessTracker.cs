namespace RaftStore.Raft.State;

/// <summary>
/// Computes an upper bound on the staleness of this node's applied state. Each heartbeat echoes a timestamp from this
/// node's own clock. The heartbeat also says how long ago a quorum last confirmed the leader. The staleness bound is a
/// time on this node's clock: the echoed timestamp minus the time since a quorum confirmed the leader. The heartbeat's
/// commit index includes every write that was acknowledged before that time. Clocks of two machines are never compared.
/// </summary>
internal sealed class StalenessTracker(long startMs)
{
    // The staleness bound from a heartbeat is pending until this node has applied the heartbeat's commit index. Two
    // pending staleness bounds are kept: the oldest and the newest. If only the newest staleness bound were kept, a
    // slow node would always replace the bound before applying its commit index.
    private StalenessBound? _next;
    private StalenessBound? _newest;

    /// <summary>Every write acknowledged before this monotonic time has been applied here; -1 if unknown.</summary>
    public long AsOfMs { get; private set; } = -1;

    /// <summary>
    /// Records the staleness bound from a heartbeat. <see cref="AsOfMs"/> advances once this node has applied the
    /// entries up to <paramref name="commitIndex"/>.
    /// </summary>
    public void Offer(long asOfMs, long commitIndex, long appliedIndex)
    {
        if (asOfMs < startMs)
        {
            // Ignore a timestamp from before this node started, because the previous process may have used a different
            // clock.
            return;
        }

        var bound = new StalenessBound(asOfMs, commitIndex);
        if (_next is not { } next || commitIndex <= next.CommitIndex)
        {
            // The new staleness bound replaces all pending bounds, because its commit index is no higher than theirs.
            _next = bound;
            _newest = null;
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

    /// <summary>
    /// Records that the applied state includes every write that was acknowledged before <paramref name="asOfMs"/>.
    /// </summary>
    public void Prove(long asOfMs) => AsOfMs = Math.Max(AsOfMs, asOfMs);

    private readonly record struct StalenessBound(long AsOfMs, long CommitIndex);
}
