using System.Globalization;
using System.Net;
using Grpc.Core;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Etcd;

/// <summary>
/// Errors with etcd's codes and messages. The messages must match exactly, because clients compare them.
/// </summary>
internal static class EtcdErrors
{
    /// <summary>The trailer that tells gRPC's retry logic how many milliseconds to wait (gRFC A6).</summary>
    public const string PushbackKey = "grpc-retry-pushback-ms";

    private const string LoginFailed = "authentication failed";

    /// <summary>The trailer that explains an error whose message must be that of etcd.</summary>
    public const string ReasonKey = "raftstore-reason";

    public static RpcException EmptyKey() => Invalid("key is not provided");

    public static RpcException KeyNotFound() => Invalid("key not found");

    public static RpcException Compacted() => Of(StatusCode.OutOfRange, "mvcc: required revision has been compacted");

    public static RpcException ValueProvided() => Invalid("value is provided");

    public static RpcException LeaseProvided() => Invalid("lease is provided");

    public static RpcException TooManyOperations() => Invalid("too many operations in txn request");

    public static RpcException DuplicateKey() => Invalid("duplicate key given in txn request");

    /// <summary>
    /// etcd's error for overload. The error message must be identical to etcd's, so the reason and the retry delay are
    /// sent in gRPC trailers.
    /// </summary>
    public static RpcException TooManyRequests(Problem reason) =>
        new(
            Of(StatusCode.ResourceExhausted, "too many requests").Status,
            new Metadata { Pushback(reason), ReasonOf(reason) }
        );

    /// <summary>The error for a response that does not fit into the memory budget.</summary>
    public static RpcException OfMemory(Problem refused) =>
        refused.Type == ProblemType.Overloaded
            ? TooManyRequests(refused)
            : Of(
                StatusCode.ResourceExhausted,
                "the response is too large for one message, or for this node's memory budget (--max-memory); read in pages"
            );

    public static RpcException ResponseDropped() =>
        Precondition("the write was applied, but its response does not fit into the memory budget; read the keys");

    public static RpcException NoLeader() => Of(StatusCode.Unavailable, "no leader");

    /// <summary>
    /// The error for a stalled watch. Unlike <see cref="NoLeader"/>, this error makes etcd's Go client resume the watch
    /// on another member.
    /// </summary>
    public static RpcException Stalled() =>
        Of(
            StatusCode.Unavailable,
            "this member does not keep up with the cluster, or has restarted its watches; resume the stream on another one"
        );

    /// <summary>
    /// Ends a stream whose credential has ended. etcd's clients then log in and resume, which they do not after
    /// <c>Unauthenticated</c>.
    /// </summary>
    public static RpcException CredentialEnded() =>
        Of(StatusCode.Unavailable, "the credential of this stream has ended; log in again");

    public static RpcException ReadTooSlow() => Of(StatusCode.Unavailable, "the keys changed too much during the read");

    /// <summary>
    /// etcd 3.6 changed the code of this error. A client tries another member only if it gets the code of its own
    /// version.
    /// </summary>
    public static RpcException IsLearner(Version reported) =>
        Of(
            reported >= new Version(3, 6) ? StatusCode.FailedPrecondition : StatusCode.Unavailable,
            "rpc not supported for learner"
        );

    public static RpcException NotLeader() => Precondition("not leader");

    public static RpcException BadTransferee() => Precondition("bad leader transferee");

    public static RpcException MemberNotFound() => Of(StatusCode.NotFound, "member not found");

    public static RpcException LeaseTtlTooLarge() => Of(StatusCode.OutOfRange, "too large lease TTL");

    public static RpcException Stopped() => Of(StatusCode.Unavailable, "server stopped");

    public static RpcException AuthNotEnabled() => Precondition("authentication is not enabled");

    public static RpcException InvalidAuthManagement() => Invalid("invalid auth management");

    /// <summary>
    /// The error for a refused login. If the password was a JWT, the message says which check it has failed.
    /// </summary>
    public static RpcException WrongPassword(Problem refusal) =>
        Invalid(
            refusal.IsTokenInvalid ? $"{LoginFailed}. {refusal.Detail}" : $"{LoginFailed}, invalid user ID or password"
        );

    /// <summary>True for an error of <see cref="WrongPassword"/>.</summary>
    public static bool IsWrongPassword(global::Grpc.Core.Status status) =>
        status.Detail.Contains(LoginFailed, StringComparison.Ordinal);

    public static RpcException Precondition(string message) => Of(StatusCode.FailedPrecondition, message);

    public static RpcException Invalid(string message) => Of(StatusCode.InvalidArgument, message);

    /// <summary>An error with the gRPC code Unknown, which etcd returns for locks and elections.</summary>
    public static RpcException Unknown(string message) => new(new Grpc.Core.Status(StatusCode.Unknown, message));

    /// <summary>The error for a caller without permission for a key.</summary>
    public static RpcException Of(AccessDeniedException denied) =>
        Of(denied.IsAuthenticated ? Authorizer.Refuse(isAuthenticated: true) : Authorizer.LoginEnded());

    public static RpcException DeadlineExceeded() =>
        new(new Grpc.Core.Status(StatusCode.DeadlineExceeded, "context deadline exceeded"));

    /// <summary>The error for an exception with which a handler refuses a call; null for any other exception.</summary>
    public static RpcException? OfExpected(Exception exception) =>
        exception switch
        {
            RpcException error => error,
            AccessDeniedException denied => Of(denied),
            Kv.RevisionCompactedException => Compacted(),
            _ => null,
        };

    /// <summary>Converts an error from the services into etcd's error.</summary>
    public static RpcException Of(Problem problem)
    {
        ProblemType type = problem.Type;
        if (type == ProblemType.Overloaded || type == ProblemType.RateLimited)
        {
            return TooManyRequests(problem);
        }

        if (type == ProblemType.PrefixQuotaReached)
        {
            // etcd's clients do not retry ResourceExhausted. Avoid etcd's message "database space exceeded", which
            // would mean that the whole cluster is full.
            return new(Of(StatusCode.ResourceExhausted, problem.Detail).Status, new Metadata { Pushback(problem) });
        }

        return type switch
        {
            _ when type == ProblemType.Timeout || type == ProblemType.NotProposed || type == ProblemType.NoLeader => Of(
                StatusCode.Unavailable,
                "request timed out"
            ),
            _ when type == ProblemType.LeaseLimit => Of(StatusCode.ResourceExhausted, problem.Detail),
            _ when type == ProblemType.QuotaReached || type == ProblemType.DiskFull => Of(
                StatusCode.ResourceExhausted,
                "mvcc: database space exceeded"
            ),
            _ when type == ProblemType.Compacted => Compacted(),
            _ when type == ProblemType.FutureRevision => Of(
                StatusCode.OutOfRange,
                "mvcc: required revision is a future revision"
            ),
            _ when type == ProblemType.ValueTooLarge => Invalid("request is too large"),
            _ when type == ProblemType.InvalidKey || type == ProblemType.RangeTooLarge => Invalid(problem.Detail),
            _ when type == ProblemType.KeyNotFound => KeyNotFound(),
            _ when type == ProblemType.LeaseNotFound => Of(StatusCode.NotFound, "requested lease not found"),
            _ when type == ProblemType.LeaseExists => Precondition("lease already exists"),
            _ when type == ProblemType.UserNotFound => Precondition("user name not found"),
            _ when type == ProblemType.MemberNotFound => MemberNotFound(),
            _ when type == ProblemType.NotFound => Of(StatusCode.Unimplemented, "unknown method"),
            _ when type == ProblemType.MethodNotAllowed => Of(StatusCode.Unimplemented, problem.Detail),
            _ when type == ProblemType.HostNotAllowed => Of(StatusCode.PermissionDenied, problem.Detail),
            _ when type == ProblemType.Unauthenticated && problem.IsTokenInvalid => new(
                Of(StatusCode.Unauthenticated, "invalid auth token").Status,
                new Metadata { ReasonOf(problem) }
            ),
            _ when type == ProblemType.Unauthenticated => Invalid("user name is empty"),
            _ when type == ProblemType.AuthConflict => InvalidAuthManagement(),
            _ when type == ProblemType.Forbidden => Of(StatusCode.PermissionDenied, "permission denied"),
            _ when type == ProblemType.Diverged => Of(StatusCode.DataLoss, "corrupt cluster"),
            _ when type.Status == (int)HttpStatusCode.ServiceUnavailable => Of(StatusCode.Unavailable, problem.Detail),
            _ when type.Status == (int)HttpStatusCode.InternalServerError => Of(StatusCode.Internal, problem.Detail),
            _ => Precondition(problem.Detail),
        };
    }

    /// <summary>The JSON gateway has no such path. Over gRPC, an unknown method is <c>Unimplemented</c>.</summary>
    public static RpcException UnknownPath() => new(new Grpc.Core.Status(StatusCode.NotFound, "Not Found"));

    /// <summary>Throws etcd's error for a problem, if there is one.</summary>
    public static void ThrowIfAny(Problem? problem)
    {
        if (problem is not null)
        {
            throw Of(problem);
        }
    }

    /// <summary>The reason as a trailer, whose value must be printable ASCII.</summary>
    private static Metadata.Entry ReasonOf(Problem problem) =>
        new(ReasonKey, string.Concat(problem.Detail.Select(letter => letter is >= ' ' and <= '~' ? letter : '?')));

    private static Metadata.Entry Pushback(Problem problem) =>
        new(PushbackKey, (problem.RetryAfterSeconds * 1000).ToString(CultureInfo.InvariantCulture));

    private static RpcException Of(StatusCode code, string message) =>
        new(new Grpc.Core.Status(code, "etcdserver: " + message));
}
