using RaftStore.Contracts;

namespace RaftStore.Services.Errors;

/// <summary>
/// A kind of error: the <c>type</c>, <c>title</c> and <c>status</c> of RFC 9457. The names are part of the API and are
/// listed in <c>docs/http-api.md</c>.
/// </summary>
/// <param name="Name">What follows <c>urn:raftstore:error:</c>.</param>
internal sealed record ProblemType(string Name, string Title, int Status)
{
    /// <summary>The URN prefix of the <c>type</c> field in every error response.</summary>
    public const string UrnPrefix = ErrorTypes.Prefix;

    public static readonly ProblemType InvalidRequest = new("invalid-request", "The request is malformed", 400);
    public static readonly ProblemType InvalidKey = new("invalid-key", "The key is malformed", 400);
    public static readonly ProblemType InvalidParameter = new(
        "invalid-parameter",
        "A query parameter is unknown, malformed or contradicts another",
        400
    );
    public static readonly ProblemType InvalidCondition = new("invalid-condition", "A condition is malformed", 400);
    public static readonly ProblemType InvalidCursor = new(
        "invalid-cursor",
        "The cursor does not belong to this query",
        400
    );
    public static readonly ProblemType FutureRevision = new(
        "future-revision",
        "The store has not reached that revision",
        400
    );
    public static readonly ProblemType InvalidSetting = new(
        "invalid-setting",
        "A setting is unknown or out of range",
        400
    );
    public static readonly ProblemType HostNotAllowed = new(
        "host-not-allowed",
        "This node does not serve that host name",
        400
    );
    public static readonly ProblemType NotSupported = new(
        "not-supported",
        "This version does not support that yet",
        400
    );
    public static readonly ProblemType Unauthenticated = new("unauthenticated", "The caller is not authenticated", 401);
    public static readonly ProblemType Forbidden = new("forbidden", "The caller may not do that", 403);
    public static readonly ProblemType KeyNotFound = new("key-not-found", "The key does not exist", 404);
    public static readonly ProblemType NotFound = new("not-found", "There is nothing at this path", 404);
    public static readonly ProblemType MemberNotFound = new("member-not-found", "There is no such member", 404);
    public static readonly ProblemType LeaseNotFound = new("lease-not-found", "There is no such lease", 404);
    public static readonly ProblemType UserNotFound = new("user-not-found", "There is no such user", 404);
    public static readonly ProblemType RoleNotFound = new("role-not-found", "There is no such role", 404);
    public static readonly ProblemType TokenNotFound = new("token-not-found", "There is no such token", 404);
    public static readonly ProblemType IssuerNotFound = new("issuer-not-found", "There is no such issuer", 404);
    public static readonly ProblemType QuotaNotFound = new("quota-not-found", "The prefix has no quota", 404);
    public static readonly ProblemType TooManyQuotas = new(
        "too-many-quotas",
        "The cluster has as many quotas as it may have",
        409
    );
    public static readonly ProblemType RetentionNotFound = new(
        "retention-not-found",
        "The prefix has no retention",
        404
    );
    public static readonly ProblemType RetentionConflict = new(
        "retention-conflict",
        "Other prefixes do not allow this",
        409
    );
    public static readonly ProblemType AuthConflict = new(
        "auth-conflict",
        "The present users, roles and tokens do not allow this",
        409
    );
    public static readonly ProblemType LeaseExists = new("lease-exists", "The lease already exists", 409);
    public static readonly ProblemType LockNotHeld = new("lock-not-held", "Nobody holds the lock", 404);
    public static readonly ProblemType LockHeld = new("lock-held", "Somebody else holds the lock", 409);
    public static readonly ProblemType NotANumber = new("not-a-number", "The value is not a number", 409);
    public static readonly ProblemType Overflow = new("overflow", "The sum does not fit into 64 bits", 409);
    public static readonly ProblemType SessionExpired = new(
        "session-expired",
        "The session has ended, or no longer knows the request",
        409
    );
    public static readonly ProblemType ResultForgotten = new(
        "result-forgotten",
        "The write was applied before, but its response is no longer cached",
        409
    );
    public static readonly ProblemType MemberConflict = new(
        "member-conflict",
        "The cluster's members do not allow this change",
        409
    );
    public static readonly ProblemType MemberUnreachable = new(
        "member-unreachable",
        "The member does not respond",
        409
    );
    public static readonly ProblemType TimeInDoubt = new("time-in-doubt", "That time matches several revisions", 409);
    public static readonly ProblemType HashNotRecorded = new(
        "hash-not-recorded",
        "No state hash is recorded at that index",
        404
    );
    public static readonly ProblemType MethodNotAllowed = new(
        "method-not-allowed",
        "The method is not allowed here",
        405
    );
    public static readonly ProblemType RequestTimeout = new("request-timeout", "The request arrived too slowly", 408);
    public static readonly ProblemType Compacted = new("compacted", "That revision has been compacted", 410);
    public static readonly ProblemType ConditionFailed = new("condition-failed", "The condition did not hold", 412);
    public static readonly ProblemType FenceFailed = new("fence-failed", "The lock has another holder, or none", 412);
    public static readonly ProblemType ValueTooLarge = new("value-too-large", "The value is too large", 413);
    public static readonly ProblemType RangeTooLarge = new("range-too-large", "The range holds too many keys", 413);
    public static readonly ProblemType UnsupportedMediaType = new(
        "unsupported-media-type",
        "The media type or content coding is not supported",
        415
    );
    public static readonly ProblemType WrongCluster = new("wrong-cluster", "This node belongs to another cluster", 421);
    public static readonly ProblemType KeyReused = new(
        "idempotency-mismatch",
        "The idempotency key belongs to another request",
        422
    );
    public static readonly ProblemType RateLimited = new("rate-limited", "This client sends too many requests", 429);
    public static readonly ProblemType Internal = new("internal", "The node had an internal error", 500);
    public static readonly ProblemType NoLeader = new("no-leader", "The cluster has no leader", 503);
    public static readonly ProblemType Overloaded = new("overloaded", "The node is overloaded", 503);
    public static readonly ProblemType ShuttingDown = new("shutting-down", "The node is shutting down", 503);
    public static readonly ProblemType Forming = new("forming", "The cluster is not formed yet", 503);
    public static readonly ProblemType Diverged = new("diverged", "This node's state differs from the others'", 503);
    public static readonly ProblemType NotReady = new("not-ready", "The node cannot serve linearizable reads", 503);
    public static readonly ProblemType NotCaughtUp = new("not-caught-up", "This node is behind", 503);
    public static readonly ProblemType TooStale = new(
        "too-stale",
        "This node may be staler than the request allows",
        503
    );
    public static readonly ProblemType NotProposed = new(
        "not-proposed",
        "The write could not be proposed in time",
        503
    );
    public static readonly ProblemType Timeout = new("timeout", "The cluster did not respond in time", 504);
    public static readonly ProblemType DiskFull = new("disk-full", "Too few members have disk space", 507);
    public static readonly ProblemType LeaseLimit = new("lease-limit", "A limit on leases is reached", 507);
    public static readonly ProblemType QuotaReached = new("quota-reached", "The store has reached its quota", 507);
    public static readonly ProblemType PrefixQuotaReached = new(
        "prefix-quota-reached",
        "The prefix has reached its quota",
        507
    );

    /// <summary>
    /// True if a write that ends with this error may have been applied. False if the write was certainly not applied.
    /// </summary>
    public bool LeavesOutcomeUnknown => Status is 500 or 504 || this == SessionExpired || this == ResultForgotten;
}
