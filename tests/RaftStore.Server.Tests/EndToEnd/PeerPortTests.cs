using System.Globalization;
using System.Net.Sockets;

namespace RaftStore.EndToEnd.Tests;

/// <summary>What anyone who knows the cluster's id, which is not secret, can do on the peer port.</summary>
public sealed class PeerPortTests
{
    private const long HighestTerm = 1L << 60;
    private const byte PreVoteResponse = 2,
        VoteRequest = 3,
        Heartbeat = 7,
        TimeoutNow = 13;

    [Fact]
    public async Task HighestTerm_FromANonMember_IsIgnored()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            3,
            LoopbackCluster.LongTimeouts
        );
        await cluster.PutAsync(cluster.Nodes[0], "k", "v");
        TestNode leader = await cluster.LeaderAsync();
        long term = await cluster.TermAsync();
        ulong id = await ClusterIdAsync(leader);

        for (uint target = 1; target <= 3; target++)
        {
            TestNode node = cluster.Nodes[(int)target - 1];
            using RawPeerConnection nonMember = await RawPeerConnection.ConnectAsync(
                node,
                target,
                id,
                77,
                "nobody",
                RawPeerConnection.Control
            );
            foreach (long named in (long[])[HighestTerm, term + 1, term])
            {
                await nonMember.SendAsync(VoteRequest, named, 1L << 50, term);
                await nonMember.SendAsync(Heartbeat, named, 0, 1, -1, 0, 0);
                await nonMember.SendAsync(TimeoutNow, named);
            }

            // The real member reconnects, which closes the impostor's connection. If that comes first, the impostor
            // tries again.
            uint other = (target % 3) + 1;
            await Eventually.HoldsAsync("the impostor has sent its messages", async () =>
            {
                using RawPeerConnection impostor = await RawPeerConnection.ConnectAsync(
                    node,
                    target,
                    id,
                    other,
                    $"n{other}",
                    RawPeerConnection.Control,
                    cluster.Nodes[(int)other - 1].PeerPort
                );
                try
                {
                    await impostor.SendAsync(VoteRequest, HighestTerm, 1L << 50, term);
                    await impostor.SendAsync(Heartbeat, HighestTerm, 0, 1, -1, 0, 0);
                    return true;
                }
                catch (SocketException)
                {
                    return false;
                }
            });
        }

        for (int i = 0; i < 30; i++)
        {
            await cluster.PutAsync(cluster.Nodes[i % 3], "k", $"v{i}");
        }

        Assert.Equal((leader.Name, term), ((await cluster.LeaderAsync()).Name, await cluster.TermAsync()));

        leader.Kill();
        TestNode next = await cluster.LeaderAsync(otherThan: leader);
        await cluster.PutAsync(next, "k", "after");
        Assert.InRange(await LoopbackCluster.StatusNumberAsync(next, "term"), term + 1, term + 100);
    }

    // 45 connections that announced 16 MiB each took 730 MB, which killed a node with a limit of 256 MiB.
    [Fact]
    [Trait("Category", "Processes")]
    public async Task LongFrames_AnnouncedButNotSent_UseLittleMemory()
    {
        using var cluster = new LoopbackCluster(1);
        TestNode node = cluster.Nodes[0];
        node.Start(["env", "DOTNET_GCHeapHardLimit=10000000"]);
        await cluster.AllReadyAsync();
        ulong id = await ClusterIdAsync(node);
        long before = await HeapBytesAsync(node);
        List<RawPeerConnection> nonMembers = [];
        try
        {
            for (uint i = 0; i < 45; i++)
            {
                byte channel = (byte)(RawPeerConnection.Control + (i % 3));
                RawPeerConnection nonMember = await RawPeerConnection.ConnectAsync(
                    node,
                    1,
                    id,
                    100 + (i / 3),
                    $"nobody{i / 3}",
                    channel
                );
                nonMembers.Add(nonMember);
                await nonMember.AnnounceAsync(channel == RawPeerConnection.Bulk ? 16 << 20 : 4 << 20);
            }

            await cluster.PutAsync(node, "k", "v");
            Assert.InRange(await HeapBytesAsync(node) - before, long.MinValue, 60_000_000);
        }
        finally
        {
            nonMembers.ForEach(nonMember => nonMember.Dispose());
        }

        Assert.True(node.IsRunning, node.Output);
    }

    private static async Task<ulong> ClusterIdAsync(TestNode node) =>
        ulong.Parse(
            (await node.Http.JsonAsync("/v1/cluster"))!.Value.Text("clusterId")!,
            NumberStyles.HexNumber,
            CultureInfo.InvariantCulture
        );

    private static async Task<long> HeapBytesAsync(TestNode node) =>
        (await node.Http.JsonAsync("/v1/status"))!.Value.GetProperty("memory").Number("usedBytes");
}
