using System.Text.Json;

namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// Initial members with empty directories form one cluster, and what one node accepts, every node has.
/// </summary>
public sealed class BootstrapTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(5)]
    public async Task InitialMembers_StartedTogether_AgreeOnALeader(int size)
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, size);
        var clusterIds = new HashSet<string?>();

        foreach (TestNode node in cluster.Nodes)
        {
            JsonElement view = default;
            await cluster.HoldsAsync($"{node.Name} names the leader", async () =>
            {
                view = await node.Http.JsonAsync("/v1/cluster") ?? default;
                return view.ValueKind == JsonValueKind.Object
                    && view.Text("leader") == (await cluster.LeaderAsync()).Name;
            });
            clusterIds.Add(view.Text("clusterId"));
            Assert.Equal(
                cluster.Nodes.Select(member => member.Name),
                view.Items("members").Select(member => member.Text("name"))
            );
        }

        Assert.Single(clusterIds);
    }

    [Fact]
    public async Task InitialMember_BeforeTheOthersStart_IsAliveButNotReady()
    {
        using var cluster = new LoopbackCluster(Launchers.Any, 3);
        cluster.Nodes[0].Start();
        cluster.Nodes[1].Start();

        await cluster.HoldsAsync("the first initial member is alive", async () =>
            (await cluster.Nodes[0].Http.JsonAsync("/v1/status")) is not null
            || (await cluster.Nodes[0].Http.PutAsync("k", "v")).Status == 503
        );
        NodeResponse write = await cluster.Nodes[0].Http.PutAsync("k", "early");
        Assert.Equal((Outcome.NotApplied, 503), (write.Outcome, write.Status));

        cluster.Nodes[2].Start();
        await cluster.AllReadyAsync();
        Assert.Null((await cluster.GetAsync(cluster.Nodes[1], "k")).Value);
    }

    [Fact]
    public async Task Write_ThroughEachNode_IsReadOnEveryOther()
    {
        LoopbackCluster cluster = shared.Cluster;

        foreach (TestNode writer in cluster.Nodes)
        {
            await cluster.PutAsync(writer, $"by/{writer.Name}", $"written through {writer.Name}");
            foreach (TestNode reader in cluster.Nodes)
            {
                Assert.Equal(
                    $"written through {writer.Name}",
                    (await cluster.GetAsync(reader, $"by/{writer.Name}")).Value
                );
            }
        }
    }

    [Fact]
    public async Task Cluster_StoppedAndStarted_KeepsItsData()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        for (int i = 0; i < 20; i++)
        {
            await cluster.PutAsync(cluster.Nodes[i % 3], $"k{i}", $"v{i}");
        }

        foreach (TestNode node in cluster.Nodes)
        {
            Assert.Equal(0, await node.StopAsync());
        }

        foreach (TestNode node in cluster.Nodes)
        {
            node.Start();
        }

        await cluster.AllReadyAsync();
        for (int i = 0; i < 20; i++)
        {
            Assert.Equal($"v{i}", (await cluster.GetAsync(cluster.Nodes[(i + 1) % 3], $"k{i}")).Value);
        }
    }
}
