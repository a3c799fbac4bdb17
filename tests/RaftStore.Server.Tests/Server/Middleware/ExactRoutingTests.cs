using System.Net;
using Microsoft.AspNetCore.Routing.Patterns;
using RaftStore.Server.Middleware;
using RaftStore.Server.Tests.Security;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Middleware;

/// <summary>Endpoint routing is lenient about paths and methods. The server must not be.</summary>
public sealed class ExactRoutingTests(OneNode node) : IClassFixture<OneNode>
{
    [Theory]
    [InlineData("/v1/kv/{**key}", "/v1/kv/a/b", true)]
    [InlineData("/v1/kv/{**key}", "/v1/kv/", true)]
    [InlineData("/v1/kv/{**key}", "/v1/kv", false)]
    [InlineData("/v1/kv", "/v1/kv", true)]
    [InlineData("/v1/kv", "/v1/kvx", false)]
    [InlineData("/v1/cluster/members/{member}", "/v1/cluster/members/n1", true)]
    [InlineData("/v1/cluster/members/{member}", "/v1/cluster/members/", false)]
    [InlineData("/v1/cluster/members/{member}", "/v1/cluster/members/n1/promote", false)]
    [InlineData("/v1/cluster/members/{member}/promote", "/v1/cluster/members/n1/promote", true)]
    [InlineData("/v1/cluster/members/{member}/promote", "/v1/cluster/members//promote", false)]
    [InlineData("/v1/cluster/members/{member}/promote", "/v1/cluster/members/n1/x/promote", false)]
    [InlineData("/v1/cluster/members/{member}/promote", "/v1/cluster/members/promote", false)]
    [InlineData("/", "/", true)]
    [InlineData("/", "", false)]
    public void Matches_Path_FollowsThePattern(string pattern, string path, bool expected) =>
        Assert.Equal(expected, ExactRoutingMiddleware.Matches(RoutePatternFactory.Parse(pattern), path));

    [Theory]
    [InlineData("GET", "/v1/status/")]
    [InlineData("GET", "/v1/Status")]
    [InlineData("GET", "/v1//status")]
    [InlineData("GET", "//v1/status")]
    [InlineData("GET", "/v1%2Fstatus")]
    [InlineData("GET", "http://localhost/v1%2Fstatus")]
    [InlineData("GET", "/v1/st%61tus")]
    [InlineData("GET", "/v1/Locks")]
    [InlineData("GET", "/v1/leases/1/")]
    [InlineData("PUT", "/v1/KV/x")]
    [InlineData("PUT", "/V1/status")]
    public async Task Path_ThatRoutingWouldNormalize_Is404(string method, string target) =>
        ProblemAssert.Is(ProblemType.NotFound, await node.RawTargetAsync(method, target), isWrite: method != "GET");

    [Theory]
    [InlineData("/etcdserverpb.kv/Range")]
    [InlineData("/etcdserverpb.KV/Range/")]
    [InlineData("/etcdserverpb.KV/Unknown")]
    [InlineData("/unknown.Service/Range")]
    public async Task GrpcMethod_NotSpelledExactly_IsUnimplemented(string path)
    {
        using HttpRequestMessage request = RouteExamples.MakeGrpc(node.BaseAddress, path, []);
        using HttpResponseMessage response = await node.Client.SendAsync(request);

        Assert.Equal(["12"], response.Headers.GetValues("grpc-status"));
    }

    [Theory]
    [InlineData("PAT", "/v1/cluster/settings", "/v1/cluster/settings does not support PAT. Use GET, HEAD, PATCH.")]
    [InlineData("delete", "/v1/kv/x", "/v1/kv/KEY does not support delete. Use GET, HEAD, PUT, DELETE.")]
    [InlineData(
        "PUT",
        "/v1/cluster/members/n1/promote",
        "/v1/cluster/members/MEMBER/promote does not support PUT. Use POST."
    )]
    public async Task Method_NotSpelledExactly_Is405ThatNamesThePath(string method, string target, string detail) =>
        Assert.Equal(
            detail,
            ProblemAssert.Is(ProblemType.MethodNotAllowed, await node.RawTargetAsync(method, target), isWrite: true)
        );

    [Fact]
    public async Task MetricsPort_AnyOtherEndpoint_Is404()
    {
        Uri probes = new($"http://127.0.0.1:{Ports.Next()}");
        await using TestServer server = await TestServer.StartReadyAsync(("metrics-listen", probes.OriginalString));

        foreach (MappedRoute route in MappedRoute.Of(server))
        {
            using HttpRequestMessage request = new(new HttpMethod(route.Methods[0]), new Uri(probes, route.Path));
            using HttpResponseMessage response = await server.Client.SendAsync(request);
            bool isServed = route.Path.Split('/')[1] is "metrics" or "livez" or "readyz" or "health";
            HttpStatusCode expected = isServed ? HttpStatusCode.OK : HttpStatusCode.NotFound;
            Assert.Equal((route.Path, expected), (route.Path, response.StatusCode));
        }
    }

    [Fact]
    public async Task MetricsPort_WithProbesOnly_ServesNoMetrics()
    {
        string probes = $"http://127.0.0.1:{Ports.Next()}";
        await using TestServer server = await TestServer.StartReadyAsync(
            ("metrics-listen", probes),
            ("probes-only", "true")
        );

        using HttpResponseMessage metrics = await server.Client.GetAsync($"{probes}/metrics");

        Assert.Equal(HttpStatusCode.NotFound, metrics.StatusCode);
        Assert.Equal("ok\n", await server.Client.GetStringAsync($"{probes}/readyz"));
        Assert.Contains("raftstore_build_info", await server.Client.GetStringAsync("/metrics"));
    }

    [Fact]
    public async Task MetricsPort_OnceAuthenticationIsOn_NumbersThePrefixes()
    {
        string port = $"http://127.0.0.1:{Ports.Next()}";
        await using TestServer server = await TestServer.StartReadyAsync(("metrics-listen", port));
        foreach (string prefix in new[] { "acme/", "b\"} 1\nacme/" })
        {
            using StringContent quota = new("""{"maxKeys":5}""", null, "application/json");
            using HttpResponseMessage set = await server.Client.PutAsync(
                $"/v1/quotas?prefix={Uri.EscapeDataString(prefix)}",
                quota
            );
            set.EnsureSuccessStatusCode();
        }

        Assert.Contains("{prefix=\"acme/\"}", await server.Client.GetStringAsync($"{port}/metrics"));
        await TestAccounts.EnableAsync(server.Client);

        string metrics = await server.Client.GetStringAsync($"{port}/metrics");

        Assert.DoesNotContain("acme", metrics);
        Assert.Contains("raftstore_prefix_quota_limit_keys{prefix=\"#1\"} 5\n", metrics);
        Assert.Contains("raftstore_prefix_quota_used_keys{prefix=\"#2\"} 0\n", metrics);
    }
}
