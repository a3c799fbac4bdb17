using RaftStore.Kv;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Members;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/v1/cluster/settings</c>: shows the cluster's settings, and changes several of them at once.</summary>
internal sealed class SettingsEndpoint(LocalNode host, KvService store, MemberService members, CommonHeaders common)
{
    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Maintenance", "settings", RequiredPermission.Settings);
        routes
            .MapGetAndHead("/v1/cluster/settings", GetAsync)
            .Describe<Dictionary<string, JsonElement>>("Read the replicated settings", [Parameters.Consistency]);
        routes
            .MapPatch("/v1/cluster/settings", ChangeAsync)
            .Describe<Dictionary<string, JsonElement>, Dictionary<string, JsonElement>>(
                "Change replicated settings atomically"
            );
    }

    private async ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request) =>
        Write(context, await store.ReadAsync(request.Call, new ReadConstraints(Parameters.IsStale(request.Target))));

    private async ValueTask<Problem?> ChangeAsync(HttpContext context, ApiRequest request)
    {
        (Dictionary<string, JsonElement> body, Problem? invalid) = await JsonBody.ReadJsonAsync<
            Dictionary<string, JsonElement>
        >(context, request, SettingsJson.Limits);
        if (invalid is null && body.ContainsKey(SettingsJson.Voters))
        {
            return await ChangeVotersAsync(context, request, body);
        }

        List<KvSettingChange> changes = [];
        return invalid
            ?? SettingsJson.Validate(body, changes)
            ?? Write(context, await store.ChangeSettingsAsync(request.Call, changes));
    }

    private async ValueTask<Problem?> ChangeVotersAsync(
        HttpContext context,
        ApiRequest request,
        Dictionary<string, JsonElement> body
    ) =>
        SettingsJson.ValidateVoters(body, out int count)
        ?? (await members.SetWantedVotersAsync(request.Call, count)).Problem
        ?? Write(context, await store.ReadBackSettingsAsync(request.Call));

    private Problem? Write(HttpContext context, ReadOutcome read) =>
        read.Problem
        ?? common.WriteJson(
            context.Response,
            SettingsJson.From(read.View!.Limits, host.Status.AppliedConfiguration),
            read.View.Revision
        );
}
