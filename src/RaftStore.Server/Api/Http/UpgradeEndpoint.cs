using RaftStore.Contracts;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Members;

namespace RaftStore.Server.Api.Http;

/// <summary><c>POST /v1/cluster/finalize</c>: ends a rolling upgrade.</summary>
internal sealed class UpgradeEndpoint(UpgradeService upgrades, CommonHeaders common)
{
    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Cluster", "members", RequiredPermission.Members);
        routes
            .MapPost<FinalizeUpgradeRequest>("/v1/cluster/finalize", FinalizeAsync)
            .Describe<FinalizeUpgradeRequest, FinalizeUpgradeResponse>("Finalize a rolling upgrade");
    }

    private async ValueTask<Problem?> FinalizeAsync(
        HttpContext context,
        ApiRequest request,
        FinalizeUpgradeRequest body
    )
    {
        var (previous, current, problem) = await upgrades.FinalizeAsync(request.Call);
        return problem ?? common.WriteJson(context.Response, new FinalizeUpgradeResponse((int)current, (int)previous));
    }
}
