using RaftStore.Contracts;
using RaftStore.Server.Middleware;
using RaftStore.Services.Backup;

namespace RaftStore.Server.Api.Http;

/// <summary><c>GET /v1/backups</c>: the state of the automatic backups.</summary>
/// <param name="backups">Null without <c>--backup-to</c>.</param>
internal sealed class BackupsEndpoint(CommonHeaders common, BackupScheduler? backups = null)
{
    public async ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request) => QueryReader.ParseFlag(request.Target, known: null, out _)
        ?? common.WriteJson(context.Response, backups is null ? new BackupStatus() : await backups.DescribeAsync());
}
