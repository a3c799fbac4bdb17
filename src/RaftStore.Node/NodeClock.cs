namespace RaftStore.Node;

/// <summary>
/// A node's clock: monotonic milliseconds, normally at the speed of the machine's clock. All of a node's deadlines are
/// times on this clock. Any thread may read the clock.
/// </summary>
/// <param name="time">The machine's clock; null for the real one.</param>
public sealed class NodeClock(TimeProvider? time = null)
{
    /// <summary>The lowest and the highest allowed <see cref="Factor"/>.</summary>
    public const double MinFactor = 0.1;

    /// <inheritdoc cref="MinFactor"/>
    public const double MaxFactor = 10;

    private readonly Lock _gate = new();
    private ClockSpeedPeriod _segment = new(FromSystemMs: 0, FromMs: 0, Factor: 1);

    /// <summary>The real machine's monotonic milliseconds.</summary>
    public static long SystemMs => MonotonicMs(TimeProvider.System);

    /// <summary>The machine's clock and timers, which <see cref="Factor"/> does not affect.</summary>
    public TimeProvider Time { get; } = time ?? TimeProvider.System;

    /// <summary>The time on this clock, in milliseconds. It never goes backwards.</summary>
    public long NowMs => Volatile.Read(ref _segment).At(MonotonicMs(Time));

    /// <summary>
    /// The clock's speed relative to the machine's: 1.2 is 20% faster. Changing the speed does not change the current
    /// time.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">
    /// The value is below <see cref="MinFactor"/> or above <see cref="MaxFactor"/>.
    /// </exception>
    public double Factor
    {
        get => Volatile.Read(ref _segment).Factor;
        set
        {
            if (!(value is >= MinFactor and <= MaxFactor))
            {
                throw new ArgumentOutOfRangeException(
                    nameof(value),
                    value,
                    $"The speed must be from {MinFactor} to {MaxFactor} times the machine's."
                );
            }

            lock (_gate)
            {
                long systemMs = MonotonicMs(Time);
                Volatile.Write(ref _segment, new ClockSpeedPeriod(systemMs, _segment.At(systemMs), value));
            }
        }
    }

    /// <summary>
    /// The machine's time of day in milliseconds since 1970, minus <see cref="NowMs"/>. It is constant unless one of
    /// the clocks steps or drifts.
    /// </summary>
    public long TimeOfDayOffsetMs() => Time.GetUtcNow().ToUnixTimeMilliseconds() - NowMs;

    internal static long MonotonicMs(TimeProvider time) => time.GetTimestamp() / (time.TimestampFrequency / 1000);

    /// <summary>A period during which the speed stays the same.</summary>
    private sealed record ClockSpeedPeriod(long FromSystemMs, long FromMs, double Factor)
    {
        public long At(long systemMs) => FromMs + (long)((systemMs - FromSystemMs) * Factor);
    }
}
