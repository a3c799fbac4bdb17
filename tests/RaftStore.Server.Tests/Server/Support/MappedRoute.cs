using Microsoft.AspNetCore.Routing;
using RaftStore.Server.Api.Etcd;
using RaftStore.Server.Requests;
using RaftStore.Services.Auth;

namespace RaftStore.Server.Tests.Support;

/// <summary>The endpoints of a running server that share a path, a permission and a node state.</summary>
/// <param name="Etcd">The method of etcd's API that they serve, through gRPC or JSON; otherwise null.</param>
internal sealed record MappedRoute(string Path, string[] Methods, EndpointPolicy Policy, EtcdMethod? Etcd)
{
    public RequiredPermission Permission => Policy.Permission!.Value;

    /// <summary>All routes of a server.</summary>
    public static MappedRoute[] Of(TestServer server) =>
        [
            .. server
                .Service<EndpointDataSource>()
                .Endpoints.Cast<RouteEndpoint>()
                .GroupBy(endpoint =>
                    (Path: endpoint.RoutePattern.RawText!, PolicyOf(endpoint).Permission, PolicyOf(endpoint).Kind)
                )
                .Select(same => Of(same.Key.Path, [.. same])),
        ];

    private static EndpointPolicy PolicyOf(RouteEndpoint endpoint) =>
        endpoint.Metadata.GetRequiredMetadata<EndpointPolicy>();

    private static MappedRoute Of(string path, RouteEndpoint[] endpoints) =>
        new(
            path,
            [
                .. endpoints.SelectMany(endpoint =>
                    endpoint.Metadata.GetRequiredMetadata<IHttpMethodMetadata>().HttpMethods
                ),
            ],
            PolicyOf(endpoints[0]),
            endpoints[0].Metadata.GetMetadata<EtcdMethod>()
        );
}
