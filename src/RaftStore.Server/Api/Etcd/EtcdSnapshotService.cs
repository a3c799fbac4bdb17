using System.Security.Cryptography;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Node;
using RaftStore.Services.Backup;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Server.Api.Etcd;

/// <summary>Serves <c>etcdctl snapshot save</c>. Both etcd and RaftStore can restore the file. <see cref="EmbeddedSnapshot"/> describes the format.</summary>
internal sealed class EtcdSnapshotService(NodeService node, BackupService backups, EtcdMaintenanceService maintenance)
{
    /// <summary>The maximum number of bytes in one response.</summary>
    private const int BlobBytes = 64 << 10;

    /// <summary>Streams a snapshot of this node's state.</summary>
    public async Task SnapshotAsync(EtcdCall call, EmptyRequest request, IServerStreamWriter<SnapshotResponse> responses)
    {
        if (await backups.SendAsync(call.Service, isStale: true, captured => SendAsync(captured, responses, call.Cancelled)) is { } refused)
        {
            // Keep our own message: etcd's "too many requests" would not tell the operator what to do.
            throw refused.Type == ProblemType.Overloaded ? new RpcException(new Status(StatusCode.ResourceExhausted, refused.Detail)) : EtcdErrors.Of(refused);
        }
    }

    private async Task SendAsync(CapturedState captured, IServerStreamWriter<SnapshotResponse> responses, CancellationToken cancellationToken)
    {
        using var cutOff = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, captured.Dropped);
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        ArrayBufferWriter<byte> piece = new(2 * BlobBytes);
        await SendStepsAsync(EtcdDatabase.WriteInSteps(captured.Reader, piece));

        using SnapshotEncoder encoder = new(node.Cluster, captured.Metadata, bytes => piece.Write(bytes));
        await SendStepsAsync(captured.Reader.WriteSnapshotInSteps(encoder));
        encoder.Complete();
        piece.Write(EmbeddedSnapshot.PaddingAfter(encoder.LengthBytes));
        await SendPieceAsync();
        piece.Write(hash.GetHashAndReset());
        await SendPieceAsync();

        async Task SendStepsAsync(IEnumerable<long> steps)
        {
            foreach (long _ in steps)
            {
                cutOff.Token.ThrowIfCancellationRequested();
                if (piece.WrittenCount >= BlobBytes)
                {
                    await SendPieceAsync();
                }
            }
        }

        async Task SendPieceAsync()
        {
            hash.AppendData(piece.WrittenSpan);
            for (int sent = 0; sent < piece.WrittenCount; sent += BlobBytes)
            {
                ReadOnlyMemory<byte> blob = piece.WrittenMemory.Slice(sent, Math.Min(BlobBytes, piece.WrittenCount - sent));
                cutOff.CancelAfter(BackupService.StallTimeout);
                SnapshotResponse response = new() { Header = node.HeaderAt(captured.View.Revision), Blob = blob, Version = maintenance.ClusterVersion };
                await responses.WriteAsync(response, cutOff.Token);
            }

            piece.ResetWrittenCount();
        }
    }
}
