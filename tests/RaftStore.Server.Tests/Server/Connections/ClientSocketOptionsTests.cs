using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using RaftStore.Cluster.Overload;
using RaftStore.Server.Connections;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Connections;

public sealed class ClientSocketOptionsTests
{
    public ClientSocketOptionsTests() => Requires.Linux("it uses Linux's socket options");

    // Defect, found by the fuzzer of conversations: the request and its connection stayed until the node stopped.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task WaitingRequest_ClientSendsMoreAndLeaves_Ends(bool resets)
    {
        await using TestServer server = await TestServer.StartReadyAsync(("max-memory", "128MiB"));
        MemoryPool resident = server.Service<MemoryBudget>().Resident;
        using Socket client = new(SocketType.Stream, ProtocolType.Tcp)
        {
            LingerState = new LingerOption(enable: true, seconds: 0),
        };
        await client.ConnectAsync(server.BaseAddress.Host, server.BaseAddress.Port);
        await client.SendAsync("GET /v1/watch?key=a&progress=10m HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray());
        await client.ReceiveAsync(new byte[1000]);
        Assert.NotEqual(0, resident.ReservedBytes(MemoryUse.Watch));

        await client.SendAsync(new byte[25_000]);
        client.Shutdown(SocketShutdown.Send);
        if (resets)
        {
            client.Close();
        }

        await Eventually.HoldsAsync("the watch has ended", () => resident.ReservedBytes(MemoryUse.Watch) == 0);
    }

    [Fact]
    public async Task Connection_Accepted_IsProbedSeveralTimesBeforeItsTimeout()
    {
        using Socket listener = ClientSocketOptions.Listen(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        using TcpClient client = new();
        await client.ConnectAsync((IPEndPoint)listener.LocalEndPoint!);
        using Socket accepted = await listener.AcceptAsync();

        int idle = (int)accepted.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime)!;
        int interval = (int)accepted.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval)!;
        Assert.NotEqual(0, (int)accepted.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive)!);
        Assert.InRange(idle + (4 * interval), 1, ClientSocketOptions.StallTimeout.TotalSeconds);
    }

    // Defect: a client that left just after it had asked for a snapshot was logged as an internal error.
    [Fact]
    public void StallTimeout_ConnectionIsClosed_IsNoError()
    {
        Socket socket = new(SocketType.Stream, ProtocolType.Tcp);
        socket.Dispose();
        DefaultHttpContext context = new();
        context.Features.Set<IConnectionSocketFeature>(new Connection(socket));

        Assert.Null(Record.Exception(() => ClientSocketOptions.SetStallTimeout(context, TimeSpan.FromSeconds(1))));
    }

    private sealed record Connection(Socket Socket) : IConnectionSocketFeature;
}
