using Grpc.Core;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Cluster.Tests.EtcdApi;

/// <summary>What etcd's clients get from a node without a majority.</summary>
public sealed class NoLeaderTests
{
    [Fact]
    public async Task Node_WithoutALeader_ServesOnlyCallsThatNeedNoLeader()
    {
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 2);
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
        using HttpClient gateway = new() { DefaultRequestHeaders = { { "Grpc-Metadata-hasleader", "true" } } };
        Assert.Equal(503, (int)(await gateway.PostAsync(new Uri(new Uri(left.ClientAddress), "/v3/watch"), new StringContent("{}"))).StatusCode);

        using var progress = etcd.Open(EtcdMethods.Watch);
        await progress.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new() });
        Assert.Equal(read.Header!.Revision, (await NextAsync(progress)).Header!.Revision);
        Assert.Equal(read.Header.Revision, (await etcd.CallAsync(EtcdMethods.LeaseLeases, new LeaseLeasesRequest())).Header!.Revision);
    }

    // As etcd 3.5.30 does. Its Go client does not repeat a write.
    [Fact]
    public async Task Calls_DuringAnOutage_WaitForTheLeader()
    {
        using TestCluster cluster = await TestCluster.StartAsync(2, "--request-timeout", "1m");
        (TestNode left, TestNode paused) = (cluster.Nodes[0], cluster.Nodes[1]);
        using EtcdCaller etcd = new(new Uri(left.ClientAddress));
        paused.Pause();
        await cluster.HoldsAsync("it has no leader", async () => (await etcd.CallAsync(EtcdMethods.Status, new EmptyRequest())).Leader == 0);

        Task<long> put = etcd.PutAsync("k", "v");
        using var watch = etcd.Open(EtcdMethods.Watch);
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("k") } });

        Assert.True((await NextAsync(watch)).Created);
        Assert.Contains("etcdserver: no leader", (await etcd.CallAsync(EtcdMethods.Status, new EmptyRequest())).Errors!);
        Assert.Equal(200, (await left.Http.SendJsonAsync(HttpMethod.Get, "/health?serializable=true", null)).Status);
        Assert.Equal(503, (await left.Http.SendJsonAsync(HttpMethod.Get, "/health", null)).Status);
        paused.Resume();
        Assert.Equal(await put, Assert.Single((await NextAsync(watch)).Events!).Kv!.ModRevision);
    }
}
