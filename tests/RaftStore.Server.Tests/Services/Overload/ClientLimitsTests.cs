using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Services.Tests.Overload;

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
