using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Services.Tests.Limits;

/// <summary>One client cannot take everything, and does not keep out others or administration.</summary>
public sealed class ClientLimitsTests
{
    [Fact]
    public async Task Requests_OfOneTokenTooMany_LeaveOthersAndAdministrationAlone()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("rate-limit", "5"));
        string first = await MakeTokenAsync(server, "first");
        string second = await MakeTokenAsync(server, "second");

        int[] statuses = await Concurrently.RunAsync(50, _ => GetAsync(server, "/v1/kv/x", first));

        Assert.Contains(404, statuses);
        Assert.Contains(429, statuses);
        Assert.Equal(404, await GetAsync(server, "/v1/kv/x", second));
        Assert.Equal(200, await GetAsync(server, "/v1/cluster/settings", first));
        Assert.Equal(200, await GetAsync(server, "/readyz", first));
    }

    [Fact]
    public async Task Bytes_TooMany_MustBeMadeUpFor()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("byte-rate-limit", "100KiB"));
        string token = await MakeTokenAsync(server, "big");
        using HttpRequestMessage put = new(HttpMethod.Put, new Uri(server.BaseAddress, "/v1/kv/x"))
        {
            Content = new ByteArrayContent(new byte[900_000]),
        };
        put.Headers.Authorization = new AuthenticationHeaderValue("Bearer", token);
        using (HttpResponseMessage response = await server.Client.SendAsync(put))
        {
            Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        }

        Assert.Equal(429, await GetAsync(server, "/v1/kv/x", token));
        Assert.Equal(404, await GetAsync(server, "/v1/kv/y", null));
        await Eventually.HoldsAsync("the bytes are made up for", async () =>
            await GetAsync(server, "/v1/kv/y", token) == 404
        );
    }

    [Fact]
    public async Task Connections_OfOneAddressTooMany_AreClosed()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("client-connection-limit", "3"));
        List<TcpClient> open = [];
        int closed = 0;
        for (int i = 0; i < 5; i++)
        {
            TcpClient client = new();
            await client.ConnectAsync(server.BaseAddress.Host, server.BaseAddress.Port);
            open.Add(client);
            await client
                .GetStream()
                .WriteAsync(Encoding.ASCII.GetBytes("GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"));
            closed += await ReadAsync(client) ? 0 : 1;
        }

        // The server's own client has one, too.
        Assert.Equal(3, closed);
        open.ForEach(client => client.Dispose());
        await Eventually.HoldsAsync("others can connect again", async () =>
            await GetAsync(server, "/livez", null) == 200
        );
    }

    [Fact]
    public async Task Watches_OfOneClientTooMany_AreRefused()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("client-watch-limit", "2"));
        using EtcdCaller etcd = new(server.BaseAddress);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = etcd.Open(EtcdMethods.Watch);
        for (int i = 0; i < 2; i++)
        {
            await stream.CreateAsync(new WatchCreateRequest { Key = "x"u8.ToArray() });
            Assert.True((await stream.NextAsync()).Created);
        }

        Assert.Equal(429, await GetAsync(server, "/v1/watch?key=x", null));
        await stream.RequestStream.WriteAsync(
            new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = 0 } }
        );
        Assert.True((await stream.NextAsync()).Canceled);
        await Eventually.HoldsAsync("the place is free again", async () =>
            await GetAsync(server, "/v1/watch?key=x", null) == 200
        );
    }

    private static async Task<bool> ReadAsync(TcpClient client)
    {
        try
        {
            return await client.GetStream().ReadAsync(new byte[1000]) > 0;
        }
        catch (IOException)
        {
            return false;
        }
    }

    private static async Task<string> MakeTokenAsync(TestServer server, string name)
    {
        using StringContent body = new($$"""{"name":"{{name}}","roles":["root"]}""", Encoding.UTF8, "application/json");
        using HttpResponseMessage response = await server.Client.PostAsync("/v1/auth/tokens", body);
        return (string)JsonNode.Parse(await response.Content.ReadAsStringAsync())!["token"]!;
    }

    private static async Task<int> GetAsync(TestServer server, string target, string? token)
    {
        using HttpRequestMessage request = new(HttpMethod.Get, new Uri(server.BaseAddress, target));
        request.Headers.Authorization = token is null ? null : new AuthenticationHeaderValue("Bearer", token);
        using HttpResponseMessage response = await server.Client.SendAsync(
            request,
            HttpCompletionOption.ResponseHeadersRead
        );
        return (int)response.StatusCode;
    }
}
