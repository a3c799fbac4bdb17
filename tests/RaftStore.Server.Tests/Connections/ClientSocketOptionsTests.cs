using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using RaftStore.Server.Connections;

namespace RaftStore.Server.Tests.Connections;

public sealed class ClientSocketOptionsTests
{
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
