using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Simulation;
using RaftStore.Simulation.Http;
using RaftStore.Simulation.Machines;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.EndToEnd.Tests.EtcdApi;

/// <summary>What etcd's clients get from a node without a majority.</summary>
public sealed class NoLeaderTests
{
    [Fact]
    public async Task Node_WithoutALeader_ServesOnlyCallsThatNeedNoLeader()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 2);
        TestNode left = cluster.Nodes[0];
        await cluster.PutAsync(left, "k", "v");
        await cluster.GetAsync(left, "k");
        cluster.Nodes[1].Kill();
        using EtcdCaller etcd = new(left.ClientUrl);
        await cluster.HoldsAsync("it has no leader", async () =>
            (await etcd.CallAsync(EtcdMethods.Status, new EmptyRequest())).Leader == 0
        );
        RequestOp stale = new()
        {
            RequestRange = new RangeRequest { Key = Bytes("k"), Serializable = true },
        };
        RequestOp linearizable = new() { RequestRange = new RangeRequest { Key = Bytes("k") } };

        TxnResponse read = await etcd.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = [stale] });

        Assert.Equal("v", Text(read.Responses![0].ResponseRange!.Kvs![0].Value));
        Assert.Equal(
            StatusCode.Unavailable,
            (
                await etcd.RefusalAsync(EtcdMethods.Txn, new TxnRequest { Success = [stale], Failure = [linearizable] })
            ).Code
        );
        WatchRequest watch = new()
        {
            CreateRequest = new WatchCreateRequest { Key = Bytes("k"), StartRevision = 1 },
        };
        Assert.Equal(
            "etcdserver: no leader",
            (await etcd.RefusalAsync(EtcdMethods.Watch, watch, [new("hasleader", "true")])).Message
        );
        using HttpClient gateway = new() { DefaultRequestHeaders = { { "Grpc-Metadata-hasleader", "true" } } };
        Assert.Equal(
            503,
            (int)(await gateway.PostAsync(new Uri(left.ClientUrl, "/v3/watch"), new StringContent("{}"))).StatusCode
        );

        using var progress = etcd.Open(EtcdMethods.Watch);
        await progress.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new() });
        Assert.Equal(read.Header!.Revision, (await progress.NextAsync()).Header!.Revision);
        Assert.Equal(
            read.Header.Revision,
            (await etcd.CallAsync(EtcdMethods.LeaseLeases, new LeaseLeasesRequest())).Header!.Revision
        );
    }

    // As etcd 3.5.30 does. Its Go client does not repeat a write.
    [Fact]
    public void Calls_DuringAnOutage_WaitForTheLeader() =>
        SimulatedCluster.Run(
            nodes: 2,
            flags => flags with { RequestTimeoutMs = 60_000 },
            async cluster =>
            {
                GrpcCaller etcd = cluster.Grpc();
                using HttpClient http = cluster.Http();
                SimulatedMachine paused = cluster.Nodes[1];
                paused.Pause();
                await cluster.UntilAsync(async () =>
                    (await etcd.CallAsync(EtcdMethods.Status, new EmptyRequest())).Leader == 0
                );

                Task<PutResponse> put = etcd.CallAsync(
                    EtcdMethods.Put,
                    new PutRequest { Key = Bytes("k"), Value = Bytes("v") }
                );
                using var watch = etcd.Open(
                    EtcdMethods.Watch,
                    new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("k") } }
                );

                Assert.True((await watch.ReadAsync())!.Created);
                Assert.Contains(
                    "etcdserver: no leader",
                    (await etcd.CallAsync(EtcdMethods.Status, new EmptyRequest())).Errors!
                );
                Assert.Equal(200, (int)(await http.GetAsync("/health?serializable=true")).StatusCode);
                Assert.Equal(503, (int)(await http.GetAsync("/health")).StatusCode);
                paused.Resume();
                Assert.Equal(
                    (await put).Header!.Revision,
                    Assert.Single((await watch.ReadAsync())!.Events!).Kv!.ModRevision
                );
            }
        );
}
