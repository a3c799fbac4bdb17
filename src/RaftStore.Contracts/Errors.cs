namespace RaftStore.Contracts;

/// <summary>The body of every error, as <c>application/problem+json</c> (RFC 9457).</summary>
/// <param name="Type">
/// A stable name that begins with <see cref="ErrorTypes.Prefix"/>. Programs should test the type, not the title or the
/// detail.
/// </param>
/// <param name="Title">A human-readable summary, the same for all errors of the type.</param>
/// <param name="Status">The HTTP status code.</param>
/// <param name="Detail">A human-readable explanation of what happened and what to do.</param>
/// <param name="Leader">The leader's name, if one is known.</param>
/// <param name="Outcome">
/// For a write: <c>not-applied</c> if it was not applied and never will be; <c>unknown</c> if it may be applied, now or
/// later.
/// </param>
/// <param name="Owner">For <c>lock-held</c>: the owner of the lock.</param>
public sealed record ProblemResponse(
    string? Type = null,
    string? Title = null,
    int Status = 0,
    string? Detail = null,
    string? Leader = null,
    string? Outcome = null,
    string? Owner = null
)
{
    /// <summary>
    /// For <c>result-forgotten</c>: the store's revision after the write, unless a comparison failed.
    /// </summary>
    public long? Revision { get; init; }
}

/// <summary>
/// The last line of an <c>application/x-ndjson</c> response, if the request failed after the status code was sent.
/// </summary>
public sealed record ErrorLine(ProblemResponse Error);

/// <summary>
/// The values of <see cref="ProblemResponse.Type"/> that clients act on. <c>docs/http-api.md</c> lists all error types.
/// </summary>
public static class ErrorTypes
{
    /// <summary>The prefix of every error type.</summary>
    public const string Prefix = "urn:raftstore:error:";

    /// <summary>404: the lease does not exist, or has expired.</summary>
    public const string LeaseNotFound = Prefix + "lease-not-found";

    /// <summary>409: somebody else holds the lock.</summary>
    public const string LockHeld = Prefix + "lock-held";

    /// <summary>404: nobody holds the lock, or the caller is no longer in its queue.</summary>
    public const string LockNotHeld = Prefix + "lock-not-held";

    /// <summary>409: the new member does not respond at its peer address. A retry may succeed.</summary>
    public const string MemberUnreachable = Prefix + "member-unreachable";

    /// <summary>
    /// 409: a time matches several revisions, because a leader's clock was wrong or the revisions have no time. The
    /// detail names them.
    /// </summary>
    public const string TimeInDoubt = Prefix + "time-in-doubt";

    /// <summary>410: the revision has been compacted.</summary>
    public const string Compacted = Prefix + "compacted";

    /// <summary>
    /// 412: the fencing token in <c>RaftStore-Fence</c> does not belong to the lock's current holder.
    /// </summary>
    public const string FenceFailed = Prefix + "fence-failed";

    /// <summary>413: the ranges have more keys than the setting <c>requestCostMax</c> allows.</summary>
    public const string RangeTooLarge = Prefix + "range-too-large";

    /// <summary>421: <c>RaftStore-Cluster</c> names a cluster that this node does not belong to.</summary>
    public const string WrongCluster = Prefix + "wrong-cluster";

    /// <summary>503: the node cannot serve linearizable reads.</summary>
    public const string NotReady = Prefix + "not-ready";

    /// <summary>
    /// 507: the write would exceed the quota of a prefix. Keys outside the prefix can still be written.
    /// </summary>
    public const string PrefixQuotaReached = Prefix + "prefix-quota-reached";
}
