using Microsoft.AspNetCore.Routing;
using RaftStore.Server.Api.Etcd;
using RaftStore.Server.Middleware;
using RaftStore.Services.Auth;

namespace RaftStore.Server.Tests.Support;

/// <summary>The endpoints of a running server that share a path.</summary>
/// <param name="Etcd">The method of etcd's API that they serve, through gRPC or JSON; otherwise null.</param>
internal sealed record MappedRoute(string Path, string[] Methods, EndpointPolicy Policy, EtcdMethod? Etcd)
{
    public RequiredPermission Permission => Policy.Permission!.Value;

    /// <summary>All routes of a server. The endpoints of a path must agree on the permission and the node state.</summary>
    public static MappedRoute[] Of(TestServer server) =>
    [
        .. server.Service<EndpointDataSource>().Endpoints.Cast<RouteEndpoint>()
            .GroupBy(endpoint => endpoint.RoutePattern.RawText!, (path, endpoints) => Of(path, [.. endpoints])),
    ];

    private static MappedRoute Of(string path, RouteEndpoint[] endpoints) => new(
        path,
        [.. endpoints.SelectMany(endpoint => endpoint.Metadata.GetRequiredMetadata<IHttpMethodMetadata>().HttpMethods)],
        endpoints.Select(endpoint => endpoint.Metadata.GetRequiredMetadata<EndpointPolicy>()).DistinctBy(one => (one.Permission, one.NodeState)).Single(),
        endpoints[0].Metadata.GetMetadata<EtcdMethod>());
}
