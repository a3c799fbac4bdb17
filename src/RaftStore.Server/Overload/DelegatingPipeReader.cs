namespace RaftStore.Server.Overload;

/// <summary>Wraps one of Kestrel's readers, and passes on every call that a subclass does not override.</summary>
internal abstract class DelegatingPipeReader(PipeReader inner) : PipeReader
{
    /// <summary>The wrapped reader.</summary>
    protected PipeReader Inner { get; } = inner;

    /// <inheritdoc/>
    public override bool TryRead(out ReadResult result) => Inner.TryRead(out result);

    /// <inheritdoc/>
    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    /// <inheritdoc/>
    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        Inner.AdvanceTo(consumed, examined);

    /// <inheritdoc/>
    public override void CancelPendingRead() => Inner.CancelPendingRead();

    /// <inheritdoc/>
    public override void Complete(Exception? exception = null) => Inner.Complete(exception);

    /// <inheritdoc/>
    public override ValueTask CompleteAsync(Exception? exception = null) => Inner.CompleteAsync(exception);
}
