using System.Net;
using System.Net.Sockets;
using System.Text;
using RaftStore.Server.Connections;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary>Settings that need a server of their own.</summary>
public sealed class OwnServerTests
{
    [Fact]
    public async Task RateLimit_Exceeded_Is429ExceptForProbes()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("rate-limit", "3"));

        HttpResponseMessage? limited = null;
        await Eventually.HoldsAsync("eight requests at once exceed three a second", async () =>
        {
            HttpResponseMessage[] responses = await Task.WhenAll(
                Enumerable.Range(0, 8).Select(_ => server.Client.PutAsync("/v1/kv/x", "x"))
            );
            limited = Array.Find(responses, response => response.StatusCode == HttpStatusCode.TooManyRequests);
            return limited is not null;
        });

        await ProblemAssert.IsAsync(ProblemType.RateLimited, limited!);
        Assert.Equal("1", limited!.Header("Retry-After"));
        foreach (string probe in new[] { "/livez", "/readyz", "/metrics" })
        {
            Assert.Equal(HttpStatusCode.OK, (await server.Client.GetAsync(probe)).StatusCode);
        }
    }

    [Fact]
    public async Task ConnectionLimit_Exceeded_ClosesTheNewOne()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("connection-limit", "3"));
        List<TcpClient> clients = [];
        try
        {
            bool closed = false;
            for (int i = 0; i < 6 && !closed; i++)
            {
                TcpClient client = new();
                clients.Add(client);
                await client.ConnectAsync(server.BaseAddress.Host, server.BaseAddress.Port);
                closed = await IsClosedAsync(client);
            }

            Assert.True(closed);
        }
        finally
        {
            clients.ForEach(client => client.Dispose());
        }
    }

    [Fact]
    public async Task AllowedHosts_Star_AcceptsAny()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("allowed-hosts", "*"));

        RawResponse response = await RawHttp.SendAsync(
            server.BaseAddress,
            "GET /livez HTTP/1.1\r\nHost: anything.example\r\nConnection: close\r\n\r\n",
            []
        );

        Assert.Equal(200, response.Status);
    }

    [Fact]
    public async Task Host_OfAdvertise_IsAllowed()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("advertise", "http://told.example:80"));

        RawResponse told = await RawHttp.SendAsync(
            server.BaseAddress,
            "GET /v1/kv HTTP/1.1\r\nHost: told.example\r\nConnection: close\r\n\r\n",
            []
        );
        RawResponse other = await RawHttp.SendAsync(
            server.BaseAddress,
            "GET /v1/kv HTTP/1.1\r\nHost: other.example\r\nConnection: close\r\n\r\n",
            []
        );

        Assert.Equal(200, told.Status);
        ProblemAssert.Is(ProblemType.HostNotAllowed, other, isWrite: false);
    }

    [Fact]
    public async Task Value_Of16MiB_RoundTripsIfAllowed()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        await server.SetAsync("valueBytesMax", 16 << 20);
        byte[] value = new byte[16 << 20];
        new Random(11).NextBytes(value);

        using HttpResponseMessage put = await server.Client.PutAsync("/v1/kv/large", new ByteArrayContent(value));
        await put.AssertSuccessAsync();

        Assert.Equal(value, await server.Client.GetByteArrayAsync("/v1/kv/large"));
    }

    [Fact]
    public async Task Response_UnreadAfterMuchWasSent_IsCutOff()
    {
        Requires.Linux("it uses Linux's socket options");
        // The test checks the server's own TCP_USER_TIMEOUT, and then shortens it.
        await using TestServer server = TestServer.StartWith(web => TestServer.ChangeListenSocket(web, socket =>
            {
                byte[] timeoutMs = new byte[sizeof(int)];
                socket.GetRawSocketOption((int)ProtocolType.Tcp, optionName: 18, timeoutMs);
                Assert.Equal(20_000, BitConverter.ToInt32(timeoutMs));
                ClientSocketOptions.SetStallTimeout(socket, TimeSpan.FromSeconds(3));
            }));
        await server.BecomesReadyAsync();
        for (int i = 0; i < 20; i++)
        {
            using HttpResponseMessage put = await server.Client.PutAsync(
                $"/v1/kv/{i}",
                new ByteArrayContent(new byte[1 << 20])
            );
            Assert.True(put.IsSuccessStatusCode);
        }

        using TcpClient client = new();
        await client.ConnectAsync(server.BaseAddress.Host, server.BaseAddress.Port);
        await client
            .GetStream()
            .WriteAsync("GET /v1/kv HTTP/1.1\r\nHost: localhost\r\nAccept: application/x-ndjson\r\n\r\n"u8.ToArray());

        byte[] head = new byte[12];
        await client.GetStream().ReadExactlyAsync(head);
        Assert.Equal("HTTP/1.1 200", Encoding.ASCII.GetString(head));

        // The one that remains is the request for the metrics.
        await Eventually.HoldsAsync("the list is dropped", () =>
            server.HasMetricAsync("raftstore_http_requests_in_flight 1")
        );
    }

    private static async Task<bool> IsClosedAsync(TcpClient client)
    {
        try
        {
            await client.GetStream().WriteAsync("GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray());
            return await client.GetStream().ReadAsync(new byte[1]) == 0;
        }
        catch (Exception exception) when (exception is IOException or SocketException or InvalidOperationException)
        {
            // Closed before the first byte, or even before this side had the stream.
            return true;
        }
    }
}
