using System.Numerics;
using RaftStore.Node;

namespace RaftStore.Services.Watches;

/// <summary>Timer coalescing: waits that end at about the same time share one timer. Thread-safe.</summary>
internal sealed class SharedTimers(TimeProvider time)
{
    /// <summary>A wait may be cut short by its length divided by this. So all waits of one length need at most twice this many timers.</summary>
    private const int Precision = 16;

    private readonly NodeClock _clock = new(time);

    /// <summary>The running timers, by their due time in milliseconds. Guarded by locking it.</summary>
    private readonly Dictionary<long, CancellationTokenSource> _timers = [];

    /// <summary>Returns a token that is cancelled after a wait, or up to a sixteenth earlier.</summary>
    public CancellationToken After(TimeSpan wait)
    {
        long waitMs = (long)wait.TotalMilliseconds;
        if (waitMs <= 0)
        {
            return new CancellationToken(canceled: true);
        }

        long nowMs = _clock.NowMs;
        long dueMs = (nowMs + waitMs) & -(1L << BitOperations.Log2((ulong)waitMs / Precision));
        lock (_timers)
        {
            if (!_timers.TryGetValue(dueMs, out CancellationTokenSource? timer))
            {
                _timers.Add(dueMs, timer = new CancellationTokenSource(TimeSpan.FromMilliseconds(dueMs - nowMs), time));
                timer.Token.UnsafeRegister(Forget, dueMs);
            }

            return timer.Token;
        }
    }

    private void Forget(object? dueMs)
    {
        lock (_timers)
        {
            _timers.Remove((long)dueMs!);
        }
    }
}
