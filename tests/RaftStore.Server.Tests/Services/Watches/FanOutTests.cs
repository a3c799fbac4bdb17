using RaftStore.Client;
using RaftStore.Etcd;
using RaftStore.Simulation;
using RaftStore.Simulation.Http;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Services.Tests.Watches;

/// <summary>Changes for a thousand watches, in virtual time. A batch of theirs would last 200 ms.</summary>
public sealed class FanOutTests
{
    private const int Crowd = 1000;

    private static readonly TimeSpan Prompt = TimeSpan.FromMilliseconds(100);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Change_JustAfterOneForACrowd_ArrivesAtOnce(bool crowdHasOwnRanges) =>
        SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            await using RaftStoreClient store = cluster.Client();
            using var crowd = await WatchAsync(cluster, "crowd", Crowd, crowdHasOwnRanges);
            using var lone = await WatchAsync(cluster, "lone", 1);
            for (int round = 0; round < 3; round++)
            {
                DateTimeOffset began = cluster.TimeOfDay;
                long revision = (await store.PutAsync("crowd", $"{round}")).Revision;
                Assert.All(await ReadAsync(crowd, Crowd), seen => Assert.Equal([revision], seen));

                revision = (await store.PutAsync("lone", $"{round}")).Revision;
                Assert.Equal([revision], Assert.Single(await ReadAsync(lone, 1)));
                Assert.InRange(cluster.TimeOfDay - began, TimeSpan.Zero, Prompt);
            }
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Changes_ThatKeepComing_ReachTheWholeCrowdInOrderAndDelayNobodyElse(bool crowdHasOwnRanges) =>
        SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            await using RaftStoreClient store = cluster.Client();
            using var crowd = await WatchAsync(cluster, "crowd", Crowd, crowdHasOwnRanges);
            using var lone = await WatchAsync(cluster, "lone", 1);
            PutResult[] puts = await FloodAsync(store, "crowd");

            DateTimeOffset began = cluster.TimeOfDay;
            await store.PutAsync("lone", "1");
            await ReadAsync(lone, 1);

            Assert.InRange(cluster.TimeOfDay - began, TimeSpan.Zero, Prompt);
            List<long>[] seen = await ReadAsync(crowd, Crowd * puts.Length);
            Assert.Equal(Crowd, seen.Length);
            Assert.All(seen, revisions => Assert.Equal(puts.Select(put => put.Revision).Order(), revisions));
        });

    [Fact]
    public void Change_ForAFewWhoseRangeHasACrowdsBusyKey_ArrivesAtOnce() =>
        SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            const int Few = 9;
            await using RaftStoreClient store = cluster.Client();
            using var crowd = await WatchAsync(cluster, "app/busy", Crowd);
            using var few = await WatchAsync(cluster, "app/", Few, end: "app0");
            PutResult[] puts = await FloodAsync(store, "app/busy");

            DateTimeOffset began = cluster.TimeOfDay;
            long revision = (await store.PutAsync("app/quiet", "1")).Revision;

            Assert.All(await ReadAsync(few, Few * (puts.Length + 1)), seen => Assert.Equal(revision, seen[^1]));
            Assert.InRange(cluster.TimeOfDay - began, TimeSpan.Zero, Prompt);
        });

    /// <summary>Several writers are out of step, so changes arrive during a round, and the next round waits.</summary>
    private static async Task<PutResult[]> FloodAsync(RaftStoreClient store, string key)
    {
        List<PutResult> puts = [];
        await Task.WhenAll(Enumerable.Range(0, 4).Select(WriteAsync));
        return [.. puts];

        async Task WriteAsync(int writer)
        {
            for (int i = 0; i < 5; i++)
            {
                puts.Add(await store.PutAsync(key, $"{writer}"));
            }
        }
    }

    private static async Task<GrpcStream<WatchRequest, WatchResponse>> WatchAsync(
        SimulatedCluster cluster,
        string key,
        int count,
        bool hasOwnRanges = false,
        string end = ""
    )
    {
        var stream = cluster.Grpc().Open(EtcdMethods.Watch, Create(0));
        for (int i = 1; i <= count; i++)
        {
            Assert.True((await stream.ReadAsync())!.Created);
            if (i < count)
            {
                stream.Write(Create(i));
            }
        }

        return stream;

        WatchRequest Create(int number) =>
            new()
            {
                CreateRequest = new() { Key = Bytes(key), RangeEnd = Bytes(hasOwnRanges ? $"{key}{number}" : end) },
            };
    }

    /// <returns>The revisions of each watch.</returns>
    private static async Task<List<long>[]> ReadAsync(GrpcStream<WatchRequest, WatchResponse> stream, int events)
    {
        List<(long Watch, long Revision)> seen = [];
        while (seen.Count < events)
        {
            WatchResponse response = (await stream.ReadAsync())!;
            seen.AddRange(response.Events!.Select(one => (response.WatchId, one.Kv!.ModRevision)));
        }

        return [.. seen.GroupBy(one => one.Watch, one => one.Revision).Select(revisions => revisions.ToList())];
    }
}
