using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Server.Checks;
using RaftStore.Server.Requests;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Security;

/// <summary>What a node gives away before it is secured, in its log, and in a backup.</summary>
public sealed class ExposureTests
{
    [Fact]
    public async Task Request_FromAnotherMachineBeforeAuthenticationIsOn_IsRefusedUnlessTheOperatorAllowsIt()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        ServerSettings open = server.Service<ServerSettings>() with { Listen = ["https://10.0.0.1:7400"] };

        Assert.Equal(ProblemType.Forbidden, await RefusalAsync(open, from: "10.0.0.2"));
        Assert.Null(await RefusalAsync(open, from: "10.0.0.1"));
        Assert.Null(await RefusalAsync(open, from: "127.0.0.1"));
        Assert.Null(await RefusalAsync(open with { IsInsecure = true }, from: "10.0.0.2"));

        async Task<ProblemType?> RefusalAsync(ServerSettings settings, string from)
        {
            DefaultHttpContext context = new()
            {
                Connection = { LocalIpAddress = IPAddress.Parse("10.0.0.1"), RemoteIpAddress = IPAddress.Parse(from) },
            };
            RequestAuthenticator authenticator = new(
                server.Service<Authenticator>(),
                server.Service<Authorizer>(),
                server.Service<LocalNode>(),
                settings
            );
            ApiRequest request = new(
                RequestTarget.Parse("/v1/kv/k"),
                new EndpointPolicy { Permission = RequiredPermission.Keys }
            );
            return (await authenticator.IdentifyAsync(context, request)).Problem?.Type;
        }
    }

    [Fact]
    public async Task BackupAndLog_AfterUse_HoldNoPasswordOrTokenAndTheLogNoValue()
    {
        const string Password = "needle-password",
            Value = "needle-value";
        using LineLogger log = new();
        await using TestServer server = TestServer.StartLogging(log);
        await server.BecomesReadyAsync();
        await SendAsync(HttpMethod.Put, "/v1/kv/k", Value);
        await SendAsync(HttpMethod.Put, "/v1/auth/users/root", new { password = Password, roles = (string[])["root"] });
        string token = (string)
            (await SendAsync(HttpMethod.Post, "/v1/auth/tokens", new { name = "job", roles = (string[])["root"] }))[
                "token"
            ]!;
        await SendAsync(HttpMethod.Post, "/v1/auth/enable", body: null);
        string login = (string)
            (await SendAsync(HttpMethod.Post, "/v1/auth/login", new { user = "root", password = Password }))["token"]!;
        server.Client.DefaultRequestHeaders.Authorization = new("Bearer", login);

        string backup = Encoding.Latin1.GetString(await server.Client.GetByteArrayAsync("/v1/snapshot"));

        // The value shows that the search would find plain text.
        Assert.Contains(Value, backup);
        Assert.All([Password, token, login], secret => Assert.DoesNotContain(secret, backup));
        Assert.NotEmpty(log.Lines);
        Assert.All([Password, token, login, Value], secret =>
            Assert.DoesNotContain(secret, string.Join('\n', log.Lines))
        );

        async Task<JsonNode> SendAsync(HttpMethod method, string target, object? body)
        {
            using HttpRequestMessage request = new(method, target)
            {
                Content = body is null ? null : JsonContent.Create(body),
            };
            using HttpResponseMessage response = await server.Client.SendAsync(request);
            return await response.EnsureSuccessStatusCode().JsonAsync();
        }
    }
}
