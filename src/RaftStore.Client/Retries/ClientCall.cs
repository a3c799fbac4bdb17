namespace RaftStore.Client;

/// <summary>The state of one request across its attempts. Not thread-safe.</summary>
internal sealed class ClientCall(ApiRequest request, TimeSpan deadline, CancellationToken caller)
{
    public ApiRequest Request => request;

    /// <summary>When the call times out. Only the <see cref="CallQueue"/> moves it, before the first attempt.</summary>
    public TimeSpan Deadline { get; set; } = deadline;

    public CancellationToken Caller => caller;

    /// <summary>The node of the latest attempt.</summary>
    public NodeEndpoint? Node { get; set; }

    /// <summary>
    /// The cluster id that the latest attempt carried; null while unknown, and for a request that targets a specific
    /// node.
    /// </summary>
    public string? ClusterId { get; set; }

    public int Attempts { get; set; }

    /// <summary>The call's failed attempts; null until the first failure.</summary>
    public FailedAttempts? Failures { get; set; }

    /// <summary>
    /// The call's credentials. The credentials must not change while a write's outcome is unknown, because the server
    /// deduplicates writes per account.
    /// </summary>
    public Task<RaftStoreCredentials?>? Credentials { get; set; }

    /// <summary>Whether the call ended because of credentials that are expected to be renewed.</summary>
    public bool AwaitsCredentials { get; set; }

    /// <summary>The value of the Authorization header; null for none.</summary>
    public string? Authorization { get; set; }

    /// <summary>The value of the Idempotency-Key header; null for none.</summary>
    public string? IdempotencyKey { get; set; } = request.IdempotencyKey;

    /// <summary>The write's session and sequence number; null if the write uses no session.</summary>
    public SessionWrite? SessionWrite { get; set; }

    /// <summary>
    /// Whether the client generated the idempotency key. No other call uses a key that the client generated.
    /// </summary>
    public bool OwnsKey =>
        IdempotencyKey is not null && (request.IdempotencyKey is null || FreshKey.Matches(request.IdempotencyKey));

    /// <summary>Whether a retry is unsafe after an attempt with an unknown outcome.</summary>
    public bool MustNotRepeat => request.IsWrite && !request.IsRepeatable && IdempotencyKey is null;

    /// <summary>Whether the failed attempts so far may have changed the store.</summary>
    public WriteOutcome Outcome =>
        request.IsWrite && Failures is { MayHaveBeenReceived: true } ? WriteOutcome.Unknown : WriteOutcome.NotApplied;
}
