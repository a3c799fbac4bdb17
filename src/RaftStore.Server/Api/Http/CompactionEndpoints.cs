using RaftStore.Contracts;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http;

/// <summary>The two requests that drop history: <c>POST /v1/compact</c> and <c>POST /v1/revision/bump</c>.</summary>
internal sealed class CompactionEndpoints(KvService store, CommonHeaders common)
{
    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Maintenance", "compact", RequiredPermission.Settings);
        routes
            .MapPost<CompactRequest>("/v1/compact", CompactAsync)
            .Describe<CompactRequest, CompactResponse>("Drop the history before a revision");
        routes
            .MapPost<BumpRevisionRequest>("/v1/revision/bump", BumpAsync)
            .WithMetricName("bump")
            .Describe<BumpRevisionRequest, CompactResponse>("Continue above a revision");
    }

    private async ValueTask<Problem?> CompactAsync(HttpContext context, ApiRequest request, CompactRequest body)
    {
        if (body is { Revision: < 0 } or { Prefix: "" })
        {
            return JsonBody.Invalid("'revision' must not be negative, and 'prefix' must not be empty.");
        }

        request.Audit?.NoteAbout($"compact to {body.Revision}");
        byte[] prefix = Encoding.UTF8.GetBytes(body.Prefix ?? "");
        if (prefix.Length > 0 && await RetentionEndpoints.CheckAsync(store, request, prefix) is { } refused)
        {
            return refused;
        }

        ChangeOutcome outcome = await store.WriteAsync(request.Call, new CompactCommand(body.Revision, prefix));
        return outcome.Problem
            ?? common.WriteJson(
                context.Response,
                new CompactResponse(outcome.Result.Revision, body.Revision),
                outcome.Result.Revision
            );
    }

    /// <summary>Raises the revision above that of another store, so that clients can migrate from that store.</summary>
    private async ValueTask<Problem?> BumpAsync(HttpContext context, ApiRequest request, BumpRevisionRequest body)
    {
        if (body.Above < 0)
        {
            return JsonBody.Invalid("'above' must not be negative.");
        }

        ChangeOutcome outcome = await store.BumpRevisionAsync(request.Call, body.Above);
        return outcome.Problem
            ?? common.WriteJson(
                context.Response,
                new CompactResponse(outcome.Result.Revision, outcome.Result.Revision),
                outcome.Result.Revision
            );
    }
}
