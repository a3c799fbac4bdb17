using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Node.Watches;

namespace RaftStore.Server.Api.Etcd;

/// <summary>etcd's service <c>Election</c>.</summary>
internal sealed class EtcdElectionService(NodeService node, EtcdWaitQueue queue, EtcdKvService keys)
{
    /// <summary>Waits until the caller is elected.</summary>
    public async Task<CampaignResponse> CampaignAsync(EtcdCall call, CampaignRequest request)
    {
        (KeyValue own, ResponseHeader entered) = await queue.EnterAsync(call, request.Name, request.Lease, request.Value);
        return new CampaignResponse
        {
            Header = entered,
            Leader = new LeaderKey { Name = request.Name, Key = own.Key, Rev = own.CreateRevision, Lease = own.Lease },
        };
    }

    /// <summary>Changes the leader's value.</summary>
    public async Task<HeaderResponse> ProclaimAsync(EtcdCall call, ProclaimRequest request)
    {
        LeaderKey leader = request.Leader ?? throw MissingLeader();
        PutRequest put = new() { Key = leader.Key, Value = request.Value, Lease = leader.Lease };
        return await queue.IfLeaderAsync(call, leader, new RequestOp { RequestPut = put }) ?? throw NotLeader();
    }

    /// <summary>Gives up leadership of the election. Does nothing if the caller is not the leader.</summary>
    public async Task<HeaderResponse> ResignAsync(EtcdCall call, ResignRequest request)
    {
        LeaderKey leader = request.Leader ?? throw MissingLeader();
        DeleteRangeRequest delete = new() { Key = leader.Key };
        return await queue.IfLeaderAsync(call, leader, new RequestOp { RequestDeleteRange = delete }) ?? new HeaderResponse { Header = node.Header() };
    }

    /// <summary>Reads the leader's key.</summary>
    public async Task<LeaderResponse> LeaderAsync(EtcdCall call, LeaderRequest request)
    {
        RangeResponse found = await OldestAsync(call, request.Name);
        return found.Kvs is [var leader]
            ? new LeaderResponse { Header = found.Header, Kv = leader } : throw EtcdErrors.Unknown("election: no leader");
    }

    /// <summary>Streams the leader's key whenever a new leader is elected or the leader proclaims a value. The first message describes the current
    /// leader.</summary>
    public async Task ObserveAsync(EtcdCall call, LeaderRequest request, IServerStreamWriter<LeaderResponse> responses)
    {
        for (long sent = 0; ;)
        {
            RangeResponse found = await OldestAsync(call, request.Name);
            (KeyValue? leader, long revision) = (found.Kvs?.FirstOrDefault(), found.Header!.Revision);
            leader ??= await queue.ChangesAsync(call, new WatchQuery(EtcdWaitQueue.Under(request.Name)) { HasDeletes = false }, revision).FirstOrDefaultAsync();
            if (leader is null)
            {
                continue;
            }

            revision = Math.Max(revision, leader.ModRevision);
            IAsyncEnumerable<KeyValue> values = queue.ChangesAsync(call, new WatchQuery(KeyRange.Only(leader.Key)), revision).Prepend(leader);
            await foreach (KeyValue value in values.TakeWhile(value => value.Version > 0).Where(value => value.ModRevision != sent))
            {
                sent = value.ModRevision;
                await responses.WriteAsync(new LeaderResponse { Header = node.HeaderAt(Math.Max(revision, sent)), Kv = value }, call.Cancelled);
            }
        }
    }

    private static RpcException MissingLeader() => EtcdErrors.Unknown("\"leader\" field must be provided");

    private static RpcException NotLeader() => EtcdErrors.Unknown("election: not leader");

    private Task<RangeResponse> OldestAsync(EtcdCall call, ReadOnlyMemory<byte> name)
    {
        KeyRange range = EtcdWaitQueue.Under(name);
        return keys.RangeAsync(call with { Http = null }, new RangeRequest
        {
            Key = range.Start,
            RangeEnd = range.End!.Value,
            SortTarget = SortTarget.Create,
            Limit = 1,
        });
    }
}
