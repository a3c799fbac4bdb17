using Grpc.Core;
using RaftStore.Cluster.Tests.Harness;
using RaftStore.Server.Tests.Etcd;
using static RaftStore.Server.Tests.Etcd.EtcdCaller;

namespace RaftStore.Etcd.Tests;

/// <summary>What etcd's clients get from a node without a majority.</summary>
public sealed class NoLeaderTests
{
    [Fact]
    public async Task Node_WithoutALeader_ServesOnlyThoseWhoAllowIt()
    {
        using TestCluster cluster = await TestCluster.StartAsync(2);
        TestNode left = cluster.Nodes[0];
        await cluster.PutAsync(left, "k", "v");
        await cluster.GetAsync(left, "k");
        cluster.Nodes[1].Kill();
        using EtcdCaller etcd = new(new Uri(left.ClientAddress));
        await cluster.HoldsAsync("it has no leader", async () => (await etcd.CallAsync(EtcdMethods.Status, new EmptyRequest())).Leader == 0);
        RequestOp stale = new() { RequestRange = new RangeRequest { Key = Bytes("k"), Serializable = true } };
        RequestOp linearizable = new() { RequestRange = new RangeRequest { Key = Bytes("k") } };

        TxnResponse read = await etcd.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = [stale] });

        Assert.Equal("v", Text(read.Responses![0].ResponseRange!.Kvs![0].Value));
        Assert.Equal(StatusCode.Unavailable, (await etcd.RefusalAsync(EtcdMethods.Txn, new TxnRequest { Success = [stale], Failure = [linearizable] })).Code);
        WatchRequest watch = new() { CreateRequest = new WatchCreateRequest { Key = Bytes("k"), StartRevision = 1 } };
        Assert.Equal("etcdserver: no leader", (await etcd.RefusalAsync(EtcdMethods.Watch, watch, [new("hasleader", "true")])).Message);
    }
}
