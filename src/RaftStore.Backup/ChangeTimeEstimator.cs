namespace RaftStore.Backup;

/// <summary>Estimates the wall-clock time of each change, for point-in-time restores. The store stamps changes only with cluster time, a clock that stops while
/// there is no leader.</summary>
/// <remarks>Within a term, cluster time differs from the wall clock by a constant offset. Every sample of the clock offset includes some delay, so the smallest
/// sample is the best estimate. Estimated times are slightly late, so a restore may omit a change made just before the requested time. Thread-safe.</remarks>
public sealed class ChangeTimeEstimator
{
    /// <summary>The longest expected delay between the creation of a log entry and its sampling. A larger jump of the clock offset within a term is taken to
    /// mean that the wall clock was set forward, and the new offset is recorded.</summary>
    private const long MaxDelayMs = 1000;

    /// <summary>How many clock offsets to keep. A change that is older than all kept offsets is dated with the oldest one. Using a newer offset makes the
    /// estimate late by the total duration of the elections in between.</summary>
    private const int MaxPeriods = 64;

    private readonly Lock _gate = new();
    private TermClockOffset[] _periods = [];
    private (long Revision, long ClusterTimeMs) _last = (0, -1);

    /// <summary>Samples the offset between cluster time and the wall clock, if an entry was applied since the last call. Frequent calls make the times more
    /// exact.</summary>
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
