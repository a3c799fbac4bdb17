using System.Collections.Frozen;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Cluster.Overload;
using RaftStore.Server.Middleware;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// Takes a gRPC call past routing and the middleware of the HTTP API, straight to its <see cref="RequestScope"/> and
/// its handler (ADR 58).
/// </summary>
internal sealed class GrpcMiddleware
{
    private readonly RequestDelegate _next;
    private readonly RequestDelegate _handler;
    private readonly RequestScope _scope;
    private readonly FrozenDictionary<string, Route> _routes;

    /// <summary>Finds the gRPC methods among the endpoints.</summary>
    public GrpcMiddleware(
        RequestDelegate next,
        RequestScope scope,
        EndpointDataSource endpoints,
        MemoryBudget budget,
        WatchService watches
    )
    {
        _handler = new LongRunningLimitMiddleware(
            context => context.GetEndpoint()!.RequestDelegate!(context),
            budget,
            watches
        ).InvokeAsync;
        _next = next;
        _scope = scope;
        Dictionary<string, Route> routes = [];
        foreach (Endpoint endpoint in endpoints.Endpoints)
        {
            if (
                endpoint.Metadata.GetMetadata<EndpointPolicy>() is { IsGrpc: true } policy
                && endpoint.Metadata.GetMetadata<EtcdMethod>() is { Method.FullName: var path }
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
        return _scope.RunAsync(context, request, _handler);
    }

    private sealed record Route(Endpoint Endpoint, RequestTarget Target, EndpointPolicy Policy);
}
