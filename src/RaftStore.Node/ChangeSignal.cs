using DotNext.Threading;

namespace RaftStore.Node;

/// <summary>
/// Wakes the tasks that wait for a change of the node's status or view. They resume on the thread pool or on their own
/// <see cref="SynchronizationContext"/>, never on the event loop. Thread-safe.
/// </summary>
public sealed class ChangeSignal(TimeProvider time)
{
    /// <summary>
    /// The pause after each check of a background waiter, in milliseconds. A busy node changes thousands of times a
    /// second, and each wake-up costs a thread switch.
    /// </summary>
    private const int BackgroundPauseMs = 100;

    private readonly AsyncStateTracker _tracker = new();

    /// <summary>Wakes all waiters. Publish the change first.</summary>
    public void Notify() => _tracker.TryAdvance();

    /// <summary>Ends all current and future waits.</summary>
    public void Close() => _tracker.TryComplete();

    /// <inheritdoc cref="Runtime.Replica.WaitUntilAsync"/>
    public async Task<bool> WaitUntilAsync(
        Func<bool> condition,
        int timeoutMs = System.Threading.Timeout.Infinite,
        bool isBackground = false,
        CancellationToken cancellationToken = default
    )
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromMilliseconds(timeoutMs), time);
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(
            cancellationToken,
            timeout.Token
        );
        try
        {
            while (!_tracker.IsCompleted && !cancellationToken.IsCancellationRequested)
            {
                // Take the token before the check, so that a change during the check ends the wait below.
                AsyncStateTracker.Token seen = _tracker.CurrentState;
                if (condition())
                {
                    return true;
                }

                await Task.Delay(TimeSpan.FromMilliseconds(isBackground ? BackgroundPauseMs : 0), time, end.Token);
                await _tracker.WaitNextAsync(seen, end.Token);
            }
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested)
        {
            // The time is up, or the caller has cancelled.
        }

        return false;
    }
}
