using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Services.Keys;
using RaftStore.Services.Status;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Api.Etcd;

/// <summary>etcd's service <c>Watch</c>.</summary>
internal sealed class EtcdWatchService(NodeService host, KvService store, WatchService watches, CallMemory memory, TimeSpan progressInterval)
{
    /// <summary>Serves a stream of watches until the client ends it.</summary>
    public async Task WatchAsync(EtcdCall call, IAsyncStreamReader<WatchRequest> requests, IServerStreamWriter<WatchResponse> answers)
    {
        await using WatchSession session = new(host, store, watches, call, memory, progressInterval, answers);
        await session.RunAsync(requests);
    }
}
