using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using RaftStore.Node;
using RaftStore.Server.Connections;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Backup;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Server.Api.Http;

/// <summary>
/// <c>/v1/snapshot</c>: sends the store at one revision as a snapshot file. The file is streamed from memory; nothing
/// is stored on this node's disk.
/// </summary>
internal sealed class SnapshotEndpoint(
    LocalNode host,
    BackupService backups,
    Authorizer permissions,
    CommonHeaders common
)
{
    /// <summary>
    /// Clients that read more slowly than this are disconnected, because the store must retain the snapshot's data
    /// until it is sent. At this minimum rate, sending 1 GiB takes 4.5 hours.
    /// </summary>
    private static readonly MinDataRate SlowestRate = new(
        bytesPerSecond: 64 << 10,
        gracePeriod: TimeSpan.FromSeconds(10)
    );

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Maintenance", "snapshot", RequiredPermission.Snapshot);
        routes
            .MapGetAndHead("/v1/snapshot", GetAsync)
            .Describe<Stream>("Download a backup", [Parameters.SnapshotConsistency]);
    }

    /// <summary>Handles <c>GET</c> and <c>HEAD</c>.</summary>
    private async ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request) =>
        await backups.SendAsync(request.Call, Parameters.IsStale(request.Target), captured =>
            SendAsync(context, captured)
        );

    private async Task SendAsync(HttpContext context, CapturedState captured)
    {
        HttpResponse response = context.Response;
        common.Apply(response, captured.View.Revision);
        response.ContentType = "application/octet-stream";
        response.Headers.ContentDisposition = string.Create(
            CultureInfo.InvariantCulture,
            $"attachment; filename=\"{host.Cluster}-{captured.View.Revision}.snap\""
        );
        if (HttpMethods.IsHead(context.Request.Method))
        {
            return;
        }

        if (context.Features.Get<IHttpMinResponseDataRateFeature>() is { } rate)
        {
            rate.MinDataRate = SlowestRate;
        }

        ClientSocketOptions.SetStallTimeout(context, BackupService.StallTimeout);
        response.Headers.Connection = "close";

        PipeWriter writer = response.BodyWriter;
        using SnapshotEncoder encoder = new(host.Cluster, captured.Metadata, bytes => writer.Write(bytes));

        // A cancelled response lacks the final HTTP chunk, so the client can detect that the file is truncated.
        using var cutOff = CancellationTokenSource.CreateLinkedTokenSource(
            context.RequestAborted,
            host.Stopping,
            captured.Dropped
        );
        foreach (long _ in captured.Reader.WriteSnapshotInSteps(encoder))
        {
            if ((await writer.FlushAsync(cutOff.Token)).IsCompleted)
            {
                return;
            }

            permissions.Demand(ApiRequest.Of(context).Call);
        }

        encoder.Complete();
    }
}
