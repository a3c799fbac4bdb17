using RaftStore.Contracts;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Backup;

namespace RaftStore.Server.Api.Http;

/// <summary><c>GET /v1/backups</c>: the state of the automatic backups.</summary>
/// <param name="backups">Null without <c>--backup-to</c>.</param>
internal sealed class BackupsEndpoint(CommonHeaders common, BackupScheduler? backups = null)
{
    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Maintenance", "backups", RequiredPermission.Metrics)
            .Needs(RequestKind.ClusterStatus);
        routes.MapGetAndHead("/v1/backups", GetAsync).Describe<BackupStatus>("Show the automatic backups");
    }

    private async ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request) =>
        common.WriteJson(context.Response, backups is null ? new BackupStatus() : await backups.DescribeAsync());
}
