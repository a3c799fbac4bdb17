using Grpc.Core;
using RaftStore.Cluster.Hosting;
using RaftStore.Etcd;
using RaftStore.Services.Keys;

namespace RaftStore.Server.Api.Etcd;

/// <summary>etcd's service <c>Watch</c>.</summary>
internal sealed class EtcdWatchService(NodeHost host, StoreService store, CallMemory memory, TimeSpan progressInterval)
{
    /// <summary>Serves a stream of watches until the client ends it.</summary>
    public async Task WatchAsync(EtcdCall call, IAsyncStreamReader<WatchRequest> requests, IServerStreamWriter<WatchResponse> answers)
    {
        await using WatchSession session = new(host, store, call, memory, progressInterval, answers);
        await session.RunAsync(requests);
    }
}
