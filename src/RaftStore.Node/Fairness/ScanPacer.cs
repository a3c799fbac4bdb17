namespace RaftStore.Node.Fairness;

/// <summary>
/// Throttles long reads while they slow down urgent work, by pausing after each time slice. Not thread-safe.
/// </summary>
/// <remarks>
/// A single put passes through about ten threads on three nodes. If scans keep all processors busy, each of a put's
/// threads must wait for a processor, even if the request queues are short. The only way to keep puts fast is to leave
/// some processors idle, as CockroachDB's elastic CPU limiter does for backups.
/// </remarks>
internal sealed class ScanPacer
{
    /// <summary>
    /// The maximum length of a pause, as a multiple of the preceding run time. Even under maximum throttling, long
    /// reads run for at least a fifth of the time.
    /// </summary>
    private const double MaxFactor = 4;

    /// <summary>The half-life of the pause length, while no further slow request is reported.</summary>
    private const double HalfLifeUs = 1_000_000;

    /// <summary>
    /// Throttling ends when the ratio of pause to run time falls below this value. The ratio takes two to four seconds
    /// after the last slow request to fall that far.
    /// </summary>
    private const double MinFactor = 0.25;

    /// <summary>
    /// The shortest pause. Timers are too coarse for shorter pauses, so short pauses are added up until their total
    /// reaches this length.
    /// </summary>
    private const long MinPauseUs = 2000;

    /// <summary>
    /// The longest pause. Pauses are capped because they delay all clients of this priority level, including those that
    /// cause little load.
    /// </summary>
    private const long MaxPauseUs = 20_000;

    private double _factor;
    private long _raisedUs;
    private long _owedUs;

    /// <summary>
    /// True while throttling. Throttling starts when an urgent request is slow. Throttling ends when a time slice
    /// finishes and the pause factor has decayed below <see cref="MinFactor"/>. Any thread may read this property.
    /// </summary>
    public bool IsPacing => _factor > 0;

    /// <summary>Lengthens the pauses, because a request was slow.</summary>
    public void SlowDown(long nowUs)
    {
        _factor = Math.Min(MaxFactor, FactorAt(nowUs) + 1);
        _raisedUs = nowUs;
    }

    /// <summary>
    /// Returns how long to pause after a long read's time slice before another read may use the seat; usually zero.
    /// </summary>
    public TimeSpan PauseAfter(long ranUs, long nowUs)
    {
        if (FactorAt(nowUs) < MinFactor)
        {
            _factor = 0;
        }

        _owedUs += (long)(ranUs * FactorAt(nowUs));
        if (_owedUs < MinPauseUs)
        {
            return TimeSpan.Zero;
        }

        long pauseUs = Math.Min(_owedUs, MaxPauseUs);
        _owedUs = 0;
        return TimeSpan.FromMicroseconds(pauseUs);
    }

    private double FactorAt(long nowUs) => _factor * Math.Pow(0.5, (nowUs - _raisedUs) / HalfLifeUs);
}
