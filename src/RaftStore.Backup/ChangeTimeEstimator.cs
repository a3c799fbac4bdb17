namespace RaftStore.Backup;

/// <summary>Estimates the wall-clock time of each change, for point-in-time restores. The store stamps changes only with cluster time, a clock that stops while
/// there is no leader.</summary>
/// <remarks>During one Raft term, cluster time differs from the wall clock by a constant offset. Every sample of the clock offset includes some delay, so the
/// smallest sample is the best estimate. Estimated times are slightly late, so a restore may omit a change made just before the requested time.
/// Thread-safe.</remarks>
public sealed class ChangeTimeEstimator
{
    /// <summary>The longest expected delay from the creation of a log entry until <see cref="Sample"/> sees it. If the clock offset grows by more than this
    /// delay within a term, the estimator assumes that the wall clock was set forward, and records the new offset.</summary>
    private const long MaxDelayMs = 1000;

    /// <summary>How many offsets between cluster time and the wall clock to keep. If a change's own offset has been dropped, its time is estimated from the
    /// oldest remaining offset. Such an estimate is too late, because cluster time stood still during each election between the change and that
    /// offset.</summary>
    private const int MaxPeriods = 64;

    private readonly Lock _gate = new();
    private TermClockOffset[] _periods = [];
    private (long Revision, long ClusterTimeMs) _last = (0, -1);

    /// <summary>Samples the offset between cluster time and the wall clock, if an entry was applied since the last call. The more often this method is called,
    /// the more accurate the estimates are.</summary>
    /// <param name="clusterTimeMs">The timestamp of the last applied log entry, in cluster time.</param>
    /// <param name="nowMs">The wall clock, in milliseconds since 1970.</param>
    public void Sample(long term, long revision, long clusterTimeMs, long nowMs)
    {
        lock (_gate)
        {
            if (clusterTimeMs <= _last.ClusterTimeMs)
            {
                return;
            }

            long offsetMs = nowMs - clusterTimeMs;
            if (_periods is not [.., var current] || current.Term != term || offsetMs > current.OffsetMs + MaxDelayMs)
            {
                _periods = [.. _periods.TakeLast(MaxPeriods - 1), new TermClockOffset(_last.Revision + 1, term, offsetMs)];
            }
            else if (offsetMs < current.OffsetMs)
            {
                _periods = [.. _periods[..^1], current with { OffsetMs = offsetMs }];
            }

            _last = (revision, clusterTimeMs);
        }
    }

    /// <summary>When a change was made, in milliseconds since 1970. Call <see cref="Sample"/> at least once before this method.</summary>
    public long TimeOf(long revision, long clusterTimeMs)
    {
        TermClockOffset[] periods = Volatile.Read(ref _periods);
        int index = periods.Length - 1;
        while (index > 0 && periods[index].FirstRevision > revision)
        {
            index--;
        }

        return clusterTimeMs + periods[index].OffsetMs;
    }

    private readonly record struct TermClockOffset(long FirstRevision, long Term, long OffsetMs);
}
