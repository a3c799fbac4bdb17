namespace RaftStore.Client.Tests.Fakes;

/// <summary>
/// A clock that moves only when a test says so. Its timers run in real time, unless <see cref="AreTimersStarved"/>.
/// </summary>
internal sealed class ManualClock : TimeProvider
{
    private long _ticks;

    /// <summary>True if no timer ever fires, as in a starved thread pool.</summary>
    public bool AreTimersStarved { get; init; }

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => Interlocked.Read(ref _ticks);

    public void Advance(TimeSpan time) => Interlocked.Add(ref _ticks, time.Ticks);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        base.CreateTimer(AreTimersStarved ? Ignore : callback, state, dueTime, period);

    private static void Ignore(object? state) { }
}
