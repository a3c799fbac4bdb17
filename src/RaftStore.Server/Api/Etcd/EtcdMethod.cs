using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using RaftStore.Kv;
using RaftStore.Kv.Auth;
using RaftStore.Server.Api.Http;
using RaftStore.Server.Middleware;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Etcd;

/// <summary>A method of etcd's API: a row of the table in <see cref="EtcdApi"/>.</summary>
/// <param name="method">The gRPC method.</param>
/// <param name="right">The right that a caller must have.</param>
/// <param name="json">Its paths in the JSON API, after the version.</param>
internal abstract class EtcdMethod(IMethod method, RequiredPermission right, string[] json)
{
    private static readonly string[] Versions = ["/v3", "/v3beta"];

    /// <summary>What the node must be able to do.</summary>
    public Needs Needs { get; init; } = Needs.State;

    /// <summary>True if a call may wait for other calls.</summary>
    public bool IsLongRunning { get; init; } = method.Type != MethodType.Unary;

    /// <inheritdoc cref="ApiRoute.AdmitsStrangers"/>
    public bool AdmitsStrangers { get; init; }

    /// <summary>Makes its routes. gRPC itself answers what arrives on the first.</summary>
    public IEnumerable<ApiRoute> ToRoutes(JsonGateway gateway)
    {
        ApiRoute grpc = new("grpc", method.FullName, "POST", Needs, right, Handle: null)
        {
            IsShort = true,
            IsEtcd = true,
            IsLongRunning = IsLongRunning,
            AdmitsStrangers = AdmitsStrangers,
        };
        return
        [
            grpc,
            .. from version in Versions
               from path in json
               select new ApiRoute("etcd", version + path, "POST", Needs, right, (context, request) => HandleAsync(gateway, context, request))
               {
                   BodyLimit = right == RequiredPermission.None ? CallMemory.CheckPublicAsync : gateway.BodyLimit,
                   IsEtcd = true,
                   IsLongRunning = IsLongRunning,
                   AdmitsStrangers = AdmitsStrangers,
               },
        ];
    }

    /// <summary>Registers its handler with gRPC.</summary>
    public abstract void AddTo(ServiceMethodProviderContext<EtcdApi> grpc, CallGuard guard);

    /// <summary>Answers a JSON request.</summary>
    protected abstract ValueTask<Problem?> HandleAsync(JsonGateway gateway, HttpContext context, ApiRequest request);

    /// <summary>Describes the caller to the service.</summary>
    protected EtcdCall CallFrom(HttpContext context, CancellationToken cancelled) =>
        new(CallerFeature.CallOf(context, right), cancelled) { Http = context };
}

/// <summary>A method with one request and one answer.</summary>
internal sealed class UnaryMethod<TRequest, TResponse>(
    Method<TRequest, TResponse> method, RequiredPermission right, Func<EtcdCall, TRequest, Task<TResponse>> answer, params string[] json)
    : EtcdMethod(method, right, json)
    where TRequest : class, new()
    where TResponse : class, new()
{
    /// <summary>A short response goes out together with the end of its call.</summary>
    private static readonly WriteOptions WithoutFlush = new(WriteFlags.BufferHint);

    /// <inheritdoc/>
    /// <remarks>On the wire, a stream of one message is the same as a unary response. But it lets the handler wait until the client has read it.</remarks>
    public override void AddTo(ServiceMethodProviderContext<EtcdApi> grpc, CallGuard guard) => grpc.AddServerStreamingMethod(
        method, [], (_, request, responses, context) => RespondAsync(guard, request, responses, context));

    /// <inheritdoc/>
    protected override ValueTask<Problem?> HandleAsync(JsonGateway gateway, HttpContext context, ApiRequest request) =>
        gateway.AnswerAsync(context, request, answer);

    private async Task RespondAsync(CallGuard guard, TRequest request, IServerStreamWriter<TResponse> responses, ServerCallContext context)
    {
        HttpContext http = context.GetHttpContext();
        guard.Check(http, request);
        try
        {
            TResponse response = await answer(CallFrom(http, context.CancellationToken), request);
            responses.WriteOptions = WithoutFlush;
            await (await guard.Memory.HoldAsync(http, response, isJson: false) ? LongResponse.SendAsync(http, response) : responses.WriteAsync(response));
        }
        catch (AccessDeniedException denied)
        {
            throw EtcdErrors.Of(denied);
        }
        catch (RevisionCompactedException lost)
        {
            throw EtcdErrors.Of(Outcomes.Of(lost));
        }
    }
}

/// <summary>A method with many answers, and one or many requests.</summary>
internal sealed class StreamMethod<TRequest, TResponse>(
    Method<TRequest, TResponse> method, RequiredPermission right, Func<EtcdCall, IAsyncStreamReader<TRequest>, IServerStreamWriter<TResponse>, Task> answer,
    params string[] json)
    : EtcdMethod(method, right, json)
    where TRequest : class, new()
    where TResponse : class
{
    /// <summary>Makes a method with one request.</summary>
    public StreamMethod(
        Method<TRequest, TResponse> method, RequiredPermission right, Func<EtcdCall, TRequest, IServerStreamWriter<TResponse>, Task> answer, params string[] json)
        : this(method, right, (call, requests, answers) => AnswerOneAsync(call, requests, answers, answer), json)
    {
    }

    /// <inheritdoc/>
    public override void AddTo(ServiceMethodProviderContext<EtcdApi> grpc, CallGuard guard)
    {
        if (method.Type == MethodType.ServerStreaming)
        {
            grpc.AddServerStreamingMethod(method, [], (_, request, answers, context) => RunAsync(guard, context, new ListReader<TRequest>([request]), answers));
        }
        else
        {
            grpc.AddDuplexStreamingMethod(method, [], (_, requests, answers, context) => RunAsync(guard, context, requests, answers));
        }
    }

    /// <inheritdoc/>
    protected override ValueTask<Problem?> HandleAsync(JsonGateway gateway, HttpContext context, ApiRequest request) =>
        gateway.StreamAsync(context, request, answer);

    private static async Task AnswerOneAsync(EtcdCall call, IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> answers,
        Func<EtcdCall, TRequest, IServerStreamWriter<TResponse>, Task> answer)
    {
        if (await requests.MoveNext(call.Cancelled))
        {
            await answer(call, requests.Current, answers);
        }
    }

    private Task RunAsync(CallGuard guard, ServerCallContext context, IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> answers) =>
        guard.RunAsync(context.GetHttpContext(), CallFrom(context.GetHttpContext(), context.CancellationToken), call => answer(call, requests, answers));
}

/// <summary>Reads requests that are all there.</summary>
internal sealed class ListReader<T>(IReadOnlyList<T> messages) : IAsyncStreamReader<T>
{
    private int _place = -1;

    /// <inheritdoc/>
    public T Current => messages[_place];

    /// <inheritdoc/>
    public Task<bool> MoveNext(CancellationToken cancellationToken) => Task.FromResult(++_place < messages.Count);
}
