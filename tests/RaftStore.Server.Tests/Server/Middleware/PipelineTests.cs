using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Server.Hosting;
using RaftStore.Server.Requests;
using RaftStore.Server.Telemetry;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;

namespace RaftStore.Server.Tests.Middleware;

/// <summary>
/// A new endpoint is subject to all checks by its metadata alone, even if its handler is a plain
/// <see cref="RequestDelegate"/>.
/// </summary>
public sealed class PipelineTests(OneNode node) : IClassFixture<OneNode>
{
    private const string Path = "/other.Api/Call";

    private int _handled;

    [Fact]
    public async Task Endpoint_WithoutPermission_FailsAtStartup()
    {
        await using WebApplication app = Build(node.Server);
        app.MapPost(Path, HandleAsync).Needs(kind: null);

        InvalidOperationException error = await Assert.ThrowsAsync<InvalidOperationException>(() => app.StartAsync());

        Assert.Contains($"{Path} must name its HTTP methods and call RequirePermission", error.Message);
    }

    [Fact]
    public async Task Endpoint_Called_IsHandledAndCounted()
    {
        await using WebApplication app = await StartAsync(node.Server);

        Assert.Equal((StatusCodes.Status202Accepted, 1), (await SendAsync(app, Path), _handled));
        await Eventually.HoldsAsync("the request is counted", () =>
            app
                .Services.GetRequiredService<PrometheusExporter>()
                .Scrape()
                .Split('\n')
                .Contains("raftstore_http_requests_total{route=\"new\",method=\"POST\",status=\"202\"} 1")
        );
    }

    [Fact]
    public async Task Endpoint_WrongHostMethodOrPath_IsNotHandled()
    {
        await using WebApplication app = await StartAsync(node.Server);

        Assert.Equal(StatusCodes.Status400BadRequest, await SendAsync(app, Path, host: "evil.example"));
        Assert.Equal(StatusCodes.Status405MethodNotAllowed, await SendAsync(app, Path, method: "GET"));
        Assert.Equal(StatusCodes.Status404NotFound, await SendAsync(app, "/other.Api/Unknown"));
        Assert.Equal(0, _handled);
    }

    [Fact]
    public async Task Endpoint_ManyRequests_AreRateLimited()
    {
        await using WebApplication app = await StartAsync(node.Server);

        int[] statuses = await Concurrently.RunAsync(10, _ => SendAsync(app, Path));

        Assert.Contains(StatusCodes.Status202Accepted, statuses);
        Assert.Contains(StatusCodes.Status429TooManyRequests, statuses);
    }

    [Fact]
    public async Task Endpoint_NodeIsStopping_IsNotHandled()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        await using WebApplication app = await StartAsync(server);

        server.BeginShutdown();

        Assert.Equal((StatusCodes.Status503ServiceUnavailable, 0), (await SendAsync(app, Path), _handled));
    }

    /// <summary>Builds a second web server for the same node.</summary>
    private static WebApplication Build(TestServer server) =>
        ServerApp.Build(
            server.Service<ServerSettings>() with
            {
                RequestsPerSecond = 2,
            },
            server.Service<LocalNode>(),
            server.Service<SystemEnvironment>(),
            NullLoggerFactory.Instance
        );

    private static async Task<int> SendAsync(
        WebApplication app,
        string target,
        string method = "POST",
        string host = "localhost"
    ) =>
        (
            await RawHttp.SendAsync(
                new Uri(app.Urls.Single()),
                $"{method} {target} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n",
                []
            )
        ).Status;

    private async Task<WebApplication> StartAsync(TestServer server)
    {
        WebApplication app = Build(server);
        app.MapPost(Path, HandleAsync).RequirePermission(RequiredPermission.Keys).WithMetricName("new");
        await app.StartAsync();
        return app;
    }

    private Task HandleAsync(HttpContext context)
    {
        Interlocked.Increment(ref _handled);
        (context.Response.StatusCode, context.Response.ContentLength) = (StatusCodes.Status202Accepted, 0);
        return Task.CompletedTask;
    }
}
