using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using RaftStore.Simulation;
using RaftStore.Simulation.Machines;

namespace RaftStore.Server.Tests.Security;

/// <summary>
/// Revokes a credential after the node has accepted it. The endpoints come from the server, so a new one fails here
/// until it is in the <see cref="RevocationTable"/>.
/// </summary>
public sealed class RevocationTests : IAsyncLifetime
{
    private readonly HandlerHook _hook = new();
    private TestServer _server = null!;
    private TestAccounts _accounts = null!;

    public async ValueTask InitializeAsync()
    {
        _server = TestServer.StartWith(
            web => web.ConfigureServices(services => services.AddSingleton<IStartupFilter>(_hook)),
            ("enable-fault-injection", "true")
        );
        await _server.BecomesReadyAsync();
        _accounts = await TestAccounts.EnableAsync(_server.Client);
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task EveryEndpoint_PasswordIsResetAfterTheHeaders_Refuses()
    {
        foreach ((MappedRoute route, string method) in Endpoints(LastCheck.OnThisNode))
        {
            string token = await _accounts.LogInAsync("adm");
            _hook.BeforeNextHandler = () => _accounts.ResetPasswordAsync("adm");

            await AssertRefusedAsync(_server.Client, token, route, method);

            Assert.Null(_hook.BeforeNextHandler);
        }
    }

    [Fact]
    public void EveryEndpoint_FollowerHasNotHeardOfTheReset_Refuses() => SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            SimulatedMachine follower = cluster.Nodes.First(node => node != cluster.Leader);
            using HttpClient leader = cluster.Http(cluster.Leader);
            using HttpClient behind = cluster.Http(follower);
            TestAccounts accounts = await TestAccounts.EnableAsync(leader);
            await accounts.AsRootAsync("POST /v1/leases", """{"id":"1","ttl":"1h"}""");
            cluster.Delay(cluster.Leader!, follower, TimeSpan.FromMilliseconds(100));
            foreach ((MappedRoute route, string method) in Endpoints(LastCheck.InTheCluster))
            {
                // The gateway has the same handlers as gRPC. A simulated node cannot be upgraded.
                if (route.Policy.IsGrpc || route.Path.StartsWith("/v3beta") || route.Path == "/v1/cluster/finalize")
                {
                    continue;
                }

                string token = await accounts.LogInAsync("adm");
                Assert.Equal(200, await TestAccounts.StatusAsync(behind, token, "GET /v1/revision"));
                await accounts.ResetPasswordAsync("adm");
                Assert.Equal(
                    200,
                    await TestAccounts.StatusAsync(behind, token, "GET /v1/kv?prefix=k&consistency=stale")
                );

                await AssertRefusedAsync(behind, token, route, method);
            }
        });

    [Fact]
    public async Task LongResponses_AccessEndsDuringTheDownload_AreCutOff()
    {
        const int Values = 24;
        const int ValueBytes = 500_000;
        const string Range = """{"key":"YWRhLw==","range_end":"YWRhMA=="}""";
        Random random = new(1);
        for (int i = 0; i < Values; i++)
        {
            await _accounts.AsRootAsync(
                $"PUT /v1/kv/ada/{i}",
                random.GetString([.. Enumerable.Range(0, 128).Select(code => (char)code)], ValueBytes)
            );
        }

        Func<HttpRequestMessage>[] downloads =
        [
            () =>
                new HttpRequestMessage(HttpMethod.Get, "/v1/kv?prefix=ada/")
                {
                    Headers = { { "Accept", "application/x-ndjson" } },
                },
            () => TestAccounts.Request(null, "GET /v1/snapshot"),
            () => TestAccounts.Request(null, "POST /v3/kv/range", Range),
            () => TestAccounts.Request(null, "POST /v3/kv/txn", $$"""{"success":[{"request_range":{{Range}} }]}"""),
            () =>
                RouteExamples.MakeGrpc(
                    _server.BaseAddress,
                    EtcdMethods.Range.FullName,
                    RevocationTable.ToProtobuf<RangeRequest>(Range)
                ),
            () =>
                RouteExamples.MakeGrpc(
                    _server.BaseAddress,
                    EtcdMethods.RangeStream.FullName,
                    RevocationTable.ToProtobuf<RangeRequest>(Range)
                ),
            () => RouteExamples.MakeGrpc(_server.BaseAddress, EtcdMethods.Snapshot.FullName, []),
        ];
        foreach (Func<HttpRequestMessage> download in downloads)
        {
            foreach (Func<string, Task> revoke in new[] { _accounts.ResetPasswordAsync, _accounts.RevokeRolesAsync })
            {
                await _accounts.AsRootAsync("PUT /v1/auth/users/adm", """{"roles":["root"]}""");
                using HttpRequestMessage request = download();
                request.Headers.Authorization = new AuthenticationHeaderValue(
                    "Bearer",
                    await _accounts.LogInAsync("adm")
                );

                long bytes = await DownloadAsync(request, () => revoke("adm"));

                Assert.True(
                    bytes < Values * ValueBytes * 2 / 3,
                    $"{request.RequestUri} sent {bytes} bytes after {revoke.Method.Name}"
                );
            }
        }
    }

    private static async Task AssertRefusedAsync(HttpClient node, string token, MappedRoute route, string method)
    {
        using HttpRequestMessage request = RevocationTable.Make(node.BaseAddress!, route, method);
        request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", token);
        using HttpResponseMessage response = await node.SendAsync(request);
        string body = await response.Content.ReadAsStringAsync();
        bool isStream = route.Etcd is { Method.Type: not MethodType.Unary };
        string status = $"{response.StatusCode}";
        string expected = isStream ? nameof(HttpStatusCode.ServiceUnavailable) : nameof(HttpStatusCode.Unauthorized);
        if (route.Policy.IsGrpc)
        {
            status =
                body
                + response
                    .Headers.Concat(response.TrailingHeaders)
                    .Single(header => header.Key == "grpc-status")
                    .Value.Single();
            expected = $"{(isStream ? StatusCode.Unavailable : StatusCode.Unauthenticated):D}";
        }

        Assert.True(status == expected, $"{method} {route.Path}: {status} instead of {expected}. {body}");
    }

    private IEnumerable<(MappedRoute Route, string Method)> Endpoints(LastCheck atLeast) =>
        from route in MappedRoute.Of(_server)
        from method in route.Methods
        where route.Permission != RequiredPermission.None && RevocationTable.RowOf(route, method).Check >= atLeast
        select (route, method);

    /// <returns>How many bytes arrived.</returns>
    private async Task<long> DownloadAsync(HttpRequestMessage request, Func<Task> afterFirstByte)
    {
        using HttpClient client = new(new SocketsHttpHandler { ConnectCallback = ConnectWithSmallBufferAsync })
        {
            BaseAddress = _server.BaseAddress,
        };
        using HttpResponseMessage response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        Stream body = await response.EnsureSuccessStatusCode().Content.ReadAsStreamAsync();
        await body.ReadExactlyAsync(new byte[1]);
        await afterFirstByte();
        using MemoryStream received = new();
        await body.CopyToAsync(received).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return received.Length;

        static async ValueTask<Stream> ConnectWithSmallBufferAsync(
            SocketsHttpConnectionContext context,
            CancellationToken cancellationToken
        )
        {
            Socket socket = new(SocketType.Stream, ProtocolType.Tcp) { ReceiveBufferSize = 128 << 10, NoDelay = true };
            await socket.ConnectAsync(context.DnsEndPoint, cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
    }

    /// <summary>Runs a step of the test after all middleware has let a request pass.</summary>
    private sealed class HandlerHook : IStartupFilter
    {
        public Func<Task>? BeforeNextHandler { get; set; }

        public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) =>
            app =>
                next(
                    app.Use(
                        (context, rest) =>
                        {
                            context.Features.Set<IEndpointFeature>(new HookedEndpoint(this));
                            return rest(context);
                        }
                    )
                );

        private async Task RunAsync(HttpContext context, RequestDelegate handler)
        {
            if (BeforeNextHandler is { } step)
            {
                BeforeNextHandler = null;
                await step();
            }

            await handler(context);
        }

        private sealed class HookedEndpoint(HandlerHook hook) : IEndpointFeature
        {
            public Endpoint? Endpoint
            {
                get;
                set => field = value is RouteEndpoint route ? Wrap(route) : value;
            }

            private RouteEndpoint Wrap(RouteEndpoint route) =>
                new(
                    context => hook.RunAsync(context, route.RequestDelegate!),
                    route.RoutePattern,
                    route.Order,
                    route.Metadata,
                    route.DisplayName
                );
        }
    }
}
