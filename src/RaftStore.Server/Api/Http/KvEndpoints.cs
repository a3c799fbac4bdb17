using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.ObjectPool;
using RaftStore.Contracts;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/v1/kv</c>: parses a request and passes it on as a read, list or write.</summary>
internal sealed class KvEndpoints
{
    /// <summary>How many request objects the pool keeps. The pool's size is roughly the expected number of concurrent requests.</summary>
    private const int MaxPooledRequests = 1024;

    private readonly KvService _store;
    private readonly KvReadHandler _reads;
    private readonly KvListHandler _lists;
    private readonly KvWriteHandler _writes;
    private readonly DefaultObjectPool<KvRequest> _pool;

    /// <summary>Creates the handlers for the keys in <paramref name="store"/>.</summary>
    public KvEndpoints(KvService store, BodyReader bodies, CommonHeaders common)
    {
        _store = store;
        _reads = new KvReadHandler(store, common);
        _lists = new KvListHandler(store, common);
        _writes = new KvWriteHandler(store, bodies, common);
        _pool = new DefaultObjectPool<KvRequest>(new KvRequestPoolPolicy(request => _pool!.Return(request)), MaxPooledRequests);
    }

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Keys", "range", RequiredPermission.Keys).WithOwnQueryCheck();
        RouteGroupBuilder key = routes.MapGroup("").WithMetricName("key").WithPolicy(policy => policy with { RunsInline = true });
        key.MapGetAndHead("/v1/kv/{**key}", HandleAsync)
            .Describe<Contracts.KvItem>("Read a key: its raw value, or the item with Accept: application/json", InPath(KeyQuery.Get), isRawByDefault: true);
        key.MapPut("/v1/kv/{**key}", HandleAsync).WithBodyLimit(_store.CheckValueAsync)
            .Describe<Stream, PutKeyResponse>("Write a key", InPath(KeyQuery.Put));
        key.MapDelete("/v1/kv/{**key}", HandleAsync)
            .Describe<DeleteResponse>("Delete a key", InPath(KeyQuery.Delete));

        routes.MapGetAndHead("/v1/kv", HandleAsync)
            .Describe<ListResponse>("List a range, or read the key in the query", [.. KeyQuery.List.Rows.Union(KeyQuery.Get.Rows)]);
        routes.MapPut("/v1/kv", HandleAsync).WithBodyLimit(_store.CheckValueAsync)
            .Describe<Stream, PutKeyResponse>("Write the key in the query", KeyQuery.Put.Rows);
        routes.MapDelete("/v1/kv", HandleAsync)
            .Describe<DeleteResponse>("Delete a range, or the key in the query", [.. KeyQuery.DeleteRange.Rows, .. KeyQuery.Delete.Rows]);

        static Parameter[] InPath(KeyQuery query) => [.. query.Rows.Where(row => row != Parameters.Key)];
    }

    /// <summary>Returns the error to respond with, or null if the response has been written.</summary>
    private ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest received)
    {
        string method = context.Request.Method;
        bool isRead = HttpMethods.IsGet(method) || HttpMethods.IsHead(method);
        bool isPut = HttpMethods.IsPut(method);
        KvRequest request = _pool.Get();
        request.Received = received;
        Problem? malformed = request.Parse(received.Target) ?? CheckForm(request, isRead, isPut);
        if (malformed is null && !isPut && context.Features.Get<IHttpRequestBodyDetectionFeature>() is { CanHaveBody: true })
        {
            malformed = new Problem(ProblemType.InvalidRequest, $"A {method} here must not have a body.");
        }

        if (malformed is not null)
        {
            request.Dispose();
            return ValueTask.FromResult<Problem?>(malformed);
        }

        // Each of the handlers below disposes of the request after responding.
        if (isPut)
        {
            return _writes.PutAsync(context, request);
        }

        if (request.HasKey)
        {
            return isRead ? _reads.GetAsync(context, request) : _writes.DeleteAsync(context, request);
        }

        return isRead ? _lists.ListAsync(context, request) : _writes.DeleteRangeAsync(context, request);
    }

    private static Problem? CheckForm(KvRequest request, bool isRead, bool isPut)
    {
        RequestTarget target = request.Target;
        if (request.HasKey)
        {
            return (isRead ? KeyQuery.Get : isPut ? KeyQuery.Put : KeyQuery.Delete).CheckApplies(target);
        }

        if (isPut)
        {
            return new Problem(ProblemType.InvalidKey, "A PUT needs a key: /v1/kv/KEY, or /v1/kv?key64=BASE64URL.");
        }

        if (isRead)
        {
            return KeyQuery.List.CheckApplies(target);
        }

        bool isBounded = Parameters.Prefix.Of(target) is { Length: > 0 } || Parameters.Start.Of(target) is { Length: > 0 } || Parameters.End.IsIn(target);
        return isBounded
            ? KeyQuery.DeleteRange.CheckApplies(target)
            : new Problem(ProblemType.InvalidParameter,
                "A DELETE of a range needs a 'prefix', 'start' or 'end' that is not empty. To delete every key, use start=%00.");
    }

    private sealed class KvRequestPoolPolicy(Action<KvRequest> returnToPool) : PooledObjectPolicy<KvRequest>
    {
        public override KvRequest Create() => new(new BodyBuffer(), returnToPool);

        public override bool Return(KvRequest obj) => true;
    }
}
