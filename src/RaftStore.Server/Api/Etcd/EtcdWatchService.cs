using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Api.Etcd;

/// <summary>etcd's service <c>Watch</c>.</summary>
internal sealed class EtcdWatchService(NodeService node, KvService store, WatchService watches, MessageMemoryLimiter memory, ServerSettings settings)
{
    /// <summary>Serves a stream of watches until the client ends it.</summary>
    public async Task WatchAsync(EtcdCall call, IAsyncStreamReader<WatchRequest> requests, IServerStreamWriter<WatchResponse> responses)
    {
        await using WatchSession session = new(node, store, watches, call, memory, TimeSpan.FromMilliseconds(settings.EtcdProgressMs), responses);
        await session.RunAsync(requests);
    }
}
