namespace RaftStore.Cluster.Successors;

/// <summary>
/// Until when a node may acknowledge writes, renewals and linearizable reads. A node that was frozen or cut off may
/// have a successor by now, and must ask first. A frozen process can publish nothing, so the right runs out by itself,
/// and a timer extends it. That sends no message. Thread-safe.
/// </summary>
/// <param name="gapMs">A longer time between two calls of <see cref="Extend"/> counts as a freeze.</param>
/// <param name="isCutOff">Tells whether the node has neither a leader nor a majority.</param>
internal sealed class AcknowledgementDeadline(Supervisor supervisor, int gapMs, Func<bool> isCutOff)
{
    private readonly Lock _gate = new();
    private long _extendedMs = supervisor.NowMs;
    private long _valueMs = supervisor.NowMs + gapMs;

    /// <summary>How often the node was found frozen or cut off, or had another reason to ask.</summary>
    private long _interruptions;

    /// <summary>How many of them came before the last round of probes.</summary>
    private long _asked;

    /// <summary>The deadline on <see cref="Supervisor.NowMs"/>.</summary>
    public long ValueMs => Volatile.Read(ref _valueMs);

    public bool HasPassed => supervisor.NowMs > ValueMs;

    /// <summary>How many freezes <see cref="Extend"/> has noticed.</summary>
    public int Freezes { get; private set; }

    /// <summary>Extends the deadline, unless the node has been interrupted since it last asked.</summary>
    /// <param name="interrupts">True to end the right now.</param>
    /// <returns>What to pass to <see cref="Renew"/> after a round of probes that begins now.</returns>
    public long Extend(bool interrupts = false)
    {
        lock (_gate)
        {
            long nowMs = supervisor.NowMs;
            bool wasFrozen = nowMs > _extendedMs + gapMs;
            Freezes += wasFrozen ? 1 : 0;
            _interruptions += interrupts || wasFrozen || isCutOff() ? 1 : 0;
            _extendedMs = nowMs;
            Volatile.Write(ref _valueMs, _asked == _interruptions ? nowMs + gapMs : long.MinValue);
            return _interruptions;
        }
    }

    /// <summary>Restores the right after a round without a successor, unless that round was interrupted too.</summary>
    public void Renew(long round)
    {
        Volatile.Write(ref _asked, round);
        Extend();
    }
}
