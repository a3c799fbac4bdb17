using System.Collections.Frozen;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Server.Middleware;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// Takes a unary gRPC call past routing and the other middleware, straight to its <see cref="RequestScope"/> and its
/// handler (ADR 58). A call that may wait for long, such as that for a lock, stays in the pipeline, which limits their
/// number.
/// </summary>
internal sealed class UnaryGrpcMiddleware
{
    private readonly RequestDelegate _next;
    private readonly RequestScope _scope;
    private readonly FrozenDictionary<string, Route> _routes;

    /// <summary>Finds the unary methods among the endpoints.</summary>
    public UnaryGrpcMiddleware(RequestDelegate next, RequestScope scope, EndpointDataSource endpoints)
    {
        _next = next;
        _scope = scope;
        Dictionary<string, Route> routes = [];
        foreach (Endpoint endpoint in endpoints.Endpoints)
        {
            if (
                endpoint.Metadata.GetMetadata<EndpointPolicy>() is { IsGrpc: true, IsLongRunning: false } policy
                && endpoint.Metadata.GetMetadata<EtcdMethod>() is { HandleUnary: not null, Method.FullName: var path }
            )
            {
                routes.Add(path, new Route(endpoint, RequestTarget.Parse(path), policy));
            }
        }

        _routes = routes.ToFrozenDictionary(StringComparer.Ordinal);
    }

    /// <summary>Serves the request, or passes it on.</summary>
    public Task InvokeAsync(HttpContext context)
    {
        // The port of the metrics has no HTTP/2, so its requests never get past this check.
        IHttpRequestFeature head = context.Features.GetRequiredFeature<IHttpRequestFeature>();
        if (
            !HttpProtocol.IsHttp2(head.Protocol)
            || head.Method != HttpMethods.Post
            || !_routes.TryGetValue(head.RawTarget, out Route? route)
        )
        {
            return _next(context);
        }

        ApiRequest request = new(route.Target, route.Policy);
        context.Features.Set(request);
        context.SetEndpoint(route.Endpoint);
        return _scope.RunAsync(context, request, context.GetEndpoint()!.RequestDelegate!);
    }

    private sealed record Route(Endpoint Endpoint, RequestTarget Target, EndpointPolicy Policy);
}
