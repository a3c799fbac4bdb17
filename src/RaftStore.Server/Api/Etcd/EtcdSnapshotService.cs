using Grpc.Core;
using RaftStore.Backup.EtcdFiles;
using RaftStore.Etcd;
using RaftStore.Node;
using RaftStore.Services.Backup;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// Serves <c>etcdctl snapshot save</c>. Both etcd and RaftStore can restore the file, which
/// <see cref="EtcdSnapshotWriter"/> describes.
/// </summary>
internal sealed partial class EtcdSnapshotService(
    LocalNode node,
    BackupService backups,
    Authorizer permissions,
    EtcdMaintenanceService maintenance,
    ILogger<EtcdSnapshotService> log
)
{
    /// <summary>The maximum number of bytes in one response. gRPC clients accept 4 MiB by default.</summary>
    private const int BlobBytes = 512 << 10;

    /// <summary>Streams a snapshot of this node's state.</summary>
    public async Task SnapshotAsync(
        EtcdCall call,
        EmptyRequest request,
        IServerStreamWriter<SnapshotResponse> responses
    )
    {
        if (call.Service.Caller.IsAuthenticated)
        {
            await permissions.TryCatchUpAsync();
        }

        if (
            await backups.SendAsync(call.Service, isStale: true, captured => SendAsync(call, captured, responses)) is
            { } refused
        )
        {
            // Keep our own message: etcd's "too many requests" would not tell the operator what to do.
            throw refused.Type == ProblemType.Overloaded
                ? new RpcException(new Status(StatusCode.ResourceExhausted, refused.Detail))
                : EtcdErrors.Of(refused);
        }
    }

    [LoggerMessage(1170, LogLevel.Warning, "If etcd is restored from the snapshot of revision {Revision}: {Loss}")]
    private static partial void LogLoss(ILogger logger, long revision, string loss);

    private async Task SendAsync(EtcdCall call, CapturedState captured, IServerStreamWriter<SnapshotResponse> responses)
    {
        // etcd's API has no field for a warning.
        foreach (string loss in EtcdAuthBuckets.FindLosses(captured.View.Table<AuthView>()))
        {
            LogLoss(log, captured.View.Revision, loss);
        }

        using var cutOff = CancellationTokenSource.CreateLinkedTokenSource(call.Cancelled, captured.Dropped);
        await EtcdSnapshotWriter.WriteAsync(captured, node.Cluster, SendPieceAsync, cutOff.Token);

        async Task SendPieceAsync(ReadOnlyMemory<byte> piece)
        {
            for (int sent = 0; sent < piece.Length; sent += BlobBytes)
            {
                ReadOnlyMemory<byte> blob = piece.Slice(sent, Math.Min(BlobBytes, piece.Length - sent));
                permissions.Demand(call.Service);

                // Only a stall or a dropped state cuts a write, because that resets the stream without a status.
                cutOff.Token.ThrowIfCancellationRequested();
                using Deadline stalled = new(BackupService.StallTimeout, node.Time, captured.Dropped);
                SnapshotResponse response = new()
                {
                    Header = node.HeaderAt(captured.View.Revision),
                    Blob = blob,
                    Version = maintenance.ClusterVersion,
                };
                await responses.WriteAsync(response, stalled.Token);
            }
        }
    }
}
