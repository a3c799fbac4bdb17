using RaftStore.Etcd;

namespace RaftStore.Server.Api.Etcd;

/// <summary>etcd's service <c>Lock</c>.</summary>
internal sealed class EtcdLockService(NodeService node, EtcdWaitQueue queue, EtcdKvService keys)
{
    /// <summary>Waits for a lock.</summary>
    public async Task<LockResponse> LockAsync(EtcdCall call, LockRequest request)
    {
        (KeyValue own, _) = await queue.EnterAsync(call, request.Name, request.Lease, value: null);
        return new LockResponse { Header = node.Header(), Key = own.Key };
    }

    /// <summary>Releases a lock.</summary>
    public async Task<HeaderResponse> UnlockAsync(EtcdCall call, UnlockRequest request) =>
        new() { Header = (await keys.DeleteRangeAsync(call, new DeleteRangeRequest { Key = request.Key })).Header };
}
