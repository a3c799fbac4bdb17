using RaftStore.Testing.Network;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Followers that missed a part of the log.</summary>
public sealed class LaggingFollowerTests
{
    [Fact]
    public async Task Follower_DownForAWhile_CatchesUpFromTheLog()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode follower = await cluster.FollowerAsync();
        follower.Kill();
        TestNode other = cluster.Nodes.First(node => node != follower);
        for (int i = 0; i < 50; i++)
        {
            await cluster.PutAsync(other, $"k{i}", $"v{i}");
        }

        follower.Start();

        await cluster.HoldsAsync($"{follower.Name} has the last write", async () =>
            (await follower.Http.GetAsync("k49", "stale")).Value == "v49"
        );
        Assert.Equal("v0", (await follower.Http.GetAsync("k0", "stale")).Value);
    }

    // A leader keeps 64 MiB in memory.
    [Fact]
    [Trait("Category", "Extended")]
    public async Task Follower_FrozenForLong_CatchesUpFromTheLogDuringWrites()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        TestNode leader = await cluster.LeaderAsync();
        TestNode follower = cluster.Nodes.First(node => node != leader);
        string filling = new('x', 1_000_000);
        follower.Pause();
        for (int i = 0; i < 90; i++)
        {
            await cluster.PutAsync(leader, $"k{i % 10}", $"{i}{filling}");
        }

        follower.Resume();

        int more = 0;
        await cluster.HoldsAsync($"{follower.Name} has nearly caught up with the writes", async () =>
        {
            await cluster.PutAsync(leader, "more", $"{more++}{filling}");
            return await LoopbackCluster.StatusNumberAsync(follower, "appliedIndex")
                >= await LoopbackCluster.StatusNumberAsync(leader, "appliedIndex") - 2;
        });
        Assert.Equal(0, await LoopbackCluster.StatusNumberAsync(follower, "snapshotIndex"));
        Assert.StartsWith("89x", (await follower.Http.GetAsync("k9", "stale")).Value);
    }

    [Fact]
    public async Task Follower_BehindASlowLink_GetsEverythingOnce()
    {
        // After an election or a reconnect, resending is right. A busy machine must not cause either.
        using var cluster = new LoopbackCluster(Launchers.Any, 3, LoopbackCluster.LongTimeouts);
        TestNode follower = cluster.Nodes[2];
        PacedLink link = new(bytesPerSecond: 1_250_000);
        using TcpRelay relay = new(Ports.Next(), follower.PeerPort, link, receiveBufferBytes: PacedLink.ChunkBytes);
        follower.PeerAdvertise = relay.Address.ToString();
        foreach (TestNode node in cluster.Nodes)
        {
            node.Start();
        }

        await cluster.AllReadyAsync();
        TestNode leader = await cluster.LeaderAsync();
        if (leader == follower)
        {
            // n1 may not have caught up yet.
            await cluster.HoldsAsync("n1 takes over", async () =>
                (
                    await cluster
                        .Nodes[0]
                        .Http.SendJsonAsync(HttpMethod.Post, "/v1/cluster/transfer", "{\"to\":\"n1\"}")
                ).Status == 200
            );
            leader = await cluster.LeaderAsync(otherThan: follower);
        }

        long sentBefore = link.PacedBytes;
        const int values = 8;
        string filling = new('x', 1_000_000);
        for (int i = 0; i < values; i++)
        {
            await cluster.PutAsync(leader, $"k{i}", filling);
        }

        await cluster.PutAsync(leader, "last", "here");
        await cluster.HoldsAsync($"{follower.Name} has the last write", async () =>
            (await follower.Http.GetAsync("last", "stale")).Value == "here"
        );

        Assert.InRange(link.PacedBytes - sentBefore, values * filling.Length, 1.3 * values * filling.Length);
    }

    [Fact]
    public async Task Follower_BehindTheOldestEntry_CatchesUpBySnapshot()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            3,
            "--snapshot-log-size",
            "1048576"
        );
        TestNode follower = await cluster.FollowerAsync();
        TestNode[] others = [.. cluster.Nodes.Where(node => node != follower)];
        await cluster.PutAsync(others[0], "first", "before");
        await cluster.HoldsAsync($"{follower.Name} has the first write", async () =>
            (await follower.Http.GetAsync("first", "stale")).Value == "before"
        );
        follower.Kill();
        string filling = new('x', 64 << 10);
        int written = 0;
        foreach (TestNode node in others)
        {
            await cluster.HoldsAsync($"{node.Name} has a snapshot beyond 1 MiB of log", async () =>
            {
                for (int i = 0; i < 8; i++, written++)
                {
                    await cluster.PutAsync(others[0], $"k{written % 40}", $"{written}{filling}");
                }

                return await LoopbackCluster.StatusNumberAsync(node, "snapshotIndex") > 0;
            });
        }

        // After a restart they have in memory only what came after their snapshots, and the follower is further behind
        // than that.
        foreach (TestNode node in others)
        {
            node.Kill();
        }

        foreach (TestNode node in others)
        {
            node.Start();
        }

        await cluster.AllReadyAsync();
        await cluster.PutAsync(others[0], "last", "after");
        follower.Start();

        await cluster.HoldsAsync($"{follower.Name} has the last write", async () =>
            (await follower.Http.GetAsync("last", "stale")).Value == "after"
        );
        Assert.True(
            await LoopbackCluster.StatusNumberAsync(follower, "snapshotIndex") > 0,
            $"it caught up without a snapshot\n{cluster.Logs}"
        );
        Assert.Equal("before", (await follower.Http.GetAsync("first", "stale")).Value);
        for (int key = 0; key < Math.Min(written, 40); key++)
        {
            NodeResponse leaders = await cluster.GetAsync(others[1], $"k{key}");
            NodeResponse own = await follower.Http.GetAsync($"k{key}", "stale");
            Assert.Equal((leaders.ModRevision, leaders.Value), (own.ModRevision, own.Value));
        }
    }
}
