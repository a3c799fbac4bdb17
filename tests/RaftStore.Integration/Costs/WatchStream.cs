using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.Integration.Costs;

/// <summary>A gRPC stream of watches, which counts the bytes of their events.</summary>
internal sealed class WatchStream(AccountClient client) : IDisposable
{
    /// <summary>A longer response has events, and is not decoded.</summary>
    private const int MaxNoticeBytes = 256;

    private AsyncDuplexStreamingCall<byte[], byte[]>? _call;
    private int _open;

    public long ResponseBytes { get; set; }

    /// <summary>Opens the watches, and returns the bytes of the requests.</summary>
    public async Task<long> CreateAsync(IEnumerable<WatchCreateRequest> watches)
    {
        long bytes = 0;
        foreach (WatchCreateRequest[] some in watches.Chunk(256))
        {
            _call ??= client.Open(AccountClient.Raw(EtcdMethods.Watch));
            int wanted = _open + some.Length;
            Task created = ReadUntilAsync(notice => notice.Created && ++_open == wanted);
            foreach (
                byte[] request in some.Select(watch => AccountClient.Encode(new WatchRequest { CreateRequest = watch }))
            )
            {
                bytes += request.Length;
                await _call.RequestStream.WriteAsync(request);
            }

            await created;
        }

        return bytes;
    }

    /// <summary>Reads the events that arrive during a call, and then those that are still due.</summary>
    public async Task FollowAsync(Task call)
    {
        if (_call is null)
        {
            await call;
            return;
        }

        Task caughtUp = ReadUntilAsync(notice => notice.WatchId == -1);
        await call;
        await _call.RequestStream.WriteAsync(AccountClient.Encode(new WatchRequest { ProgressRequest = new() }));
        await caughtUp.WaitAsync(Eventually.Deadline);
    }

    public void Dispose() => _call?.Dispose();

    private async Task ReadUntilAsync(Predicate<WatchResponse> isLast)
    {
        while (await _call!.ResponseStream.MoveNext(CancellationToken.None))
        {
            ReadOnlyMemory<byte> message = _call.ResponseStream.Current;
            ResponseBytes += message.Length;
            WatchResponse? notice =
                message.Length <= MaxNoticeBytes ? EtcdModel.Instance.Deserialize<WatchResponse>(message) : null;
            if (notice is { Canceled: true })
            {
                throw new RpcException(new Status(StatusCode.Aborted, $"A watch was cancelled: {notice.CancelReason}"));
            }

            if (notice is not null && isLast(notice))
            {
                return;
            }
        }
    }
}
