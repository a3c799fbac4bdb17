namespace RaftStore.Simulation.Time;

/// <summary>A <see cref="TimeProvider"/> whose timers are simulation events. Timestamps are in microseconds.</summary>
public abstract class VirtualTimeProvider : TimeProvider
{
    /// <inheritdoc/>
    public sealed override long TimestampFrequency => 1_000_000;

    /// <summary>The virtual time, in microseconds.</summary>
    public abstract override long GetTimestamp();

    /// <summary>Schedules an event <paramref name="delayUs"/> microseconds from now.</summary>
    public abstract void After(long delayUs, Action action);

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow() =>
        DateTimeOffset.UnixEpoch.AddSeconds(1).AddMicroseconds(GetTimestamp());

    /// <inheritdoc/>
    public sealed override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        VirtualTimer timer = new(this, () => callback(state));
        timer.Change(dueTime, period);
        return timer;
    }

    private sealed class VirtualTimer(VirtualTimeProvider time, Action callback) : ITimer
    {
        private int _generation;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            int generation = ++_generation;
            if (dueTime != Timeout.InfiniteTimeSpan)
            {
                time.After((long)dueTime.TotalMicroseconds, Fire);
            }

            return true;

            void Fire()
            {
                if (generation == _generation)
                {
                    Change(period > TimeSpan.Zero ? period : Timeout.InfiniteTimeSpan, period);
                    callback();
                }
            }
        }

        public void Dispose() => _generation++;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
