using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Middleware;

/// <summary>
/// Redirects a request with <c>redirect=true</c> to the leader. All cluster-wide endpoints support redirects, but
/// node-specific endpoints do not.
/// </summary>
internal sealed class LeaderRedirectMiddleware(RequestDelegate next, LocalNode node, CommonHeaders common)
{
    /// <summary>
    /// Redirects the request, or passes it on if this node is the leader or does not know the leader's address.
    /// </summary>
    public Task InvokeAsync(HttpContext context)
    {
        ApiRequest request = ApiRequest.Of(context);
        request.Problem = Parse(request, out bool wantsLeader);
        if (request.Problem is not null)
        {
            return Task.CompletedTask;
        }

        if (!wantsLeader || OtherLeaderAddress() is not { } address)
        {
            return next(context);
        }

        // 307 makes the client repeat the method and the body.
        HttpResponse response = context.Response;
        common.Apply(response);
        response.StatusCode = StatusCodes.Status307TemporaryRedirect;
        response.Headers.Location = address + request.Target.PathAndQuery;
        ReadOnlySpan<byte> outcome = WriteGuardHeaders.IsIdempotent(context.Request)
            ? "{\"outcome\":\"unknown\"}"u8
            : "{\"outcome\":\"not-applied\"}"u8;
        FixedLengthBody.Write(
            response,
            MediaTypes.Json,
            ProblemWriter.IsWrite(context.Request.Method) ? outcome : "{}"u8
        );
        return Task.CompletedTask;
    }

    private static Problem? Parse(ApiRequest request, out bool wantsLeader)
    {
        wantsLeader = Parameters.Redirect.IsSet(request.Target);
        if (!Parameters.Redirect.TryFind(request.Target, out QueryReader given))
        {
            return null;
        }

        if (request.Policy.Kind is null or RequestKind.ClusterStatus)
        {
            return Parameter.Unknown(given.Name);
        }

        return wantsLeader && Parameters.IsStale(request.Target)
            ? Parameter.Invalid("'redirect' contradicts consistency=stale, which reads from the node that was asked.")
            : Parameters.Redirect.Check(request.Target, given, isRepeated: false);
    }

    private string? OtherLeaderAddress()
    {
        NodeId leader = node.Status.Leader;
        return
            !leader.IsNone && leader != node.Id && node.Members?.Find(leader)?.ClientAddress is { Length: > 0 } address
            ? address
            : null;
    }
}
