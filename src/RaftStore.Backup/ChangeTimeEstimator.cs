namespace RaftStore.Backup;

/// <summary>Estimates the wall-clock time of each change, for point-in-time restores. The store knows only a change's cluster time, which stands still while
/// there is no leader.</summary>
/// <remarks>Within a term, cluster time differs from the wall clock by a constant offset. An entry is always observed after some delay, so the
/// smallest observed offset is the best estimate. Estimated times are slightly late, so a restore may omit a change made just before the requested time.
/// Thread-safe.</remarks>
public sealed class ChangeTimeEstimator
{
    /// <summary>The longest expected delay before an entry is observed. If the offset grows by more than this within a term, the estimator assumes that the
    /// wall clock was set forward, and records a new offset.</summary>
    private const long MaxDelayMs = 1000;

    /// <summary>The number of offsets to keep. If a change's offset was dropped, the oldest remaining offset is used. The estimate is then late by the total
    /// duration of the elections between the two offsets.</summary>
    private const int MaxPeriods = 64;

    private readonly Lock _gate = new();
    private TermClockOffset[] _periods = [];
    private (long Revision, long ClusterTimeMs) _last = (0, -1);

    /// <summary>Records the node's state, if an entry was applied since the last call. Frequent calls make the times more exact.</summary>
    /// <param name="clusterTimeMs">Cluster time of the last applied entry.</param>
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

    /// <summary>When a change was made, in milliseconds since 1970. Needs at least one sample.</summary>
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
