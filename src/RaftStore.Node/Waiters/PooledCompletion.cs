using DotNext.Threading.Tasks;

namespace RaftStore.Node.Waiters;

/// <summary>A waiter whose result has not been given to its caller yet.</summary>
internal interface IPendingContinuation
{
    /// <summary>The thread on which the caller continues.</summary>
    ContinuationThread ResumeOn { get; }

    /// <summary>Gives the caller its result, and runs the caller's continuation on this thread.</summary>
    void Deliver();
}

/// <summary>
/// A <see cref="ValueTask{TResult}"/> for one caller, without an allocation. The waiter returns to its pool when the
/// caller takes the result.
/// </summary>
internal abstract class PooledCompletion<TResult> : Waiter, IPendingContinuation
{
    private readonly CompletionSource _source;

    protected PooledCompletion() => _source = new CompletionSource(this);

    /// <summary>The result that <see cref="Deliver"/> gives to the caller.</summary>
    public TResult? Result { get; set; }

    /// <summary>
    /// Creates the task that the caller awaits. Call this method once each time the waiter is taken from its pool.
    /// </summary>
    public ValueTask<TResult> CreateTask() => _source.CreateTask(Timeout.InfiniteTimeSpan, CancellationToken.None);

    /// <inheritdoc/>
    public void Deliver() => _source.TrySetResult(Result!);

    /// <summary>Clears the waiter for the next caller and returns it to the pool.</summary>
    public void Reset()
    {
        _source.Reset();
        Result = default;
        Trace = null;
        Recycle();
    }

    /// <summary>Clears the fields of the derived class and returns the waiter to the pool.</summary>
    protected abstract void Recycle();

    private sealed class CompletionSource(PooledCompletion<TResult> owner)
        : ValueTaskCompletionSource<TResult>(runContinuationsAsynchronously: false)
    {
        /// <inheritdoc/>
        protected override void AfterConsumed() => owner.Reset();
    }
}
