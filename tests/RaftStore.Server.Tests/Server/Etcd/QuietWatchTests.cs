using System.Net;
using RaftStore.Client;
using RaftStore.Etcd;
using RaftStore.Simulation;
using RaftStore.Simulation.Http;
using RaftStore.Simulation.Machines;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>
/// A watch resumes from the last revision that it heard of, which the store may have compacted by itself since. etcd
/// would still have it, and nextcloud-spreed-signaling 2.0.2 never lists its keys again.
/// </summary>
public sealed class QuietWatchTests
{
    [Fact]
    public void Resume_OnARestartedFollowerWithUnchangedKeys_GetsTheLaterChanges() =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            await using RaftStoreClient store = await KeepLittleHistoryAsync(cluster);
            long seen = (await store.PutAsync("backends/a", "1")).Revision;
            await DropHistoryAsync(store, seen);
            SimulatedMachine follower = cluster.Nodes.First(node => node != cluster.Leader);
            follower.Kill("restarted");
            follower.Start();
            long missed = (await store.PutAsync("backends/b", "2")).Revision;
            await cluster.DelayAsync(TimeSpan.FromSeconds(5));

            using var watch = cluster.Grpc(follower).Open(EtcdMethods.Watch, WatchBackends(after: seen));

            Assert.True((await watch.ReadAsync())!.Created);
            Assert.Equal(missed, Assert.Single((await watch.ReadAsync())!.Events!).Kv!.ModRevision);
            long later = (await store.PutAsync("backends/c", "3")).Revision;
            Assert.Equal(later, Assert.Single((await watch.ReadAsync())!.Events!).Kv!.ModRevision);
        });

    // What etcd's Go client does in Campaign and Mutex.Lock.
    [Fact]
    public void Resume_OfACandidateWhoseRivalHasLeft_SeesTheLeaderResign() =>
        SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            const string Election = "/services/billing/production/leader/";
            await using RaftStoreClient store = await KeepLittleHistoryAsync(cluster);
            await store.PutAsync(Election + "a", "leads");
            long seen = (await store.PutAsync(Election + "b", "waits")).Revision;
            await store.PutAsync(Election + "c", "joins and leaves");
            await store.DeleteAsync(Election + "c");
            await DropHistoryAsync(store, seen);

            WatchCreateRequest leader = new() { Key = Bytes(Election + "a"), StartRevision = seen };
            using var watch = cluster.Grpc().Open(EtcdMethods.Watch, new WatchRequest { CreateRequest = leader });

            Assert.True((await watch.ReadAsync())!.Created);
            long resigned = (await store.DeleteAsync(Election + "a")).Revision;
            Assert.Equal(resigned, Assert.Single((await watch.ReadAsync())!.Events!).Kv!.ModRevision);
        });

    [Theory]
    [InlineData("put")]
    [InlineData("delete")]
    [InlineData("put and delete")]
    [InlineData("expiry")]
    [InlineData("compaction")]
    public void Resume_AfterADroppedChangeOrACompaction_IsCompacted(string change) =>
        SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            await using RaftStoreClient store = await KeepLittleHistoryAsync(cluster);
            GrpcCaller etcd = cluster.Grpc();
            TimeSpan ttl = TimeSpan.FromSeconds(60);
            long seen = (await store.PutAsync("backends/a", "1", ttl)).Revision;
            switch (change)
            {
                case "put":
                    await store.PutAsync("backends/b", "2");
                    break;
                case "delete":
                    await store.DeleteAsync("backends/a");
                    break;
                case "put and delete":
                    await store.PutAsync("backends/b", "2");
                    await store.DeleteAsync("backends/b");
                    break;
                case "expiry":
                    await cluster.DelayAsync(2 * ttl);
                    break;
                default:
                    await store.PutAsync("other", "1");
                    long revision = (await store.PutAsync("other", "2")).Revision;
                    await etcd.CallAsync(EtcdMethods.Compact, new CompactionRequest { Revision = revision });
                    break;
            }

            await DropHistoryAsync(store, seen);
            using var watch = etcd.Open(EtcdMethods.Watch, WatchBackends(after: seen));

            Assert.True((await watch.ReadAsync())!.Created);
            WatchResponse ended = (await watch.ReadAsync())!;
            Assert.True(ended.Canceled);
            Assert.True(ended.CompactRevision > seen + 2);
        });

    [Fact]
    public void Resume_OverHttp_IsRefusedAtOnce() => SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            await using RaftStoreClient store = await KeepLittleHistoryAsync(cluster);
            long seen = (await store.PutAsync("backends/a", "1")).Revision;
            await DropHistoryAsync(store, seen);

            using HttpClient http = cluster.Http();
            using HttpResponseMessage refusal = await http.GetAsync(
                $"/v1/watch?prefix=backends/&from_revision={seen + 1}"
            );

            Assert.Equal(HttpStatusCode.Gone, refusal.StatusCode);
        });

    private static async Task<RaftStoreClient> KeepLittleHistoryAsync(SimulatedCluster cluster)
    {
        RaftStoreClient store = cluster.Client();
        await store.Maintenance.ChangeSettingsAsync(
            new Dictionary<string, string> { ["historyAge"] = "1ms", ["historyRevisionsMin"] = "5" }
        );
        return store;
    }

    /// <summary>Puts and deletes other keys, until the revision is far behind the history.</summary>
    private static async Task DropHistoryAsync(RaftStoreClient store, long revision)
    {
        for (int i = 0; i < 20; i++)
        {
            await store.PutAsync($"sessions/{i}", "");
            await store.DeleteAsync($"sessions/{i}");
        }

        RaftStoreException refusal = await Assert.ThrowsAsync<RaftStoreException>(() =>
            store.GetAsync("backends/a", new ReadOptions { Revision = revision + 10 })
        );
        Assert.Equal(RaftStoreErrorCode.Compacted, refusal.Code);
    }

    private static WatchRequest WatchBackends(long after) =>
        new()
        {
            CreateRequest = new WatchCreateRequest
            {
                Key = Bytes("backends/"),
                RangeEnd = Bytes("backends0"),
                StartRevision = after + 1,
            },
        };
}
