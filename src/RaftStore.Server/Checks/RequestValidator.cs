using Microsoft.Extensions.Primitives;
using RaftStore.Server.Connections;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Checks;

/// <summary>
/// Rejects requests that have a wrong host or cluster id, ambiguous framing, dot segments, or an unsupported method.
/// Also rejects requests that are meant for Consul.
/// </summary>
internal sealed class RequestValidator(ServerSettings settings, CommonHeaders common)
{
    private readonly HostFilter _hosts = new(settings);

    /// <returns>Null if the request may proceed; otherwise the error to respond with.</returns>
    public Problem? Check(HttpContext context, ApiRequest request)
    {
        if (HttpProtocol.IsHttp2(context.Request.Protocol))
        {
            context.Features.Get<Http2FrameRateLimiter>()?.NoteRequest();
        }
        else if (settings.Tls?.Authorities is not null && ClientTls.IsDistrusted(context))
        {
            context.Response.Headers.Connection = "close";
        }

        if (!request.Policy.AllowsAnyHost && !_hosts.Allows(context))
        {
            return new Problem(
                ProblemType.HostNotAllowed,
                "This node does not know the name in the Host header. Add it to --allowed-hosts, or use TLS or an IP address."
            );
        }

        if (
            context.Request.Headers.TryGetValue(CommonHeaders.ClusterHeader, out StringValues wanted)
            && common.ClusterText is { } own
            && wanted != own
        )
        {
            return new Problem(
                ProblemType.WrongCluster,
                $"This node belongs to cluster {own}, but the request names another one in {CommonHeaders.ClusterHeader}."
            );
        }

        if (RequestFramingValidator.Check(context) is { } ambiguous)
        {
            return ambiguous;
        }

        if (ConsulRequests.Includes(context.Request, request.Target))
        {
            return ConsulRequests.Refusal;
        }

        return RequestTarget.HasDotSegment(request.Target.Path)
            ? new Problem(
                ProblemType.InvalidKey,
                "The path has a segment '.' or '..', which clients and proxies remove. Send such a key in ?key64=, in base64url."
            )
            : request.WrongMethod;
    }
}
