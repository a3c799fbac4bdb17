using System.Diagnostics.CodeAnalysis;

namespace RaftStore.Caching;

/// <summary>Sends the writes of each key one at a time, in order. Writes of different keys run in parallel. Thread-safe.</summary>
/// <remarks>A new write supersedes a queued write of the same key, because every write replaces the whole entry. The callers of both writes get the new write's
/// result. Each key has at most one running and one queued write, so a caller waits at most twice the client's timeout.</remarks>
[SuppressMessage("Usage", "VSTHRD003", Justification = "The tasks run on the thread pool, and capture no synchronization context.")]
internal sealed class WriteQueue(TimeProvider clock)
{
    /// <summary>The maximum number of keys in each dictionary of write times: about a second of heavy writing. Write times are needed only briefly, because an
    /// out-of-order write is usually just microseconds late.</summary>
    private const int MaxRecentKeys = 10_000;

    private readonly object _gate = new();
    private readonly Dictionary<string, QueuedWrite> _lastWrites = [];

    // The time of each key's newest write. To bound memory, a full _recentTicks becomes _previousTicks, and the old _previousTicks is dropped.
    private Dictionary<string, long> _recentTicks = [];
    private Dictionary<string, long> _previousTicks = [];

    /// <summary>Queues a write. A queued write cannot be cancelled, because the next write could then overtake it.</summary>
    /// <param name="beganTicks">The start time of the caller's operation, in UTC ticks; null means now. The write is skipped if a write of the same key with a
    /// later start time was already queued.</param>
    public Task EnqueueAsync(string key, Func<Task> send, long? beganTicks)
    {
        QueuedWrite? previous;
        QueuedWrite write;
        lock (_gate)
        {
            _lastWrites.TryGetValue(key, out previous);
            if (!TryRecord(key, beganTicks))
            {
                return previous?.Done.Task ?? Task.CompletedTask;
            }

            if (previous is { IsStarted: false })
            {
                previous.Send = send;
                return previous.Done.Task;
            }

            _lastWrites[key] = write = new QueuedWrite { Send = send };
        }

        _ = RunAsync(key, write, previous?.Done.Task ?? Task.CompletedTask);
        return write.Done.Task;
    }

    /// <summary>Waits until the writes that are now queued for this key have succeeded or failed.</summary>
    public async Task DrainAsync(string key, CancellationToken cancellationToken)
    {
        Task last;
        lock (_gate)
        {
            last = _lastWrites.GetValueOrDefault(key)?.Done.Task ?? Task.CompletedTask;
        }

        await last.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }

    private bool TryRecord(string key, long? beganTicks)
    {
        // Ignore a recorded write time that is in the future, which happens if the clock was set back.
        long now = clock.GetUtcNow().UtcTicks;
        if ((_recentTicks.TryGetValue(key, out long newest) || _previousTicks.TryGetValue(key, out newest)) && beganTicks < newest && newest <= now)
        {
            return false;
        }

        if (_recentTicks.Count == MaxRecentKeys)
        {
            (_previousTicks, _recentTicks) = (_recentTicks, []);
        }

        _recentTicks[key] = beganTicks ?? now;
        return true;
    }

    private async Task RunAsync(string key, QueuedWrite write, Task previous)
    {
        await previous.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate)
        {
            write.IsStarted = true;
        }

        try
        {
            await write.Send().ConfigureAwait(false);
            write.Done.SetResult();
        }
        catch (Exception exception)
        {
            write.Done.SetException(exception);
            _ = write.Done.Task.Exception; // Marks it observed: all callers may have stopped waiting.
        }

        lock (_gate)
        {
            if (_lastWrites.GetValueOrDefault(key) == write)
            {
                _lastWrites.Remove(key);
            }
        }
    }

    private sealed class QueuedWrite
    {
        public required Func<Task> Send { get; set; }

        public bool IsStarted { get; set; }

        public TaskCompletionSource Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
