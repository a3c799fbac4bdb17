using System.Text.Json;
using RaftStore.Server.Middleware;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;

namespace RaftStore.Server.Api.Http;

/// <summary><c>POST /v1/revision/bump</c>: continues above another store's revisions, before that store's clients move here.</summary>
internal sealed class BumpEndpoint(KvService store, BodyReader bodies, CommonHeaders common)
{
    private static readonly Problem Malformed = new(ProblemType.InvalidRequest, "The body must be {\"above\":N}, where N is a whole number.");

    /// <summary>Handles a request.</summary>
    public async ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest request)
    {
        QueryReader query = new(request.Target.Query);
        if (query.Next())
        {
            return KvParameterNames.Unknown(query.Name);
        }

        long above = -1;
        using BodyBuffer body = bodies.NewBuffer();
        Problem? refused = await bodies.ReadJsonAsync(context, request.Route, body) ?? JsonBody.ReadObject(body.Bytes, maxDepth: 2,
            field => field is { Name: "above", Value.ValueKind: JsonValueKind.Number } && field.Value.TryGetInt64(out above) ? null : Malformed);
        if (refused is not null || above < 0)
        {
            return refused ?? Malformed;
        }

        ChangeOutcome outcome = await store.BumpRevisionAsync(request.Call, above);
        if (outcome.Problem is null)
        {
            common.Apply(context.Response, outcome.Result.Revision);
            CompactEndpoint.WriteResponse(context.Response, outcome.Result.Revision, compactedRevision: outcome.Result.Revision);
        }

        return outcome.Problem;
    }
}
