using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Server.Checks;
using RaftStore.Server.Connections;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// Performs the same checks as etcd's gRPC interceptors, for learners and for clients that require a leader. The
/// interceptor also ends open streams at shutdown, and when their credential ends. An open stream extends its login.
/// </summary>
internal sealed class EtcdInterceptor(
    LocalNode node,
    Authenticator authenticator,
    Authorizer permissions,
    ServerSettings settings
)
{
    /// <summary>
    /// Clients set this metadata key to <c>true</c> so that their calls fail while there is no leader.
    /// </summary>
    private const string LeaderHeader = "hasleader";

    private const string GatewayLeaderHeader = "Grpc-Metadata-" + LeaderHeader;

    /// <summary>A stream ends after this many election timeouts without a leader.</summary>
    private const int MaxTimeouts = 3;

    /// <summary>
    /// Tells the connection that a gRPC call was admitted, which lifts its limit on stream resets. A call that anybody
    /// may make does not count.
    /// </summary>
    public static void NoteGrpcCall(HttpContext context, ApiRequest request)
    {
        if (request.Permission != RequiredPermission.None)
        {
            context.Features.Get<Http2FrameRateLimiter>()?.NoteGrpcCall();
        }
    }

    /// <summary>
    /// Checks a call when it begins. As in etcd, a learner serves only status calls and serializable reads. Read
    /// replicas, and learners that will be promoted automatically, are exempt from the restrictions on learners.
    /// </summary>
    public void Check(HttpContext context, ApiRequest request, object message)
    {
        // The caller may have lost its permission while the message was arriving.
        EtcdErrors.ThrowIfAny(request.Recheck());
        if (
            message is not (EmptyRequest or RangeRequest { Serializable: true })
            && node.Members is { } members
            && members.IsLearner(node.Id)
            && members.Find(node.Id) is { AutoPromote: false, IsReadReplica: false }
        )
        {
            throw EtcdErrors.IsLearner(settings.EtcdVersion);
        }

        CheckLeader(context);
    }

    /// <summary>Runs a stream. A gRPC stream whose client has left may end without an exception.</summary>
    /// <param name="call">The call.</param>
    /// <param name="handler">Serves the stream until the call is cancelled.</param>
    public async Task RunStreamAsync(HttpContext context, EtcdCall call, Func<EtcdCall, Task> handler)
    {
        CheckLeader(context);

        // A stream that ends by itself gets the same time to finish as a unary call. etcd's clients do not resume a
        // RangeStream.
        CancellationToken stopping = ApiRequest.Of(context).Policy.IsLongRunning
            ? node.Stopping
            : CancellationToken.None;
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(call.Cancelled, stopping);
        Task responding = handler(call with { Cancelled = end.Token });
        Task leaderLostOrCancelled = WaitForEndAsync(WantsLeader(context), end.Token);
        Caller caller = call.Service.Caller;

        if (
            caller.Login != UInt128.Zero
            && RequestAuthenticator.CredentialsOf(context, ApiRequest.Of(context)) is { } token
        )
        {
            authenticator.KeepExtendingLogin(token, end.Token);
        }

        // An anonymous caller has no credential that could be revoked.
        Task revoked = caller.IsAuthenticated
            ? permissions.WhenDeniedAsync(caller, static granted => granted.IsAuthenticated, end.Token)
            : leaderLostOrCancelled;

        // Whatever ends the stream first, stop the other tasks. Then report the cause, in this order: a lost
        // credential, the shutdown, the handler's own result, a cancelled call, and otherwise the lost leader.
        Task first = await Task.WhenAny(responding, leaderLostOrCancelled, revoked);
        bool hasLostCredential =
            caller.IsAuthenticated
            && !end.IsCancellationRequested
            && (first == revoked || IsUnauthenticated(responding));
        await end.CancelOnContextAsync();
        if (hasLostCredential)
        {
            await responding.SuppressThrowing();
            throw EtcdErrors.CredentialEnded();
        }

        if (first == responding && !stopping.IsCancellationRequested)
        {
            try
            {
                await responding;
            }
            catch (AccessDeniedException denied)
            {
                throw EtcdErrors.Of(denied);
            }
            catch (RevisionCompactedException)
            {
                throw EtcdErrors.Compacted();
            }

            return;
        }

        await responding.SuppressThrowing();
        if (stopping.IsCancellationRequested)
        {
            throw EtcdErrors.Stopped();
        }

        if (ApiRequest.Of(context).Policy.IsGrpc && context.RequestAborted.IsCancellationRequested)
        {
            return;
        }

        call.Cancelled.ThrowIfCancellationRequested();
        throw EtcdErrors.NoLeader();
    }

    private static bool WantsLeader(HttpContext context) =>
        context.Request.Headers[LeaderHeader] == "true" || context.Request.Headers[GatewayLeaderHeader] == "true";

    private static bool IsUnauthenticated(Task responding) =>
        responding.Exception?.InnerException
            is AccessDeniedException { IsAuthenticated: false }
                or RpcException { StatusCode: StatusCode.Unauthenticated };

    /// <summary>
    /// Completes when a stream is cancelled, or if it requires a leader and there has been none for too long.
    /// </summary>
    private async Task WaitForEndAsync(bool wantsLeader, CancellationToken cancelled)
    {
        Task leaderLostOrCancelled = wantsLeader
            ? node.WhenLeaderIsLostAsync(MaxTimeouts * settings.MinElectionTimeoutMs).WaitAsync(cancelled)
            : node.DelayAsync(Timeout.Infinite, cancelled);
        await leaderLostOrCancelled.SuppressThrowing();
    }

    private void CheckLeader(HttpContext context)
    {
        if (node.Status.IsLeaderless && WantsLeader(context))
        {
            throw EtcdErrors.NoLeader();
        }
    }
}
