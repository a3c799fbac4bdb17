using System.Net;
using System.Net.Sockets;
using System.Text;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Connections on which nothing more happens.</summary>
public sealed class StalledClientTests
{
    // Defect: it waited for them until the shutdown's timeout. That is ten minutes here, so the test ends only if it
    // does not.
    [Theory]
    [InlineData("")]
    [InlineData("PR")]
    public async Task Shutdown_ConnectionWithoutARequest_DoesNotWaitForIt(string sent)
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1, "--request-timeout", "10m");
        TestNode node = cluster.Nodes[0];
        using Socket silent = await ConnectAsync(node.ClientPort, sent);
        await cluster.PutAsync(node, "k", "v");

        node.Server.Terminate();

        Assert.Equal(0, await node.Server.ExitCodeAsync(TimeSpan.FromMinutes(1)));
    }

    [Theory]
    [InlineData("")]
    [InlineData("PING\r\n")]
    [InlineData("GET / HTTP/1.1\r\nHost: x\r\n\r\n")]
    public async Task PeerPort_OtherProtocol_IsClosed(string sent)
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        using Socket socket = await ConnectAsync(cluster.Nodes[0].PeerPort, sent);

        using CancellationTokenSource deadline = new(Eventually.Deadline);
        while (await socket.ReceiveAsync(new byte[1024], deadline.Token) > 0) { }

        await cluster.HoldsAsync("it is logged", () =>
            Task.FromResult(cluster.Logs.Contains($"{socket.LocalEndPoint}"))
        );
    }

    private static async Task<Socket> ConnectAsync(int port, string sent)
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, port);
        await socket.SendAsync(Encoding.ASCII.GetBytes(sent));
        return socket;
    }
}
