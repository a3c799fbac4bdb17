using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// Maps each method of etcd's API to a gRPC endpoint and to JSON gateway endpoints. All endpoints of one method share a
/// handler and a policy.
/// </summary>
/// <remarks>
/// Unary gRPC calls bypass the gRPC library, and go to <see cref="UnaryGrpcHandler"/> (ADR 58). Only streams use the
/// library. It treats this class as their service, and asks for them in <see cref="OnServiceMethodDiscovery"/>.
/// </remarks>
internal sealed class EtcdMethodMapper(
    EtcdInterceptor interceptor,
    JsonGateway gateway,
    MessageMemoryLimiter memory,
    IErrorFormat errors,
    InternalErrorReporter internalErrors,
    UnaryGrpcHandler unary
) : IServiceMethodProvider<EtcdMethodMapper>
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
                HandleUnary: context => unary.HandleAsync(context, handler)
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
        where TResponse : class =>
        Add(
            permission,
            new EtcdMethod(
                method,
                jsonPaths,
                (context, request) =>
                    gateway.StreamAsync<TRequest, TResponse>(context, request, (call, requests, responses) =>
                        handler(call, requests[0], responses)
                    ),
                (grpc, metadata) =>
                    grpc.AddServerStreamingMethod(
                        memory.LimitDecoding(method),
                        metadata,
                        (_, request, responses, context) =>
                            StreamAsync(context, call => handler(call, request, responses))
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
        where TResponse : class =>
        Add(
            permission,
            new EtcdMethod(
                method,
                jsonPaths,
                (context, request) =>
                    gateway.StreamAsync<TRequest, TResponse>(context, request, (call, requests, responses) =>
                        handler(call, new ListStreamReader<TRequest>(requests), responses)
                    ),
                (grpc, metadata) =>
                    grpc.AddDuplexStreamingMethod(
                        memory.LimitDecoding(method),
                        metadata,
                        (_, requests, responses, context) =>
                            StreamAsync(context, call => handler(call, requests, responses))
                    )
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

            if (method.HandleUnary is { } handler)
            {
                routes
                    .MapPost(method.Method.FullName, handler)
                    .WithMetadata(method, GrpcPolicyOf(method))
                    .Add(method.ApplyTo);
            }
        }

        // Map the streams, and wrap the library's handlers, so that their requests count against the memory budget.
        routes
            .MapGrpcService<EtcdMethodMapper>()
            .Add(endpoint =>
            {
                EtcdMethod method = endpoint.Metadata.OfType<EtcdMethod>().Single();
                method.ApplyTo(endpoint);
                RequestDelegate grpc = endpoint.RequestDelegate!;
                endpoint.RequestDelegate = context =>
                {
                    ApiRequest request = ApiRequest.Of(context);
                    EtcdInterceptor.NoteGrpcCall(context, request);
                    memory.LimitRequest(
                        context,
                        request.IsPublic,
                        isDuplex: method.Method.Type == MethodType.DuplexStreaming
                    );
                    return grpc(context);
                };
            });
    }

    /// <inheritdoc/>
    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<EtcdMethodMapper> context)
    {
        foreach (EtcdMethod method in _methods)
        {
            method.AddStream?.Invoke(
                context,
                [method, GrpcPolicyOf(method), new HttpMethodMetadata([HttpMethods.Post])]
            );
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

    private async Task StreamAsync(ServerCallContext context, Func<EtcdCall, Task> handler)
    {
        try
        {
            HttpContext http = context.GetHttpContext();
            await interceptor.RunStreamAsync(
                http,
                EtcdCall.OfGrpc(http, ApiRequest.Of(http), context.CancellationToken),
                handler
            );
            if (http.RequestAborted.IsCancellationRequested)
            {
                context.Status = Status.DefaultCancelled;
            }
        }
        catch (Exception exception) when (Translate(context, exception) is { } translated)
        {
            throw translated;
        }
    }

    /// <summary>
    /// Converts a handler's exception for the gRPC library, and logs it if it is unexpected. The library catches all
    /// exceptions, so the middleware never sees them.
    /// </summary>
    /// <returns>Null if the exception needs no conversion.</returns>
    private Exception? Translate(ServerCallContext context, Exception exception) =>
        exception switch
        {
            RpcException or OperationCanceledException or IOException => null,

            // The library throws this when a handler responds to a call that the client has cancelled.
            InvalidOperationException when context.CancellationToken.IsCancellationRequested =>
                new OperationCanceledException(),
            _ => EtcdErrors.OfExpected(exception) ?? EtcdErrors.Of(internalErrors.Report(exception)),
        };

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
/// <param name="AddStream">Adds a streaming method to the gRPC library; null for a unary one.</param>
/// <param name="HandleUnary">Serves a unary method over gRPC; null for a streaming one.</param>
internal sealed record EtcdMethod(
    IMethod Method,
    string[] JsonPaths,
    ApiHandler HandleJson,
    Action<ServiceMethodProviderContext<EtcdMethodMapper>, IList<object>>? AddStream = null,
    RequestDelegate? HandleUnary = null
) : IEndpointConventionBuilder
{
    private readonly List<Action<EndpointBuilder>> _conventions = [];

    /// <inheritdoc/>
    public void Add(Action<EndpointBuilder> convention) => _conventions.Add(convention);

    /// <summary>Applies the conventions to one endpoint.</summary>
    public void ApplyTo(EndpointBuilder endpoint) => _conventions.ForEach(convention => convention(endpoint));
}
