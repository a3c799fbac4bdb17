using System.Net;
using RaftStore.Client;
using RaftStore.Etcd;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tests;

public sealed class SimulatedClusterTests
{
    [Fact]
    public void Key_WithATtlOfAMinute_IsSeenByAllApisUntilItExpires() => SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            await using RaftStoreClient client = cluster.Client();
            using HttpClient http = cluster.Http(cluster.Nodes[1]);
            RangeRequest range = new() { Key = "key"u8.ToArray() };
            await client.PutAsync("key", "value", new PutOptions { Ttl = TimeSpan.FromMinutes(1) });

            await cluster.DelayAsync(TimeSpan.FromSeconds(59));
            Assert.Equal("value", await http.GetStringAsync("/v1/kv/key"));
            Assert.Equal(1, (await cluster.Grpc().CallAsync(EtcdMethods.Range, range)).Count);

            await cluster.DelayAsync(TimeSpan.FromSeconds(3));
            using HttpResponseMessage expired = await http.GetAsync("/v1/kv/key");
            Assert.Equal(HttpStatusCode.NotFound, expired.StatusCode);
        });

    [Fact]
    public void Test_Throws_FailsWithItsException() =>
        Assert.Throws<FormatException>(() => SimulatedCluster.Run(nodes: 1, async cluster =>
            {
                await cluster.DelayAsync(TimeSpan.FromSeconds(1));
                throw new FormatException();
            }));

    [Fact]
    public void Condition_NeverHolds_FailsTheTest() =>
        Assert.Throws<SimulationFailureException>(() =>
            SimulatedCluster.Run(nodes: 1, cluster => cluster.UntilAsync(() => false))
        );
}
