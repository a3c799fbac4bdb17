using Microsoft.AspNetCore.Http.Features;
using RaftStore.Contracts;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/v1/kv</c>: parses a request and passes it on as a read, list or write.</summary>
internal sealed class KvEndpoints(KvService store, CommonHeaders common)
{
    private static readonly Problem NoKey = new(
        ProblemType.InvalidKey,
        "A PUT needs a key: /v1/kv/KEY, or /v1/kv?key64=BASE64URL."
    );

    private readonly KvReadHandler _reads = new(store, common);
    private readonly KvListHandler _lists = new(store, common);
    private readonly KvWriteHandler _writes = new(store, common);

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Keys", "range", RequiredPermission.Keys).WithOwnQueryCheck();
        RouteGroupBuilder key = routes
            .MapGroup("")
            .WithMetricName("key")
            .WithPolicy(policy => policy with { RunsInline = true });
        key.MapGetAndHead("/v1/kv/{**key}", GetAsync)
            .Describe<KvItem>(
                "Read a key: its raw value, or the item with Accept: application/json",
                InPath(KeyQuery.Get),
                isRawByDefault: true
            );
        key.MapPut("/v1/kv/{**key}", PutAsync)
            .WithBodyLimit(store.CheckValueAsync)
            .Describe<Stream, PutKeyResponse>("Write a key", InPath(KeyQuery.Put));
        key.MapDelete("/v1/kv/{**key}", DeleteAsync).Describe<DeleteResponse>("Delete a key", InPath(KeyQuery.Delete));

        routes
            .MapGetAndHead("/v1/kv", GetAsync)
            .Describe<ListResponse>(
                "List a range, or read the key in the query",
                [.. KeyQuery.List.Rows.Union(KeyQuery.Get.Rows)]
            );
        routes
            .MapPut("/v1/kv", PutAsync)
            .WithBodyLimit(store.CheckValueAsync)
            .Describe<Stream, PutKeyResponse>("Write the key in the query", KeyQuery.Put.Rows);
        routes
            .MapDelete("/v1/kv", DeleteAsync)
            .Describe<DeleteResponse>(
                "Delete a range, or the key in the query",
                [.. KeyQuery.DeleteRange.Rows, .. KeyQuery.Delete.Rows]
            );

        static Parameter[] InPath(KeyQuery query) => [.. query.Rows.Where(row => row != Parameters.Key)];
    }

    /// <summary>Handles <c>GET /v1/kv/KEY</c>, and <c>/v1/kv</c>, whose query selects a range or one key.</summary>
    private ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request)
    {
        Problem? refused = KvRequest.Parse(request.Target, out ReadOnlyMemory<byte> key)
            ?? (key.IsEmpty ? KeyQuery.List : KeyQuery.Get).CheckApplies(request.Target)
            ?? CheckNoBody(context);
        if (refused is not null)
        {
            return new(refused);
        }

        KvRequest parsed = new(request, key);
        return key.IsEmpty ? _lists.ListAsync(context, parsed) : _reads.GetAsync(context, parsed);
    }

    /// <summary>Handles <c>PUT /v1/kv/KEY</c>, and <c>/v1/kv</c>, whose query must name a key.</summary>
    private ValueTask<Problem?> PutAsync(HttpContext context, ApiRequest request)
    {
        Problem? refused = KvRequest.Parse(request.Target, out ReadOnlyMemory<byte> key)
            ?? (key.IsEmpty ? NoKey : KeyQuery.Put.CheckApplies(request.Target));
        return refused is null ? _writes.PutAsync(context, new KvRequest(request, key)) : new(refused);
    }

    /// <summary>Handles <c>DELETE /v1/kv/KEY</c>, and <c>/v1/kv</c>, whose query selects a range or one key.</summary>
    private ValueTask<Problem?> DeleteAsync(HttpContext context, ApiRequest request)
    {
        Problem? refused = KvRequest.Parse(request.Target, out ReadOnlyMemory<byte> key)
            ?? (key.IsEmpty ? CheckRangeToDelete(request.Target) : KeyQuery.Delete.CheckApplies(request.Target))
            ?? CheckNoBody(context);
        if (refused is not null)
        {
            return new(refused);
        }

        KvRequest parsed = new(request, key);
        return key.IsEmpty ? _writes.DeleteRangeAsync(context, parsed) : _writes.DeleteAsync(context, parsed);
    }

    private static Problem? CheckNoBody(HttpContext context) =>
        context.Features.Get<IHttpRequestBodyDetectionFeature>() is { CanHaveBody: true }
            ? new Problem(ProblemType.InvalidRequest, $"A {context.Request.Method} here must not have a body.")
            : null;

    private static Problem? CheckRangeToDelete(RequestTarget target)
    {
        // An empty prefix or start would mean every key. An empty end is refused later, like any malformed parameter.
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
