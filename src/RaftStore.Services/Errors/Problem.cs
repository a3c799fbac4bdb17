namespace RaftStore.Services.Errors;

/// <summary>An error response.</summary>
/// <param name="Type">What kind of error it is.</param>
/// <param name="Detail">What happened and what to do, in a sentence or two.</param>
internal sealed record Problem(ProblemType Type, string Detail)
{
    /// <summary>The allowed HTTP methods, for a 405 response.</summary>
    public string? Allow { get; init; }

    /// <summary>
    /// The key's mod revision for the <c>ETag</c> of a 412 response; 0 if the key does not exist. Set to -1 to omit the
    /// header.
    /// </summary>
    public long CurrentRevision { get; init; } = -1;

    /// <summary>
    /// For a missing key: the revision at which the key was deleted, or 0 if history does not contain the deletion.
    /// </summary>
    public long DeletedRevision { get; init; }

    /// <summary>
    /// For a write whose response is lost: the store's revision after it, unless a comparison failed.
    /// </summary>
    public long? AppliedRevision { get; init; }

    /// <summary>
    /// The store's revision that the response refers to; null for this node's latest revision. For example, a "key not
    /// found" error means that the key did not exist at this revision.
    /// </summary>
    public long? StoreRevision { get; init; }

    /// <summary>True if an earlier attempt of the same write may have been applied.</summary>
    public bool IsOutcomeUnknown { get; init; }

    /// <summary>
    /// In a 413 or 507 response, true if this node rejected the write before proposing it, and false if the state
    /// machine rejected it.
    /// </summary>
    public bool IsOfThisNode { get; init; }

    /// <summary>
    /// How long the client should wait before a retry. This delay is sent with status 429 or 503, and when a write
    /// exceeds a prefix quota.
    /// </summary>
    public int RetryAfterSeconds { get; init; } = 1;

    /// <summary>In a 401 response, true if the caller presented an invalid token.</summary>
    public bool IsTokenInvalid { get; init; }

    /// <summary>For a lock error: the owner name of the lock's holder; null if unknown.</summary>
    public string? Owner { get; init; }
}
