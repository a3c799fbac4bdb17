using Grpc.Core;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.EndToEnd.Tests.EtcdApi;

/// <summary>What a follower's clients are told, also while it has trouble.</summary>
public sealed class FollowerTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    private static readonly string[] Faults = ["--enable-fault-injection"];

    // Defect: 172 of 200 such reads missed the write. etcd 3.5.30 misses none.
    [Fact]
    public async Task SerializableRead_AfterAWriteThroughTheSameFollower_ShowsIt()
    {
        LoopbackCluster cluster = shared.Cluster;
        TestNode follower = await cluster.FollowerAsync();
        await cluster.HoldsAsync("the rules are upgraded", async () =>
            await LoopbackCluster.StatusNumberAsync(follower, "rulesVersion") > 1
        );
        using EtcdCaller etcd = new(follower.ClientUrl);

        await Concurrently.RunAsync(4, async client =>
        {
            for (int i = 0; i < 50; i++)
            {
                long revision = (await cluster.PutAsync(follower, $"k{client}", $"{i}")).Revision;
                RangeResponse read = await etcd.CallAsync(
                    EtcdMethods.Range,
                    new RangeRequest { Key = Bytes($"k{client}"), Serializable = true }
                );
                Assert.Equal(revision, read.Kvs?[0].ModRevision);
            }
        });
    }

    // A node that a stall has left without a quorum starts a watch at its own revision, so the series may be repeated.
    [Fact]
    public Task FirstWatchOfAStream_AfterAWriteThroughTheLeader_BeginsAfterIt() =>
        shared.Cluster.HoldsAsync("no watch begins too early", async () =>
        {
            TestNode leader = await shared.Cluster.LeaderAsync();
            using EtcdCaller etcd = new(new Uri((await shared.Cluster.FollowersAsync())[0].ClientAddress));
            bool holds = true;
            for (int i = 0; i < 50 && holds; i++)
            {
                using var stream = etcd.Open(EtcdMethods.Watch);
                long revision = (await shared.Cluster.PutAsync(leader, "watched", $"{i}")).Revision;
                await stream.CreateAsync(new WatchCreateRequest { Key = Bytes("watched") });
                holds = (await stream.NextAsync()).Header!.Revision >= revision;
            }

            return holds;
        });

    // Defect: the watches reported progress for ever, so no client moved to another node.
    [Fact]
    public async Task Watches_OnAFollowerWhoseDiskHangs_End()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3, Faults);
        TestNode leader = await cluster.LeaderAsync();
        TestNode hung = await cluster.FollowerAsync();
        using EtcdCaller etcd = new(hung.ClientUrl);
        using var grpc = etcd.Open(EtcdMethods.Watch);
        await grpc.CreateAsync(new WatchCreateRequest { Key = Bytes("k") });
        Assert.True((await grpc.NextAsync()).Created);
        using HttpClient http = new();
        using StreamReader events = new(await http.GetStreamAsync($"{hung.ClientAddress}/v1/watch?key=k&progress=10m"));

        await InjectAsync(hung, """{"stallLogMs":60000}""");
        for (int i = 0; i < 16; i++)
        {
            await cluster.PutAsync(leader, $"other/{i}", new string('x', 1 << 20));
        }

        RpcException end = await Assert.ThrowsAsync<RpcException>(() => grpc.NextAsync());
        Assert.Equal(StatusCode.Unavailable, end.StatusCode);
        Assert.Contains("does not keep up", end.Status.Detail);
        Assert.StartsWith("event: progress", await events.ReadToEndAsync().WaitAsync(Eventually.Deadline));
    }

    private static async Task InjectAsync(TestNode node, string faults)
    {
        (int status, string body) = await node.Http.SendJsonAsync(HttpMethod.Post, "/v1/faults", faults);
        Assert.True(status == 200, body);
    }
}
