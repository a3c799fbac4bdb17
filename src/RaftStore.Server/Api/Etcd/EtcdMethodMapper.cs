using Grpc.Core;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// Maps each method of etcd's API to a gRPC endpoint and to JSON gateway endpoints. All endpoints of one method share a
/// handler and a policy.
/// </summary>
internal sealed class EtcdMethodMapper(JsonGateway gateway, IErrorFormat errors, GrpcHandler grpc)
{
    private static readonly string[] GatewayPrefixes = ["/v3", "/v3beta"];

    private readonly List<EtcdMethod> _methods = [];

    /// <summary>The methods that have been added.</summary>
    public IEnumerable<IMethod> Methods => _methods.Select(method => method.Method);

    /// <summary>Adds a method with one request and one response.</summary>
    /// <param name="jsonPaths">The method's paths in the JSON gateway, without the version prefix.</param>
    public EtcdMethod Unary<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        RequiredPermission permission,
        Func<EtcdCall, TRequest, Task<TResponse>> handler,
        params string[] jsonPaths
    )
        where TRequest : class, new()
        where TResponse : class, new() =>
        Add(
            permission,
            new EtcdMethod(
                method,
                jsonPaths,
                (context, request) => gateway.CallAsync(context, request, handler),
                context => grpc.HandleAsync(context, handler)
            )
        );

    /// <summary>Adds a method with one request and many responses.</summary>
    public EtcdMethod ServerStream<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        RequiredPermission permission,
        Func<EtcdCall, TRequest, IServerStreamWriter<TResponse>, Task> handler,
        params string[] jsonPaths
    )
        where TRequest : class, new()
        where TResponse : class, new() =>
        Add(
            permission,
            new EtcdMethod(
                method,
                jsonPaths,
                (context, request) =>
                    gateway.StreamAsync<TRequest, TResponse>(context, request, (call, requests, responses) =>
                        handler(call, requests[0], responses)
                    ),
                context =>
                    grpc.HandleStreamAsync<TRequest, TResponse>(
                        context,
                        isDuplex: false,
                        async (call, requests, responses) =>
                        {
                            await requests.MoveNext(call.Cancelled);
                            await handler(call, requests.Current, responses);
                        }
                    )
            )
        );

    /// <summary>Adds a method with many requests and many responses.</summary>
    public EtcdMethod DuplexStream<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        RequiredPermission permission,
        Func<EtcdCall, IAsyncStreamReader<TRequest>, IServerStreamWriter<TResponse>, Task> handler,
        params string[] jsonPaths
    )
        where TRequest : class, new()
        where TResponse : class, new() =>
        Add(
            permission,
            new EtcdMethod(
                method,
                jsonPaths,
                (context, request) =>
                    gateway.StreamAsync<TRequest, TResponse>(context, request, (call, requests, responses) =>
                        handler(call, new ListStreamReader<TRequest>(requests), responses)
                    ),
                context => grpc.HandleStreamAsync(context, isDuplex: true, handler)
            )
        );

    /// <summary>Maps the methods that have been added.</summary>
    public void MapAll(IEndpointRouteBuilder routes)
    {
        foreach (EtcdMethod method in _methods)
        {
            foreach (
                string path in GatewayPrefixes.SelectMany(prefix => method.JsonPaths.Select(path => prefix + path))
            )
            {
                routes
                    .MapPost(path, method.HandleJson)
                    .WithMetricName("etcd")
                    .WithBodyLimit(gateway.BodyLimit)
                    .WithMetadata(method)
                    .Add(method.ApplyTo);
            }

            routes
                .MapPost(method.Method.FullName, method.HandleGrpc)
                .WithMetadata(method, GrpcPolicyOf(method))
                .Add(method.ApplyTo);
        }
    }

    private static EndpointPolicy GrpcPolicyOf(EtcdMethod method) =>
        new()
        {
            MetricName = method.Method.FullName.TrimStart('/'),
            IsGrpc = true,
            RunsInline = true,
        };

    private EtcdMethod Add(RequiredPermission permission, EtcdMethod method)
    {
        _methods.Add(method);
        return method
            .RequirePermission(permission)
            .WithPolicy(policy =>
                policy with
                {
                    IsEtcd = true,
                    ErrorFormat = errors,
                    IsLongRunning = method.Method.Type != MethodType.Unary,
                }
            );
    }

    /// <summary>Presents the messages of a JSON request as a stream.</summary>
    private sealed class ListStreamReader<T>(List<T> messages) : IAsyncStreamReader<T>
    {
        private int _index = -1;

        public T Current => messages[_index];

        public Task<bool> MoveNext(CancellationToken cancellationToken) => Task.FromResult(++_index < messages.Count);
    }
}

/// <summary>
/// A method of etcd's API. Conventions added to the method apply to all its endpoints. Each endpoint has the method as
/// metadata.
/// </summary>
internal sealed record EtcdMethod(IMethod Method, string[] JsonPaths, ApiHandler HandleJson, RequestDelegate HandleGrpc)
    : IEndpointConventionBuilder
{
    private readonly List<Action<EndpointBuilder>> _conventions = [];

    /// <inheritdoc/>
    public void Add(Action<EndpointBuilder> convention) => _conventions.Add(convention);

    /// <summary>Applies the conventions to one endpoint.</summary>
    public void ApplyTo(EndpointBuilder endpoint) => _conventions.ForEach(convention => convention(endpoint));
}
