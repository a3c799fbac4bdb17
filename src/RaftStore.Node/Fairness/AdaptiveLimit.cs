namespace RaftStore.Node.Fairness;

/// <summary>Finds the number of seats that keeps the cluster busy and its FIFO queues short. Like a delay-based congestion window (TCP Vegas), the limit
/// grows while latency is near the base latency, and shrinks when requests queue up somewhere.</summary>
/// <remarks>Any thread may call this class without a lock. A race can lose one sample, which later samples make up for.</remarks>
/// <param name="minSeats">The lowest limit, and the initial one.</param>
/// <param name="maxSeats">The highest limit.</param>
/// <param name="targetDelay">The queuing delay to aim for.</param>
/// <param name="applyTimeUs">Returns the total time that this node has spent applying entries, in microseconds.</param>
public sealed class AdaptiveLimit(long minSeats, long maxSeats, TimeSpan targetDelay, Func<long> applyTimeUs)
{
    /// <summary>The base latency is reviewed this often. The periods of all nodes begin together if their clocks agree.</summary>
    private const long PeriodUs = 1_000_000;

    /// <summary>If applying takes more than this share of the time, the node is too busy to measure the base latency.</summary>
    private const double BusyShare = 0.1;

    private const long NotDraining = long.MaxValue;

    private readonly long _targetUs = (long)targetDelay.TotalMicroseconds;
    private double _seats = minSeats;
    private long _baseUs = long.MaxValue;
    private long _drainsSinceUs = NotDraining;
    private long _refilledUs;
    private long _periodStartUs;
    private long _periodStartApplyUs;
    private long _periodMinUs = long.MaxValue;
    private bool _wasHigh;

    /// <summary>The current limit.</summary>
    public long Seats => _drainsSinceUs == NotDraining ? (long)_seats : minSeats;

    /// <summary>A limit that never changes.</summary>
    public static AdaptiveLimit Fixed(long seats) => new(seats, seats, TimeSpan.Zero, () => 0);

    /// <summary>Records a request that went through the cluster.</summary>
    /// <param name="cost">The request's seats.</param>
    /// <param name="grantedUs">When the request got its seats, in microseconds since 1970.</param>
    /// <param name="nowUs">When the request ended, on the same clock.</param>
    /// <param name="isBinding">True if requests are waiting. A limit that nobody reaches does not grow.</param>
    /// <returns>True if the request was delayed by more than the target.</returns>
    internal bool Record(long cost, long grantedUs, long nowUs, bool isBinding)
    {
        if (nowUs / PeriodUs > _periodStartUs / PeriodUs)
        {
            BeginPeriod(nowUs);
        }

        long latencyUs = Math.Max(1, nowUs - grantedUs);
        (_baseUs, _periodMinUs) = (Math.Min(_baseUs, latencyUs), Math.Min(_periodMinUs, latencyUs));
        if (grantedUs >= _drainsSinceUs)
        {
            // The requests that refill the queues are quick, but that is no sign of spare capacity.
            (_drainsSinceUs, _refilledUs) = (NotDraining, nowUs + latencyUs);
        }

        // Even without a backlog, a request may wait for the previous log sync or ReadIndex round before its own begins.
        double growth = (((2.0 * _baseUs) + _targetUs) / latencyUs) - 1;
        if (growth < 0 || (isBinding && _drainsSinceUs == NotDraining && grantedUs >= _refilledUs))
        {
            // The samples of one round trip cover all seats, so the limit at most doubles or halves in that time.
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
            // There was next to no backlog. So if even the quickest request was slow, the leader has moved, or a link or a disk has become slower.
            _baseUs = _periodMinUs;
        }
        else if (_wasHigh && _periodMinUs > (1.5 * _baseUs) + (_targetUs / 2))
        {
            // There was always a backlog. Drain it for one round trip, as BBR's ProbeRTT does. Otherwise another node would take it for its base latency,
            // and add a backlog of its own on top.
            _drainsSinceUs = nowUs;
        }

        (_periodStartUs, _periodStartApplyUs, _periodMinUs, _wasHigh) = (nowUs, applyUs, long.MaxValue, _seats > 2 * minSeats);
    }
}
