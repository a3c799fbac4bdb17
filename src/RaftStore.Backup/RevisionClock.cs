namespace RaftStore.Backup;

/// <summary>Dates changes, for a restore to a time. The store knows only a change's cluster time, which stands still while there is no leader.</summary>
/// <remarks>Within a term, cluster time differs from the wall clock by a constant offset. A sample sees an entry some time after the entry was made, so the
/// smallest observed offset is the best estimate. The remaining error dates a change too late, so a restore tends to leave it out. Thread-safe.</remarks>
public sealed class RevisionClock
{
    /// <summary>An offset that grows by more than this begins a new period: the wall clock was set forward.</summary>
    private const long MaxDelayMs = 1000;

    /// <summary>Changes from before the oldest period are dated by that period, which makes them too late by the length of the elections between.</summary>
    private const int MaxPeriods = 64;

    private readonly Lock _gate = new();
    private TermOffset[] _periods = [];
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
                _periods = [.. _periods.TakeLast(MaxPeriods - 1), new TermOffset(_last.Revision + 1, term, offsetMs)];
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
        TermOffset[] periods = Volatile.Read(ref _periods);
        int index = periods.Length - 1;
        while (index > 0 && periods[index].FirstRevision > revision)
        {
            index--;
        }

        return clusterTimeMs + periods[index].OffsetMs;
    }

    private readonly record struct TermOffset(long FirstRevision, long Term, long OffsetMs);
}
