using System.Net;
using System.Net.Sockets;
using System.Text;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Clients that start requests and never finish them.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Category", "Extended")]
public sealed class UnfinishedBodiesTests
{
    [Theory]
    [InlineData(2000, 130_000)]
    [InlineData(130, 1 << 20)]
    public async Task UnfinishedPuts_NodeWithLittleMemory_KeepsServing(int count, int valueBytes)
    {
        // Long elections, because this tests memory and not the speed of the machine.
        using var cluster = new LoopbackCluster(
            1,
            "--heartbeat-interval",
            "200ms",
            "--election-timeout-min",
            "8s",
            "--election-timeout-max",
            "10s"
        );
        TestNode node = cluster.Nodes[0];
        node.Start(["env", "DOTNET_GCHeapHardLimit=10000000"]);
        await cluster.AllReadyAsync();
        long term = await cluster.TermAsync();
        byte[] request = Encoding.ASCII.GetBytes(
            $"PUT /v1/kv/endless HTTP/1.1\r\nHost: localhost\r\nContent-Length: {valueBytes}\r\n\r\n{new string('x', valueBytes - 6)}"
        );
        List<Socket> clients = [];
        try
        {
            foreach (int[] some in Enumerable.Range(0, count).Chunk(100))
            {
                Socket[] more =
                [
                    .. some.Select(_ => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)),
                ];
                clients.AddRange(more);
                await Task.WhenAll(more.Select(client => BeginAsync(client, node.ClientPort, request)));
            }

            // This value is long enough to count towards the limit on unfinished bodies. The node must still accept it
            // while all the others are unfinished.
            string value = new('v', 200_000);
            await cluster.PutAsync(node, "honest", value);
            Assert.Equal(value, (await cluster.GetAsync(node, "honest")).Value);
        }
        finally
        {
            clients.ForEach(client => client.Dispose());
        }

        Assert.True(node.IsRunning, node.Output);
        Assert.Equal(term, await cluster.TermAsync());
        Assert.Null((await cluster.GetAsync(node, "endless")).Value);
    }

    private static async Task BeginAsync(Socket client, int port, byte[] request)
    {
        try
        {
            await client.ConnectAsync(IPAddress.Loopback, port);
            await client.SendAsync(request);
        }
        catch (SocketException)
        {
            // The node gave up before everything was sent.
        }
    }
}
