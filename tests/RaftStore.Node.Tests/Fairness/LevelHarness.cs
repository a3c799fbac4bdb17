using RaftStore.Node.Fairness;

namespace RaftStore.Node.Tests.Fairness;

/// <summary>A <see cref="PriorityLevel"/> in virtual time, on one thread.</summary>
internal sealed class LevelHarness : TimeProvider, IDisposable
{
    private readonly PriorityQueue<Action, (long AtUs, long Sequence)> _events = new();
    private long _sequence;

    public LevelHarness(AdaptiveLimit limit, int maxWaiting = 100_000, long maxWaitingBytes = long.MaxValue) =>
        Level = AddLevel(limit, maxWaiting, maxWaitingBytes);

    public PriorityLevel Level { get; }

    public long NowUs { get; private set; }

    public override long TimestampFrequency => 1_000_000;

    public override long GetTimestamp() => NowUs;

    public override DateTimeOffset GetUtcNow() => DateTimeOffset.UnixEpoch.AddSeconds(1).AddMicroseconds(NowUs);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        Timer timer = new(this, () => callback(state));
        timer.Change(dueTime, period);
        return timer;
    }

    public void Dispose() => Level.Dispose();

    /// <summary>Creates the level of another node.</summary>
    public PriorityLevel AddLevel(AdaptiveLimit limit, int maxWaiting = 100_000, long maxWaitingBytes = long.MaxValue) => new("test", limit, this)
    {
        MaxWaiting = maxWaiting,
        MaxWaitingBytes = maxWaitingBytes,
        Resume = request => After(0, request.Execute),
    };

    public void After(long delayUs, Action action) => _events.Enqueue(action, (NowUs + delayUs, _sequence++));

    /// <summary>Lets time pass within the current event.</summary>
    public void Spend(long durationUs) => NowUs += durationUs;

    public void RunFor(long durationUs)
    {
        long endUs = NowUs + durationUs;
        while (_events.TryPeek(out Action? action, out (long AtUs, long) key) && key.AtUs <= endUs)
        {
            _events.Dequeue();
            NowUs = Math.Max(NowUs, key.AtUs);
            action();
        }

        NowUs = Math.Max(NowUs, endUs);
    }

    /// <summary>Sends a request as the server does: past the queue if a seat is free.</summary>
    public static void Send(QueuedRequest request, Action<ConcurrencyPermit> admitted, Action? rejected = null)
    {
        if (request.Level.TryTake(request.Cost, out ConcurrencyPermit seats))
        {
            admitted(seats);
            return;
        }

        request.OnCompleted(() => (request.GetResult() ? () => admitted(request.Seats) : rejected ?? (() => Assert.Fail("A request was rejected.")))());
    }

    private sealed class Timer(LevelHarness time, Action callback) : ITimer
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
                    Change(period, period);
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
