using RaftStore.Contracts;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Api.Http;

/// <summary><c>POST /v1/revision/bump</c>: raises the revision above that of another store, so that clients can migrate from that store.</summary>
internal sealed class RevisionBumpEndpoint(KvService store, BodyReader bodies, CommonHeaders common)
{
    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Maintenance", "bump", RequiredPermission.Settings);
        routes.MapPost("/v1/revision/bump", HandleAsync)
            .Describe<BumpRevisionRequest, CompactResponse>("Continue above a revision");
    }

    private async ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest request)
    {
        (BumpRevisionRequest body, Problem? invalid) = await bodies.ReadJsonAsync<BumpRevisionRequest>(context, request);
        if (invalid is not null || body.Above < 0)
        {
            return invalid ?? JsonBody.Invalid("'above' must not be negative.");
        }

        ChangeOutcome outcome = await store.BumpRevisionAsync(request.Call, body.Above);
        return outcome.Problem
            ?? common.WriteJson(context.Response, new CompactResponse(outcome.Result.Revision, outcome.Result.Revision), outcome.Result.Revision);
    }
}
