namespace RaftStore.Services.Watches;

/// <summary>
/// A listener for one task that waits. The task calls <see cref="Reset"/>, looks for work, and waits if it found none,
/// so it misses no wake.
/// </summary>
internal sealed class WakeSignal : IWatchListener
{
    private TaskCompletionSource _woken = new();

    /// <summary>Forgets earlier wakes.</summary>
    public void Reset() =>
        Interlocked.Exchange(ref _woken, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));

    /// <inheritdoc/>
    public void Wake() => Volatile.Read(ref _woken).TrySetResult();

    /// <summary>Waits until there has been a wake since <see cref="Reset"/>.</summary>
    public async ValueTask WaitAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenRegistration cancelling = cancellationToken.UnsafeRegister(
            static signal => ((WakeSignal)signal!).Wake(),
            this
        );
        await _woken.Task;
        cancellationToken.ThrowIfCancellationRequested();
    }
}
