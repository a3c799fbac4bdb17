namespace RaftStore.Client;

/// <summary>
/// Why a call failed. For the server's more specific error type, see <see cref="RaftStoreException.Type"/>.
/// </summary>
public enum RaftStoreErrorCode
{
    /// <summary>An error that this version of the client does not know.</summary>
    Other,

    /// <summary>No node accepted a connection, or the connection broke.</summary>
    Unreachable,

    /// <summary>No response came in time.</summary>
    Timeout,

    /// <summary>An election is running, or a majority of the nodes is down.</summary>
    NoLeader,

    /// <summary>The nodes are overloaded, starting, stopping or too far behind.</summary>
    Unavailable,

    /// <summary>The client exceeds a rate limit.</summary>
    RateLimited,

    /// <summary>A node had an internal error. The node's log has the details.</summary>
    Internal,

    /// <summary>The response does not look like a RaftStore response.</summary>
    InvalidResponse,

    /// <summary>The server refused the request as malformed, for example a TTL under a second.</summary>
    InvalidRequest,

    /// <summary>The credentials are missing, wrong or expired.</summary>
    Unauthenticated,

    /// <summary>The caller lacks a permission.</summary>
    Forbidden,

    /// <summary>
    /// The endpoints do not all belong to the same cluster, or their cluster is neither the client's nor a restore that
    /// it may follow.
    /// </summary>
    WrongCluster,

    /// <summary>The key, member, user, role or token does not exist.</summary>
    NotFound,

    /// <summary>The cluster's members, users or roles do not allow the change.</summary>
    Conflict,

    /// <summary>The lease does not exist, or has ended.</summary>
    LeaseNotFound,

    /// <summary>A lease with the chosen id exists.</summary>
    LeaseExists,

    /// <summary>
    /// The condition of an administrative call did not hold. A put or a deletion does not throw for a failed condition,
    /// but reports it in the result.
    /// </summary>
    ConditionFailed,

    /// <summary>The write's fencing token does not belong to the lock's current holder.</summary>
    FenceFailed,

    /// <summary>The revision is no longer kept.</summary>
    Compacted,

    /// <summary>The store has not reached the revision.</summary>
    FutureRevision,

    /// <summary>The key, the value, the transaction or the response is too large.</summary>
    ValueTooLarge,

    /// <summary>The range has more keys than the server allows in one operation.</summary>
    RangeTooLarge,

    /// <summary>A different request used the same idempotency key.</summary>
    IdempotencyMismatch,

    /// <summary>The client's session ended while the outcome of a write was unknown.</summary>
    SessionExpired,

    /// <summary>
    /// The write was applied, but its response was lost and was too large for the server to keep (over 16 KiB). After
    /// this error, the client cannot tell which branch of a transaction ran. Read the keys.
    /// </summary>
    ResultForgotten,

    /// <summary>
    /// The store, a prefix or a disk is full, the store is read-only, or the client has too many leases. Deletions
    /// still work.
    /// </summary>
    QuotaReached,

    /// <summary>
    /// A time matches several revisions, because a leader's clock was wrong or the revisions have no time. The message
    /// names them.
    /// </summary>
    TimeInDoubt,

    /// <summary>An increment found a value that is not a decimal 64-bit integer.</summary>
    NotANumber,

    /// <summary>The result of an increment does not fit into a 64-bit integer.</summary>
    Overflow,
}

/// <summary>Maps the errors of the HTTP API to codes.</summary>
internal static class ErrorCodes
{
    public static RaftStoreErrorCode Of(int status, string? type) =>
        (status, type) switch
        {
            (_, ErrorTypes.LeaseNotFound) => RaftStoreErrorCode.LeaseNotFound,
            (_, ErrorTypes.FenceFailed) => RaftStoreErrorCode.FenceFailed,
            (_, ErrorTypes.TimeInDoubt) => RaftStoreErrorCode.TimeInDoubt,
            (_, ErrorTypes.RangeTooLarge) => RaftStoreErrorCode.RangeTooLarge,
            (_, ErrorTypes.Prefix + "lease-exists") => RaftStoreErrorCode.LeaseExists,
            (_, ErrorTypes.Prefix + "future-revision") => RaftStoreErrorCode.FutureRevision,
            (_, ErrorTypes.Prefix + "session-expired") => RaftStoreErrorCode.SessionExpired,
            (_, ErrorTypes.Prefix + "result-forgotten") => RaftStoreErrorCode.ResultForgotten,
            (_, ErrorTypes.Prefix + "no-leader") => RaftStoreErrorCode.NoLeader,
            (_, ErrorTypes.Prefix + "not-a-number") => RaftStoreErrorCode.NotANumber,
            (_, ErrorTypes.Prefix + "overflow") => RaftStoreErrorCode.Overflow,
            (400 or 405 or 415 or 431, _) => RaftStoreErrorCode.InvalidRequest,
            (401, _) => RaftStoreErrorCode.Unauthenticated,
            (403, _) => RaftStoreErrorCode.Forbidden,
            (404, null) => RaftStoreErrorCode.InvalidResponse,
            (404, _) => RaftStoreErrorCode.NotFound,
            (408 or 504, _) => RaftStoreErrorCode.Timeout,
            (409, _) => RaftStoreErrorCode.Conflict,
            (410, _) => RaftStoreErrorCode.Compacted,
            (412, _) => RaftStoreErrorCode.ConditionFailed,
            (413 or 414, _) => RaftStoreErrorCode.ValueTooLarge,
            (421, _) => RaftStoreErrorCode.WrongCluster,
            (422, _) => RaftStoreErrorCode.IdempotencyMismatch,
            (429, _) => RaftStoreErrorCode.RateLimited,
            (500, _) => RaftStoreErrorCode.Internal,
            (507, _) => RaftStoreErrorCode.QuotaReached,
            (> 500, _) => RaftStoreErrorCode.Unavailable,
            _ => RaftStoreErrorCode.Other,
        };
}
