using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Raft.Membership;
using RaftStore.Server.Api.Http.Auth;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http.Dashboard;

/// <summary>
/// <c>/ui/api/</c>: what the dashboard shows of the whole cluster, judged by the same code as in kvctl. Nothing is kept
/// between requests, so an open tab shows what a reloaded one does.
/// </summary>
internal sealed class DashboardEndpoints(
    LocalNode node,
    ServerSettings settings,
    Authorizer permissions,
    ClusterEndpoints cluster,
    InspectionEndpoints inspection,
    MemberClient client,
    CommonHeaders common
)
{
    private IEnumerable<Member> Peers => node.Members?.Members.Where(member => member.Id != node.Id) ?? [];

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Dashboard", "ui", RequiredPermission.Metrics).Needs(kind: null);
        routes.MapGet("/ui/api/cluster", OverviewAsync).RequirePermission(RequiredPermission.Authenticated);
        routes.MapGet("/ui/api/events", EventsAsync);
        routes.MapGet("/ui/api/traffic", TrafficAsync).Needs(RequestKind.StaleRead);
    }

    private static MemberOverview Describe(MemberRow row, ClusterSurvey survey) =>
        new(
            row.Status?.Id ?? row.Member?.Id,
            row.Name,
            row.Role,
            row.Health,
            CanWrite: row.IsUnknown ? null : row.CanWrite,
            row.LagBehind(survey.CommitIndex),
            row.Status,
            IsDenied: row.Failure?.IsDenied == true,
            CutPeers: [.. survey.Rows.Where(row.IsCutFrom).Select(other => other.Name)]
        );

    private async ValueTask<Problem?> OverviewAsync(HttpContext context, ApiRequest request)
    {
        NodeStatus own = await cluster.DescribeNodeAsync(request.Caller);
        Uri ownUrl = new(settings.Advertise);
        IEnumerable<Uri> peers = Peers.Select(member => client.UrlOf(member.ClientAddress)).OfType<Uri>();
        MemberSurveyor surveyor = new(context, node, client, cluster, ownUrl);
        ClusterSurvey survey = await surveyor.TakeAsync(
            peers.Prepend(ownUrl).Distinct(),
            own.ClusterId,
            listsSilentEndpoints: false
        );
        survey = survey with { Observer = settings.Name };
        return common.WriteJson(
            context.Response,
            new ClusterOverview(
                own,
                survey.Cluster,
                survey.HasLeader ? survey.Leader : null,
                survey.Term,
                Resilience.Of(survey),
                [.. survey.Rows.Select(row => Describe(row, survey))],
                Diagnosis.All(survey),
                Describe(request.Caller)
            )
        );
    }

    private async ValueTask<Problem?> EventsAsync(HttpContext context, ApiRequest request)
    {
        List<(string, ClusterEventList)> seen = await GatherAsync(context, "v1/events", inspection.DescribeEvents());
        return common.WriteJson(context.Response, new ClusterEventList(ClusterActivity.MergeEvents(seen)));
    }

    private async ValueTask<Problem?> TrafficAsync(HttpContext context, ApiRequest request)
    {
        List<(string, TrafficReport Report)> seen = await GatherAsync(
            context,
            "v1/traffic",
            inspection.DescribeTraffic(request.Call)
        );
        return common.WriteJson(context.Response, ClusterActivity.MergeTraffic(seen.Select(one => one.Report)));
    }

    /// <summary>This node's report, and those of the members that respond, each with the member's name.</summary>
    private async Task<List<(string Name, T Report)>> GatherAsync<T>(HttpContext context, string path, T own)
        where T : class
    {
        (string Name, T? Report)[] reports = await Task.WhenAll(
            Peers.Select(async member => (member.Name, (await client.GetAsync<T>(context, member, path)).Body))
        );
        return
        [
            (settings.Name, own),
            .. reports.Where(one => one.Report is not null).Select(one => (one.Name, one.Report!)),
        ];
    }

    private CallerOverview Describe(Caller caller)
    {
        AccountPermissions granted = permissions.PermissionsOf(caller);
        return new(caller.Name, AuthJson.NamesOf(granted.Admin), BoundsFor(KeyAccess.Read), BoundsFor(KeyAccess.Write));

        KeyBounds[] BoundsFor(KeyAccess access) =>
            [.. granted.RangesFor(access).Select(range => new KeyBounds(range.Start.ToArray(), range.End?.ToArray()))];
    }
}
