using RaftStore.Contracts;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Api.Http;

/// <summary><c>POST /v1/compact</c>: drops the history before a revision.</summary>
internal sealed class CompactEndpoint(KvService store, BodyReader bodies, CommonHeaders common)
{
    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Maintenance", "compact", RequiredPermission.Settings);
        routes.MapPost("/v1/compact", HandleAsync)
            .Describe<CompactRequest, CompactResponse>("Drop the history before a revision");
    }

    private async ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest request)
    {
        (CompactRequest body, Problem? invalid) = await bodies.ReadJsonAsync<CompactRequest>(context, request);
        if (invalid is not null || body.Revision < 0)
        {
            return invalid ?? JsonBody.Invalid("'revision' must not be negative.");
        }

        request.Audit?.NoteAbout($"compact to {body.Revision}");
        ChangeOutcome outcome = await store.WriteAsync(request.Call, new CompactCommand(body.Revision));
        return outcome.Problem ?? common.WriteJson(context.Response, new CompactResponse(outcome.Result.Revision, body.Revision), outcome.Result.Revision);
    }
}
