namespace RaftStore.Orleans;

/// <summary>
/// A provider's call to the store failed. Unlike <see cref="RaftStoreException"/>, this exception can be serialized and
/// sent to a grain's caller.
/// </summary>
/// <param name="code">What went wrong.</param>
/// <param name="outcome">Whether the write was applied.</param>
/// <param name="message">What went wrong, in one line.</param>
[GenerateSerializer]
[Alias("RaftStore.Orleans.RaftStoreProviderException")]
public sealed class RaftStoreProviderException(RaftStoreErrorCode code, WriteOutcome outcome, string message)
    : OrleansException(message),
        IRaftStoreFailure
{
    /// <summary>What went wrong.</summary>
    [Id(0)]
    public RaftStoreErrorCode Code { get; } = code;

    /// <inheritdoc/>
    [Id(1)]
    public WriteOutcome Outcome { get; } = outcome;
}

/// <summary>
/// A provider's call to the store was cancelled. Orleans can send this exception to the caller of a grain.
/// </summary>
[GenerateSerializer]
[Alias("RaftStore.Orleans.ProviderCanceledException")]
internal sealed class ProviderCanceledException(
    WriteOutcome outcome,
    string message,
    CancellationToken cancellationToken
) : OperationCanceledException(message, cancellationToken), IRaftStoreFailure
{
    [Id(0)]
    public WriteOutcome Outcome { get; } = outcome;
}
