using System.Net;
using System.Net.Sockets;
using System.Text;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Foreign nodes and oversize requests change nothing.</summary>
public sealed class BadInputTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    [Fact]
    public async Task RandomBytes_OnBothPorts_ChangeNothing()
    {
        LoopbackCluster cluster = shared.Cluster;
        TestNode leader = await cluster.LeaderAsync();
        long term = await cluster.TermAsync();
        var random = new Random(7);

        for (int round = 0; round < 40; round++)
        {
            byte[] garbage = new byte[random.Next(1, 5000)];
            random.NextBytes(garbage);
            foreach (TestNode node in cluster.Nodes)
            {
                await SendAndDropAsync(node.PeerPort, garbage);
                await SendAndDropAsync(node.ClientPort, garbage);
            }
        }

        await ServesAsBeforeAsync(cluster, leader, term);
    }

    [Fact]
    public async Task HugeLengths_OnThePeerPort_ChangeNothing()
    {
        LoopbackCluster cluster = shared.Cluster;
        TestNode leader = await cluster.LeaderAsync();
        long term = await cluster.TermAsync();

        foreach (uint length in new uint[] { 0, 1, 15, 16, 0x7fff_ffff, 0x8000_0000, 0xffff_ffff })
        {
            byte[] start = new byte[64];
            BitConverter.TryWriteBytes(start, length);
            BitConverter.TryWriteBytes(start.AsSpan(4), length);
            await SendAndDropAsync(leader.PeerPort, start);
        }

        await ServesAsBeforeAsync(cluster, leader, term);
    }

    [Fact]
    public async Task UnknownNode_OnThePeerPort_ChangesNothing()
    {
        LoopbackCluster cluster = shared.Cluster;
        TestNode leader = await cluster.LeaderAsync();
        long term = await cluster.TermAsync();
        string peer = $"127.0.0.1:{Ports.Next()}";

        // It claims to be bootstrapping a cluster with two of the nodes, which belong to another one.
        using var foreign = Launchers.Any.Start([
            "--name",
            "n9",
            "--data",
            Path.Combine(cluster.Directory, "n9"),
            "--listen",
            $"http://127.0.0.1:{Ports.Next()}",
            "--peer-listen",
            peer,
            "--cluster",
            $"n9={peer},{cluster.InitialMembers}",
        ]);
        for (int i = 0; i < 100; i++)
        {
            await cluster.PutAsync(cluster.Nodes[i % 3], "k", $"v{i}");
        }

        await ServesAsBeforeAsync(cluster, leader, term);
    }

    [Fact]
    public async Task Body_Of100MB_IsRefusedByEveryNode()
    {
        LoopbackCluster cluster = shared.Cluster;
        TestNode leader = await cluster.LeaderAsync();
        long term = await cluster.TermAsync();
        byte[] body = new byte[100_000_000];

        foreach (TestNode node in cluster.Nodes)
        {
            (string statusLine, long sent) = await UploadAsync(node.ClientPort, body);
            Assert.StartsWith("HTTP/1.1 413 ", statusLine);
            Assert.True(sent < body.Length, "the node read all of it before it refused");
        }

        Assert.Null((await cluster.GetAsync(leader, "big")).Value);
        await ServesAsBeforeAsync(cluster, leader, term);
    }

    private static async Task ServesAsBeforeAsync(LoopbackCluster cluster, TestNode leader, long term)
    {
        await cluster.AllReadyAsync();
        Assert.Equal((leader.Name, term), ((await cluster.LeaderAsync()).Name, await cluster.TermAsync()));
        foreach (TestNode node in cluster.Nodes)
        {
            Assert.True(node.IsRunning, $"{node.Name} ended:\n{node.Output}");
            await cluster.PutAsync(node, "after", node.Name);
            Assert.Equal(node.Name, (await cluster.GetAsync(node, "after")).Value);
        }
    }

    private static async Task SendAndDropAsync(int port, byte[] bytes)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, port);
        try
        {
            await socket.SendAsync(bytes);
        }
        catch (SocketException)
        {
            // The node closed the connection before everything was sent, which is a good enough response.
        }
    }

    /// <summary>Sends a request with a body while reading, as a client must to see a refusal.</summary>
    private static async Task<(string StatusLine, long Sent)> UploadAsync(int port, byte[] body)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, port);
        string head = $"PUT /v1/kv/big HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nContent-Length: {body.Length}\r\n\r\n";
        await socket.SendAsync(Encoding.ASCII.GetBytes(head));
        byte[] response = new byte[4096];
        Task<int> receiving = socket.ReceiveAsync(response);
        long sent = 0;
        try
        {
            while (sent < body.Length && !receiving.IsCompleted)
            {
                sent += await socket.SendAsync(body.AsMemory((int)sent, Math.Min(64 << 10, body.Length - (int)sent)));
            }
        }
        catch (SocketException)
        {
            // The node stopped listening; its response has been received or is on its way.
        }

        string text = Encoding.ASCII.GetString(response, 0, await receiving);
        return (text.Split('\r')[0], sent);
    }
}
