using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Settings;
using RaftStore.Server.Api.Http;
using RaftStore.Server.Metrics;
using RaftStore.Server.Middleware;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Limits;
using RaftStore.Services.Status;

namespace RaftStore.Server.Tests.Http;

/// <summary>A route that other middleware answers, as gRPC will: the same rules apply to it.</summary>
[Collection(OneNodeCollection.Name)]
public sealed class RequestPipelineTests : IDisposable
{
    private const string Path = "/other.Api/Call";

    private readonly CancellationTokenSource _stopping = new();
    private readonly RequestGate _gate;
    private readonly ClientLimits _limits;
    private readonly HttpMetrics _metrics;
    private readonly RequestPipeline _pipeline;
    private int _passedOn;

    public RequestPipelineTests(OneNode node)
    {
        NodeService host = node.Server.Service<NodeService>();
        CommonHeaders common = new(host, "solo");
        ServerSettings settings = node.Server.Service<ServerSettings>() with { RequestsPerSecond = 2 };
        _gate = new RequestGate(host, settings, common, _stopping.Token);
        _limits = new ClientLimits(settings);
        RouteTable routes = new(
            [new ApiRoute("other", Path, "POST", Needs.State, RequiredPermission.Keys, Handle: null)],
            new ApiRoute("elsewhere", "", "", Needs.Nothing, RequiredPermission.None, (_, _) => ValueTask.FromResult<Problem?>(new Problem(ProblemType.NotFound, "no"))));
        _metrics = new HttpMetrics([.. routes.All]);
        _pipeline = new RequestPipeline(
            (context, _) =>
            {
                _passedOn++;
                context.Response.StatusCode = StatusCodes.Status202Accepted;
                return default;
            },
            routes, _gate, new AccessControl(node.Server.Service<RequestAuthenticator>(), node.Server.Service<Permissions>(), _limits, log: null),
            new LeaderRedirect(host, common), _metrics, new FailedRequests(host, common, NullLogger.Instance));
    }

    public void Dispose()
    {
        _limits.Dispose();
        _stopping.Dispose();
    }

    [Fact]
    public async Task Route_WithoutHandler_IsPassedOnAndCounted()
    {
        Assert.Equal((StatusCodes.Status202Accepted, 1), (await AskAsync(Path), _passedOn));
        PrometheusText text = new();
        _metrics.Write(text);
        Assert.Contains("route=\"other\",method=\"other\",status=\"202\"", text.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Route_WithoutHandler_IsGuarded()
    {
        Assert.Equal(StatusCodes.Status400BadRequest, await AskAsync(Path, host: "evil.example"));
        Assert.Equal(StatusCodes.Status405MethodNotAllowed, await AskAsync(Path, method: "GET"));
        Assert.Equal(StatusCodes.Status404NotFound, await AskAsync("/other.Api/Unknown"));
        Assert.Equal(0, _passedOn);
    }

    [Fact]
    public async Task Route_WithoutHandler_HasTheRateLimit()
    {
        int[] statuses = [await AskAsync(Path), await AskAsync(Path), await AskAsync(Path), await AskAsync(Path), await AskAsync(Path)];

        Assert.Equal(StatusCodes.Status202Accepted, statuses[0]);
        Assert.Contains(StatusCodes.Status429TooManyRequests, statuses);
    }

    [Fact]
    public async Task Route_ServerStops_IsRefused()
    {
        _stopping.Cancel();

        Assert.Equal((StatusCodes.Status503ServiceUnavailable, 0), (await AskAsync(Path), _passedOn));
    }

    private async Task<int> AskAsync(string target, string method = "POST", string host = "localhost")
    {
        DefaultHttpContext context = new();
        context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget = target;
        context.Request.Method = method;
        context.Request.Headers.Host = host;
        await _pipeline.InvokeAsync(context);
        return context.Response.StatusCode;
    }
}
