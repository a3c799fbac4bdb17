namespace RaftStore.Node.Supervision;

/// <summary>
/// A token source that is cancelled after a timeout, or with another token. <c>CancelAfter</c> on a linked source would
/// do the same, but a callback that throws on its timer ends the process.
/// </summary>
public sealed class Deadline : CancellationTokenSource
{
    private readonly CancellationTokenRegistration _link;

    /// <summary>Starts the timeout.</summary>
    /// <param name="timeout">May be <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="time">The node's <see cref="Supervisor.Time"/>.</param>
    /// <param name="linked">Cancels this source early.</param>
    public Deadline(TimeSpan timeout, TimeProvider time, CancellationToken linked)
        : base(timeout, time) => _link = linked.UnsafeRegister(static deadline => ((Deadline)deadline!).Cancel(), this);

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        _link.Dispose();
        base.Dispose(disposing);
    }
}
