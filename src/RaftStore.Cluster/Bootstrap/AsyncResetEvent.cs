namespace RaftStore.Cluster.Bootstrap;

/// <summary>
/// Wakes one sleeping loop early. The loop calls <see cref="Reset"/> before it reads the state that it depends on, so
/// it misses no change.
/// </summary>
internal sealed class AsyncResetEvent(Supervisor supervisor)
{
    private volatile TaskCompletionSource _woken = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Ends the current or the next wait. Any thread may call this method, also under a lock.</summary>
    public void Set() => _woken.TrySetResult();

    /// <summary>Forgets earlier calls of <see cref="Set"/>. Call this method before every wait.</summary>
    public void Reset() => _woken = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Waits until the event is set, or until the timeout.</summary>
    public async Task WaitAsync(long timeoutMs)
    {
        TaskCompletionSource woken = _woken;
        TimeSpan timeout = TimeSpan.FromMilliseconds(timeoutMs);
        await using ITimer timer = supervisor.StartTimer(
            Job.Callback,
            () => woken.TrySetResult(),
            timeout,
            Timeout.InfiniteTimeSpan
        );
        await woken.Task;
    }
}
