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
        _pool = new DefaultObjectPool<KvRequest>(new KvRequestPoolPolicy(bodies, request => _pool!.Return(request)), MaxPooledRequests);
    }

    public void Map(IEndpointRouteBuilder app)
    {
        const string Key = "key key64";
        const string Bounds = "prefix prefix64 start start64 end end64";
        const string Read = "encoding revision consistency min_revision max_staleness If-None-Match";
        const string Write = "encoding prev If-Match If-None-Match";
        RouteGroupBuilder routes = app.MapApiGroup("Keys", "range", RequiredPermission.Keys);
        RouteGroupBuilder key = routes.MapGroup("").WithMetricName("key").WithPolicy(policy => policy with { RunsInline = true });
        key.MapGetAndHead("/v1/kv/{**key}", HandleAsync)
            .Describe<Contracts.KvItem>("Read a key: its raw value, or the item with Accept: application/json", Read, isRawByDefault: true);
        key.MapPut("/v1/kv/{**key}", HandleAsync).WithBodyLimit(_store.CheckValueAsync)
            .Describe<Stream, PutKeyResponse>("Write a key", $"{Write} ttl lease");
        key.MapDelete("/v1/kv/{**key}", HandleAsync)
            .Describe<DeleteResponse>("Delete a key", Write);

        routes.MapGetAndHead("/v1/kv", HandleAsync)
            .Describe<ListResponse>("List a range, or read the key in the query", $"{Bounds} limit cursor reverse keys_only count_only {Key} {Read}");
        routes.MapPut("/v1/kv", HandleAsync).WithBodyLimit(_store.CheckValueAsync)
            .Describe<Stream, PutKeyResponse>("Write the key in the query", $"{Key} {Write} ttl lease");
        routes.MapDelete("/v1/kv", HandleAsync)
            .Describe<DeleteResponse>("Delete a range, or the key in the query", $"{Bounds} {Key} {Write}");
    }

    /// <summary>Returns the error to respond with, or null if the response has been written.</summary>
    private ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest received)
    {
        string method = context.Request.Method;
        bool isRead = HttpMethods.IsGet(method) || HttpMethods.IsHead(method);
        bool isPut = HttpMethods.IsPut(method);
        KvRequest request = _pool.Get();
        request.Received = received;
        Problem? malformed = KvRequestParser.Parse(received.Target, request) ?? CheckForm(request, isRead, isPut);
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
        if (request.HasKey)
        {
            return isRead ? KvRequestParser.CheckAllowed(request, KvParameterNames.ForGet, "a read of one key")
                : isPut ? KvRequestParser.CheckAllowed(request, KvParameterNames.ForPut, "a write of one key")
                : KvRequestParser.CheckAllowed(request, KvParameterNames.ForDelete, "the deletion of one key");
        }

        if (isPut)
        {
            return new Problem(ProblemType.InvalidKey, "A PUT needs a key: /v1/kv/KEY, or /v1/kv?key64=BASE64URL.");
        }

        if (isRead)
        {
            return KvRequestParser.CheckAllowed(request, KvParameterNames.ForList, "a list");
        }

        bool isBounded = request.Prefix is { Length: > 0 } || request.Start is { Length: > 0 } || request.End is not null;
        return isBounded
            ? KvRequestParser.CheckAllowed(request, KvParameterNames.ForDeleteRange, "the deletion of a range")
            : new Problem(ProblemType.InvalidParameter,
                "A DELETE of a range needs a 'prefix', 'start' or 'end' that is not empty. To delete every key, use start=%00.");
    }

    private sealed class KvRequestPoolPolicy(BodyReader bodies, Action<KvRequest> returnToPool) : PooledObjectPolicy<KvRequest>
    {
        public override KvRequest Create() => new(bodies.NewBuffer(), returnToPool);

        public override bool Return(KvRequest obj) => true;
    }
}
