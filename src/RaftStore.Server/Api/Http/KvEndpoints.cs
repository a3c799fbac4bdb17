using Microsoft.AspNetCore.Http.Features;
using RaftStore.Contracts;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/v1/kv</c>: parses a request and passes it on as a read, list or write.</summary>
internal sealed class KvEndpoints(KvService store, BodyReader bodies, CommonHeaders common)
{
    private static readonly Problem NoKey = new(
        ProblemType.InvalidKey,
        "A PUT needs a key: /v1/kv/KEY, or /v1/kv?key64=BASE64URL."
    );

    private readonly KvReadHandler _reads = new(store, common);
    private readonly KvListHandler _lists = new(store, common);
    private readonly KvWriteHandler _writes = new(store, bodies, common);

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Keys", "range", RequiredPermission.Keys).WithOwnQueryCheck();
        RouteGroupBuilder key = routes
            .MapGroup("")
            .WithMetricName("key")
            .WithPolicy(policy => policy with { RunsInline = true });
        key.MapGetAndHead("/v1/kv/{**key}", HandleAsync)
            .Describe<Contracts.KvItem>(
                "Read a key: its raw value, or the item with Accept: application/json",
                InPath(KeyQuery.Get),
                isRawByDefault: true
            );
        key.MapPut("/v1/kv/{**key}", HandleAsync)
            .WithBodyLimit(store.CheckValueAsync)
            .Describe<Stream, PutKeyResponse>("Write a key", InPath(KeyQuery.Put));
        key.MapDelete("/v1/kv/{**key}", HandleAsync).Describe<DeleteResponse>("Delete a key", InPath(KeyQuery.Delete));

        routes
            .MapGetAndHead("/v1/kv", HandleAsync)
            .Describe<ListResponse>(
                "List a range, or read the key in the query",
                [.. KeyQuery.List.Rows.Union(KeyQuery.Get.Rows)]
            );
        routes
            .MapPut("/v1/kv", HandleAsync)
            .WithBodyLimit(store.CheckValueAsync)
            .Describe<Stream, PutKeyResponse>("Write the key in the query", KeyQuery.Put.Rows);
        routes
            .MapDelete("/v1/kv", HandleAsync)
            .Describe<DeleteResponse>(
                "Delete a range, or the key in the query",
                [.. KeyQuery.DeleteRange.Rows, .. KeyQuery.Delete.Rows]
            );

        static Parameter[] InPath(KeyQuery query) => [.. query.Rows.Where(row => row != Parameters.Key)];
    }

    /// <summary>Returns the error to respond with, or null if the response has been written.</summary>
    private ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest received)
    {
        if (KvRequest.Parse(received.Target, out ReadOnlyMemory<byte> key) is { } malformed)
        {
            return ValueTask.FromResult<Problem?>(malformed);
        }

        KvRequest request = new(received, key);
        string method = context.Request.Method;
        if ((CheckForm(request, method) ?? CheckNoBody(context)) is { } refused)
        {
            return ValueTask.FromResult<Problem?>(refused);
        }

        if (HttpMethods.IsPut(method))
        {
            return _writes.PutAsync(context, request);
        }

        if (HttpMethods.IsDelete(method))
        {
            return key.IsEmpty ? _writes.DeleteRangeAsync(context, request) : _writes.DeleteAsync(context, request);
        }

        return key.IsEmpty ? _lists.ListAsync(context, request) : _reads.GetAsync(context, request);
    }

    private static Problem? CheckNoBody(HttpContext context)
    {
        string method = context.Request.Method;
        if (
            !HttpMethods.IsPut(method)
            && context.Features.Get<IHttpRequestBodyDetectionFeature>() is { CanHaveBody: true }
        )
        {
            return new Problem(ProblemType.InvalidRequest, $"A {method} here must not have a body.");
        }

        return null;
    }

    private static Problem? CheckForm(KvRequest request, string method)
    {
        RequestTarget target = request.Target;
        bool hasKey = !request.Key.IsEmpty;
        if (HttpMethods.IsPut(method))
        {
            return hasKey ? KeyQuery.Put.CheckApplies(target) : NoKey;
        }

        if (!HttpMethods.IsDelete(method))
        {
            return (hasKey ? KeyQuery.Get : KeyQuery.List).CheckApplies(target);
        }

        if (hasKey)
        {
            return KeyQuery.Delete.CheckApplies(target);
        }

        if (
            Parameters.Prefix.Of(target) is { Length: > 0 }
            || Parameters.Start.Of(target) is { Length: > 0 }
            || Parameters.End.IsIn(target)
        )
        {
            return KeyQuery.DeleteRange.CheckApplies(target);
        }

        return Parameter.Invalid(
            "A DELETE of a range needs a 'prefix', 'start' or 'end' that is not empty. To delete every key, use start=%00."
        );
    }
}
