using System.Diagnostics.CodeAnalysis;

namespace RaftStore.DistributedLock;

/// <summary>
/// DistributedLock's four ways to acquire something, on top of one function. All of them throw for an invalid timeout
/// at the call, not in the task.
/// </summary>
/// <param name="subject">What is acquired, as the start of a sentence.</param>
/// <param name="tryAcquire">Returns null if the timeout passed.</param>
[SuppressMessage(
    "Usage",
    "VSTHRD002",
    Justification = "The interfaces have synchronous methods. No await below them captures a synchronization context."
)]
internal sealed class Acquirer<T>(string subject, Func<TimeSpan, CancellationToken, Task<T?>> tryAcquire)
    where T : class
{
    /// <summary>The same function, with a base type as its result.</summary>
    public Acquirer<TBase> As<TBase>()
        where TBase : class =>
        new(subject, async (timeout, caller) =>
            (TBase?)(object?)await tryAcquire(timeout, caller).ConfigureAwait(false)
        );

    public ValueTask<T?> TryAcquireAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        new(StartAsync(timeout, cancellationToken));

    public ValueTask<T> AcquireAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        new(RequireAsync(StartAsync(timeout ?? Timeout.InfiniteTimeSpan, cancellationToken), timeout));

    public T? TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) =>
        StartAsync(timeout, cancellationToken).GetAwaiter().GetResult();

    public T Acquire(TimeSpan? timeout, CancellationToken cancellationToken) =>
        AcquireAsync(timeout, cancellationToken).AsTask().GetAwaiter().GetResult();

    private Task<T?> StartAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (timeout != Timeout.InfiniteTimeSpan)
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(timeout, TimeSpan.Zero);
            ArgumentOutOfRangeException.ThrowIfGreaterThan(timeout, TimeSpan.FromMilliseconds(int.MaxValue));
        }

        return tryAcquire(timeout, cancellationToken);
    }

    [SuppressMessage("Usage", "VSTHRD003", Justification = "The task captures no synchronization context.")]
    private async Task<T> RequireAsync(Task<T?> acquiring, TimeSpan? timeout) =>
        await acquiring.ConfigureAwait(false)
        ?? throw new TimeoutException($"{subject} was not acquired within {timeout}.");
}
