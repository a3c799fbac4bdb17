using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Api.Etcd;

/// <summary>etcd's service <c>Watch</c>.</summary>
internal sealed class EtcdWatchService(LocalNode node, KvService store, WatchService watches)
{
    /// <summary>Serves a stream of watches until the client ends it.</summary>
    public async Task WatchAsync(
        EtcdCall call,
        IAsyncStreamReader<WatchRequest> requests,
        IServerStreamWriter<WatchResponse> responses
    )
    {
        // Only a gRPC call has the Http property.
        WatchCall watchCall = new(call.Service, IsGrpc: call.Http is not null, call.Cancelled);
        await using WatchSession session = new(node, store, watches, watchCall, responses);
        await session.RunAsync(requests);
    }
}
