using RaftStore.Contracts;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http;

/// <summary><c>POST /v1/increment</c>: adds to the number in a key.</summary>
internal sealed class IncrementEndpoint(KvService store, CommonHeaders common)
{
    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Keys", "increment", RequiredPermission.Keys).WithOwnQueryCheck();
        routes
            .MapPost("/v1/increment", HandleAsync)
            .Describe<IncrementRequest, IncrementResponse>("Add to the number in a key", KeyQuery.Increment.Rows);
    }

    private async ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest request)
    {
        if (KeyQuery.Increment.Check(request.Target) is { } malformed)
        {
            return malformed;
        }

        if (Parameters.Key.Of(request.Target) is not { } key)
        {
            return Parameter.Invalid(
                "'key' is missing. Name the key that holds the number, as in /v1/increment?key=visits."
            );
        }

        if (EntityTags.RefuseAny(context.Request.Headers, "an increment") is { } conditional)
        {
            return conditional;
        }

        (IncrementRequest body, Problem? unreadable) = await JsonBody.ReadJsonAsync<IncrementRequest>(context, request);
        if (unreadable is not null)
        {
            return unreadable;
        }

        long ttlMs = 0;
        if (body.Ttl is not null && TimeToLive.Parse(body.Ttl, out ttlMs) is { } invalidTtl)
        {
            return invalidTtl;
        }

        ChangeOutcome outcome = await store.WriteAsync(request.Call, new IncrementCommand(key, body.Amount, ttlMs));
        if (outcome.Problem is not null)
        {
            return outcome.Problem;
        }

        // For an increment, Previous holds the item with its new value.
        long value = long.Parse(outcome.Result.Previous!.Value.Value.Span, CultureInfo.InvariantCulture);
        return common.WriteJson(
            context.Response,
            new IncrementResponse(outcome.Result.Revision, value),
            outcome.Result.Revision
        );
    }
}
