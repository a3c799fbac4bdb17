namespace RaftStore.Node.Fairness;

/// <summary>Inserts pauses between turns while they slow down more urgent work. Not thread-safe.</summary>
/// <remarks>A put passes through about ten threads on three nodes. If scans keep all processors busy, each of those threads waits for a time slice, however
/// short the queues are. Only idle time cures that. CockroachDB's elastic CPU limiter does the same for backups.</remarks>
internal sealed class TurnPacer
{
    /// <summary>The longest pause, as a multiple of the run time. So a seat is in use for at least a fifth of the time.</summary>
    private const double MaxFactor = 4;

    /// <summary>Without further slow requests, the pauses halve in this time.</summary>
    private const double HalfLifeUs = 1_000_000;

    /// <summary>Pacing ends below this factor, two to four seconds after the last slow request.</summary>
    private const double MinFactor = 0.25;

    /// <summary>Shorter pauses are added up, because timers are not more precise.</summary>
    private const long MinPauseUs = 2000;

    /// <summary>A modest client's turn may have to wait this long.</summary>
    private const long MaxPauseUs = 20_000;

    private double _factor;
    private long _raisedUs;
    private long _owedUs;

    /// <summary>True from a slow request until the first turn after pacing has ended. Any thread may read this.</summary>
    public bool IsPacing => _factor > 0;

    /// <summary>Lengthens the pauses, because a request was slow.</summary>
    public void SlowDown(long nowUs) => (_factor, _raisedUs) = (Math.Min(MaxFactor, FactorAt(nowUs) + 1), nowUs);

    /// <summary>How long a seat stays empty after a turn; usually zero.</summary>
    public TimeSpan PauseAfter(long ranUs, long nowUs)
    {
        _factor = FactorAt(nowUs) < MinFactor ? 0 : _factor;
        _owedUs += (long)(ranUs * FactorAt(nowUs));
        long pauseUs = _owedUs < MinPauseUs ? 0 : Math.Min(_owedUs, MaxPauseUs);
        _owedUs = pauseUs == 0 ? _owedUs : 0;
        return TimeSpan.FromMicroseconds(pauseUs);
    }

    private double FactorAt(long nowUs) => _factor * Math.Pow(0.5, (nowUs - _raisedUs) / HalfLifeUs);
}
