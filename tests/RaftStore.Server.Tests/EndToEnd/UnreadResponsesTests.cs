using System.Net;
using System.Net.Sockets;
using System.Text;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Clients that send requests but do not read the responses.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Category", "Extended")]
public sealed class UnreadResponsesTests
{
    private const int ValueBytes = 100_000;

    [Theory]
    [InlineData("/v1/kv?prefix=long/")]
    [InlineData("/v1/kv/short")]
    public async Task UnreadResponses_NodeWithLittleMemory_KeepsServing(string target)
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
        await cluster.PutAsync(node, "short", new string('s', 30_000));
        for (int number = 0; number < 50; number++)
        {
            await cluster.PutAsync(node, $"long/{number}", new string('l', ValueBytes));
        }

        // Far more responses than the kernel can buffer for the node.
        byte[] requests = Encoding.ASCII.GetBytes(
            string.Concat(Enumerable.Repeat($"GET {target} HTTP/1.1\r\nHost: localhost\r\n\r\n", 400))
        );
        List<Socket> clients = [];
        try
        {
            foreach (int[] some in Enumerable.Range(0, 2000).Chunk(100))
            {
                Socket[] more =
                [
                    .. some.Select(_ => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)
                    {
                        ReceiveBufferSize = 4096,
                    }),
                ];
                clients.AddRange(more);
                await Task.WhenAll(more.Select(client => AskAsync(client, node.ClientPort, requests)));
            }

            // While the other clients are stalled, this write must not take too long, and the node must have enough
            // memory for it.
            string value = new('v', 200_000);
            await cluster.PutAsync(node, "honest", value);
            Assert.True(node.IsRunning, node.Output);
            Assert.DoesNotContain("Memory is nearly used up", node.Output);
        }
        finally
        {
            clients.ForEach(client => client.Dispose());
        }

        Assert.Equal(new string('l', ValueBytes), (await cluster.GetAsync(node, "long/0")).Value);
        Assert.Equal(term, await cluster.TermAsync());
    }

    private static async Task AskAsync(Socket client, int port, byte[] requests)
    {
        try
        {
            await client.ConnectAsync(IPAddress.Loopback, port);
            await client.SendAsync(requests);
        }
        catch (SocketException)
        {
            // The node closed the connection before everything was sent.
        }
    }
}
