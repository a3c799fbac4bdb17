namespace RaftStore.Client;

/// <summary>What a failed call did to the store.</summary>
public enum WriteOutcome
{
    /// <summary>
    /// Nothing was changed; it is safe to retry. The outcome of a failed read is always "not applied".
    /// </summary>
    NotApplied,

    /// <summary>
    /// The write may have been applied, or may be applied later. Before you repeat the write, read the key to see
    /// whether it has changed.
    /// </summary>
    Unknown,

    /// <summary>
    /// The write was applied once, but its response is lost; see <see cref="RaftStoreErrorCode.ResultForgotten"/>.
    /// </summary>
    Applied,
}

/// <summary>An exception that says whether the failed call changed the store.</summary>
public interface IRaftStoreFailure
{
    /// <summary>What the call did to the store.</summary>
    WriteOutcome Outcome { get; }
}

/// <summary>
/// A call failed. The exception message is a single human-readable line. If the outcome is unknown, the message begins
/// by saying so.
/// </summary>
/// <param name="code">What went wrong.</param>
/// <param name="outcome">What the call did to the store.</param>
/// <param name="message">What went wrong, in one line.</param>
/// <param name="innerException">The error of the connection, if any.</param>
public sealed class RaftStoreException(
    RaftStoreErrorCode code,
    WriteOutcome outcome,
    string message,
    Exception? innerException = null
)
    : Exception(outcome == WriteOutcome.Unknown ? $"{Describe(outcome)} {message}" : message, innerException),
        IRaftStoreFailure
{
    /// <summary>What went wrong.</summary>
    public RaftStoreErrorCode Code { get; } = code;

    /// <inheritdoc/>
    public WriteOutcome Outcome { get; } = outcome;

    /// <summary>
    /// Whether the same call may succeed later, because the cause is an outage or overload, or credentials that once
    /// worked and that the client can read again. Check <see cref="Outcome"/> before you repeat a write.
    /// </summary>
    public bool IsTransient =>
        AwaitsCredentials
        || Code
            is RaftStoreErrorCode.Unreachable
                or RaftStoreErrorCode.Timeout
                or RaftStoreErrorCode.NoLeader
                or RaftStoreErrorCode.Unavailable
                or RaftStoreErrorCode.RateLimited
                or RaftStoreErrorCode.Internal
                or RaftStoreErrorCode.SessionExpired;

    /// <summary>Whether the caller is not authenticated or lacks a permission.</summary>
    public bool IsDenied => Code is RaftStoreErrorCode.Unauthenticated or RaftStoreErrorCode.Forbidden;

    /// <summary>The HTTP status of the last response; null when no node responded.</summary>
    public int? Status { get; init; }

    /// <summary>
    /// The problem type of the HTTP API, such as <c>urn:raftstore:error:no-leader</c>; null if there is none.
    /// </summary>
    public string? Type { get; init; }

    /// <summary>The server's explanation, or this client's own explanation if no node responded.</summary>
    public string? Detail { get; init; }

    /// <summary>The leader's name in the last response; null if unknown.</summary>
    public string? Leader { get; init; }

    /// <summary>
    /// For <see cref="RaftStoreErrorCode.ResultForgotten"/>, the store's revision after the write. Null for other
    /// errors, and if a condition of the transaction did not hold.
    /// </summary>
    public long? Revision { get; init; }

    /// <summary>The endpoint of the last response or connection failure.</summary>
    public Uri? Endpoint { get; init; }

    /// <summary>How many times the request was tried, failed connections included.</summary>
    public int Attempts { get; init; }

    /// <summary>Whether the credentials were refused, and the client expects new ones.</summary>
    internal bool AwaitsCredentials { get; init; }

    internal static string Describe(int status, string? title, string? detail, Uri endpoint) =>
        $"{endpoint.Authority} returned {status}{(string.IsNullOrEmpty(title) ? "" : $" ({title})")}{(string.IsNullOrEmpty(detail) ? "" : $": {detail}")}";

    internal static string Describe(WriteOutcome outcome) =>
        outcome == WriteOutcome.NotApplied ? "Nothing was changed." : "The write may have been applied.";
}

/// <summary>A call was cancelled by its caller.</summary>
public sealed class RaftStoreCanceledException(WriteOutcome outcome, CancellationToken cancellationToken)
    : OperationCanceledException($"The call was cancelled. {RaftStoreException.Describe(outcome)}", cancellationToken),
        IRaftStoreFailure
{
    /// <inheritdoc/>
    public WriteOutcome Outcome { get; } = outcome;
}

/// <summary>The client was disposed of before or during a call.</summary>
public sealed class RaftStoreDisposedException(WriteOutcome outcome)
    : ObjectDisposedException("RaftStoreClient", $"The client was disposed of. {RaftStoreException.Describe(outcome)}"),
        IRaftStoreFailure
{
    /// <inheritdoc/>
    public WriteOutcome Outcome { get; } = outcome;
}
