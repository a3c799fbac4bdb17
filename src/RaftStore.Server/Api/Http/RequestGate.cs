using Microsoft.Extensions.Primitives;
using RaftStore.Cluster.Settings;
using RaftStore.Node;
using RaftStore.Server.Connections;
using RaftStore.Server.Middleware;
using RaftStore.Services.Errors;
using RaftStore.Services.Status;

namespace RaftStore.Server.Api.Http;

/// <summary>Checks every request, of every API, before its handler sees it: right host and cluster, well-formed, and a node that can answer now.</summary>
internal sealed class RequestGate(NodeService host, ServerSettings settings, CommonHeaders common, CancellationToken stopping)
{
    private const int PollIntervalMs = 10;

    private readonly HostFilter _hosts = new(settings);

    /// <summary>True once the process is shutting down.</summary>
    public bool IsStopping => stopping.IsCancellationRequested;

    /// <summary>Checks a request.</summary>
    /// <returns>Null if it may be served, or the error to answer with.</returns>
    public Problem? Check(HttpContext context, RequestTarget target, ApiRoute route)
    {
        if (HttpProtocol.IsHttp2(context.Request.Protocol))
        {
            context.Features.Get<FrameBudget>()?.NoteRequest();
        }
        else if (settings.Tls?.Authorities is not null && ClientTls.IsDistrusted(context))
        {
            context.Response.Headers.Connection = "close";
        }

        return CheckRequest(context, target, route) ?? CheckNode(route) ?? CheckMethod(context.Request.Method, route);
    }

    /// <summary>True if a refused request should wait for <see cref="WaitForStateAsync"/>.</summary>
    public static bool MayWait(ApiRoute route, Problem problem) =>
        route is { IsEtcd: true, Needs: Needs.State } && (problem.Type == ProblemType.Forming || problem.Type == ProblemType.NotCaughtUp);

    /// <summary>Waits until the node has started, or has loaded its snapshot, but not longer than the request timeout.</summary>
    /// <returns>Null if the request may be served now, or the error to answer with.</returns>
    public async ValueTask<Problem?> WaitForStateAsync(HttpContext context, ApiRoute route)
    {
        long endMs = host.Clock.NowMs + settings.RequestTimeoutMs;
        while (CheckNode(route) is { } problem && MayWait(route, problem) && !IsStopping && host.Clock.NowMs < endMs)
        {
            await Task.Delay(PollIntervalMs, context.RequestAborted);
        }

        return CheckNode(route) ?? CheckMethod(context.Request.Method, route);
    }

    private Problem? CheckRequest(HttpContext context, RequestTarget target, ApiRoute route)
    {
        if (!route.IsProbe && !_hosts.Allows(context))
        {
            return new Problem(ProblemType.HostNotAllowed,
                "This node does not know the name in the Host header. Add it to --allowed-hosts, or use TLS or an IP address.");
        }

        if (context.Request.Headers.TryGetValue(CommonHeaders.ClusterHeader, out StringValues meant) && common.ClusterText is { } own && meant != own)
        {
            return new Problem(ProblemType.WrongCluster,
                $"This node belongs to cluster {own}, but the request names another one in {CommonHeaders.ClusterHeader}.");
        }

        if (RequestFraming.Check(context) is { } doubtful)
        {
            return doubtful;
        }

        return RequestTarget.HasDotSegment(target.Path)
            ? new Problem(ProblemType.InvalidKey,
                "The path has a segment '.' or '..', which clients and proxies remove. Send such a key in ?key64=, in base64url.")
            : null;
    }

    private Problem? CheckNode(ApiRoute route)
    {
        if (route.Needs == Needs.Nothing)
        {
            return null;
        }

        if (host.StatusOrNull is not { } status)
        {
            return IsStopping && route.Needs >= Needs.Running ? Outcomes.ShuttingDown() : new Problem(ProblemType.Forming, host.PhaseDetail);
        }

        return route.Needs == Needs.State && status.Divergence is not null ? Outcomes.Diverged()
            : route.Needs == Needs.State && status.Loading is not null ? Outcomes.Loading()
            : route.Needs >= Needs.Running && IsStopping && !route.IsEtcd ? Outcomes.ShuttingDown()
            : null;
    }

    private static Problem? CheckMethod(string method, ApiRoute route)
        => route.Methods.Length == 0 || route.Has(method)
            ? null : new Problem(ProblemType.MethodNotAllowed, $"{route.Example} does not support {method}. Use {route.Methods}.") { Allow = route.Methods };
}
