namespace RaftStore.Cluster.Overload;

/// <summary>
/// Adapts the concurrency limit (the number of seats) so that the cluster stays busy but its queues stay short. As in
/// TCP Vegas, the limit grows while latency is near the base (unloaded) latency, and shrinks when latency rises.
/// </summary>
/// <remarks>
/// Any thread may call this class without a lock. A race can lose one latency sample, which is harmless.
/// </remarks>
/// <param name="minSeats">The minimum concurrency limit, which is also the initial limit.</param>
/// <param name="maxSeats">The highest limit.</param>
/// <param name="targetDelay">The queuing delay to aim for.</param>
/// <param name="applyTimeUs">Returns the total time that this node has spent applying entries, in microseconds.</param>
internal sealed class AdaptiveLimit(long minSeats, long maxSeats, TimeSpan targetDelay, Func<long> applyTimeUs)
{
    /// <summary>
    /// How often the base latency is re-estimated. Periods are aligned to the wall clock, so all nodes start them at
    /// about the same time.
    /// </summary>
    public const long PeriodUs = 1_000_000;

    /// <summary>
    /// The node counts as busy if it spends more than this fraction of its time applying entries. While the node is
    /// busy, it keeps its old estimate of the base (unloaded) latency.
    /// </summary>
    private const double BusyShare = 0.1;

    private const long NotDraining = long.MaxValue;

    private readonly long _targetUs = (long)targetDelay.TotalMicroseconds;
    private double _seats = minSeats;

    // The base latency: the lowest one since the estimate was last renewed.
    private long _baseUs = long.MaxValue;

    // A drain lowers the limit to its minimum for one round trip, so that the queues empty. These are the start of the
    // current drain, and the time by which the queues have filled again after the last one.
    private long _drainsSinceUs = NotDraining;
    private long _refilledUs;

    // The current period: its start, the total apply time at its start, its lowest latency, and whether the limit was
    // above twice its minimum.
    private long _periodStartUs;
    private long _periodStartApplyUs;
    private long _periodMinUs = long.MaxValue;
    private bool _wasHigh;

    /// <summary>The current limit.</summary>
    public long Seats => _drainsSinceUs == NotDraining ? (long)_seats : minSeats;

    /// <summary>Creates a fixed limit.</summary>
    public static AdaptiveLimit Fixed(long seats) => new(seats, seats, TimeSpan.Zero, () => 0);

    /// <summary>Records a request's latency, and adjusts the limit.</summary>
    /// <param name="cost">The request's seats.</param>
    /// <param name="grantedUs">When the request was allowed to start, in microseconds since 1970.</param>
    /// <param name="nowUs">When the request ended, on the same clock.</param>
    /// <param name="isBinding">
    /// True if the concurrency limit is making requests wait. The limit grows only while requests are waiting.
    /// </param>
    /// <returns>True if the request's queuing delay exceeded the target delay.</returns>
    public bool Record(long cost, long grantedUs, long nowUs, bool isBinding)
    {
        if (nowUs / PeriodUs > _periodStartUs / PeriodUs)
        {
            BeginPeriod(nowUs);
        }

        long latencyUs = Math.Max(1, nowUs - grantedUs);
        _baseUs = Math.Min(_baseUs, latencyUs);
        _periodMinUs = Math.Min(_periodMinUs, latencyUs);
        if (grantedUs >= _drainsSinceUs)
        {
            // The drain is over. Latency stays misleadingly low until the drained queues fill again, so wait one more
            // round trip before raising the limit.
            _drainsSinceUs = NotDraining;
            _refilledUs = nowUs + latencyUs;
        }

        // Allow twice the base latency: even under light load, a request may first have to wait for a log sync or
        // ReadIndex round that is already running. The growth is negative if the latency is above what is allowed.
        double growth = (((2.0 * _baseUs) + _targetUs) / latencyUs) - 1;
        if (growth < 0 || (isBinding && _drainsSinceUs == NotDraining && grantedUs >= _refilledUs))
        {
            // Each completed request changes the concurrency limit by at most the request's cost. The requests that
            // complete in one round trip have a total cost of about the concurrency limit. As a result, the concurrency
            // limit can at most double or halve per round trip.
            _seats = Math.Clamp(_seats + (cost * Math.Clamp(growth, -0.5, 1)), minSeats, maxSeats);
            _wasHigh |= _seats > 2 * minSeats;
        }

        return growth < 0;
    }

    private void BeginPeriod(long nowUs)
    {
        long applyUs = applyTimeUs();
        if (!_wasHigh && applyUs - _periodStartApplyUs < BusyShare * (nowUs - _periodStartUs))
        {
            // The load was light during this measurement period, so use the period's lowest latency as the new base
            // latency. The base latency can rise after a leader change, or if a link or disk slows down.
            _baseUs = _periodMinUs;
        }
        else if (_wasHigh && _periodMinUs > (1.5 * _baseUs) + (_targetUs / 2))
        {
            // Latency stayed high for the whole measurement period, so the queues never emptied. Let the queues drain
            // for one round trip, like the ProbeRTT phase of BBR congestion control. Without draining, another node
            // would measure a base latency that includes queuing delay, and would admit even more requests.
            _drainsSinceUs = nowUs;
        }

        _periodStartUs = nowUs;
        _periodStartApplyUs = applyUs;
        _periodMinUs = long.MaxValue;
        _wasHigh = _seats > 2 * minSeats;
    }
}
