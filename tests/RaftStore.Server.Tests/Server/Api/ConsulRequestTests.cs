using System.Net;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary>
/// The requests are those of npm's <c>consul</c> 2.0.1 (<c>lib/kv.js</c>, <c>lib/utils.js</c>) and of the <c>consul</c>
/// command 1.7.3.
/// </summary>
public sealed class ConsulRequestTests(OneNode node) : IClassFixture<OneNode>
{
    private const string Page = "docs/from-consul-or-zookeeper.md";

    // papi 1.1.2 (lib/client.js) puts a body into its error only if it is plain text below 80 characters.
    [Theory]
    [InlineData("PUT", "/v1/kv/consul-npm")]
    [InlineData("GET", "/v1/kv/consul-npm")]
    [InlineData("GET", "/v1/kv/?recurse=true")]
    [InlineData("GET", "/v1/agent/self")]
    public async Task Request_OfNpmConsul_GetsAnErrorThatItShows(string method, string target)
    {
        using HttpResponseMessage response = await SendAsync(method, target, ("User-Agent", "papi/1.1.2"));

        string text = await response.Content.ReadAsStringAsync();
        Assert.Equal(
            (HttpStatusCode.BadRequest, "text/plain"),
            (response.StatusCode, response.Content.Headers.ContentType?.MediaType)
        );
        Assert.Contains(Page, text);
        Assert.InRange(text.Length, 1, 79);
        await AssertMissingAsync("consul-npm");
    }

    [Fact]
    public async Task Put_WithAConsulToken_IsRefused()
    {
        using HttpResponseMessage response = await SendAsync(
            "PUT",
            "/v1/kv/consul-token",
            ("X-Consul-Token", "secret")
        );

        Assert.Contains(Page, await ProblemAssert.IsAsync(ProblemType.InvalidRequest, response));
        await AssertMissingAsync("consul-token");
    }

    [Theory]
    [InlineData("PUT", "/v1/kv/consul-query?cas=0")]
    [InlineData("PUT", "/v1/kv/consul-query?acquire=4ca8e74b&flags=3304740253564472344")]
    [InlineData("GET", "/v1/kv/consul-query?index=7&wait=60000ms")]
    [InlineData("GET", "/v1/kv/?recurse=")]
    [InlineData("GET", "/v1/kv/consul-query?keys=&separator=%2F")]
    [InlineData("DELETE", "/v1/kv/consul-query?recurse=")]
    public async Task Request_WithAParameterOfConsul_IsRefusedWithThePage(string method, string target)
    {
        using HttpResponseMessage response = await SendAsync(method, target);

        Assert.Contains(Page, await ProblemAssert.IsAsync(ProblemType.InvalidParameter, response));
        await AssertMissingAsync("consul-query");
    }

    [Theory]
    [InlineData("GET", "/v1/status/leader")]
    [InlineData("PUT", "/v1/session/create")]
    [InlineData("GET", "/v1/catalog/services")]
    [InlineData("GET", "/v1/health/service/web?passing=1")]
    public async Task Request_ToAPathOfConsul_Is400AndNot404(string method, string target)
    {
        using HttpResponseMessage response = await SendAsync(method, target);

        Assert.Contains(Page, await ProblemAssert.IsAsync(ProblemType.InvalidRequest, response));
    }

    [Theory]
    [InlineData("PUT", "/v1/kv/agent/consul", "Go-http-client/1.1")]
    [InlineData("GET", "/v1/status", "Go-http-client/1.1")]
    [InlineData("GET", "/v1/events", "Go-http-client/1.1")]
    [InlineData("GET", "/readyz", "Consul Health Check")]
    public async Task Request_ThatOnlyResemblesConsuls_IsServed(string method, string target, string agent)
    {
        using HttpResponseMessage response = await SendAsync(method, target, ("User-Agent", agent));

        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
    }

    private async Task AssertMissingAsync(string key)
    {
        using HttpResponseMessage response = await SendAsync("GET", "/v1/kv/" + key);
        Assert.Equal(HttpStatusCode.NotFound, response.StatusCode);
    }

    private async Task<HttpResponseMessage> SendAsync(
        string method,
        string target,
        params (string Name, string Value)[] headers
    )
    {
        using HttpRequestMessage request = new(new HttpMethod(method), target)
        {
            Content = method == "PUT" ? new StringContent("value") : null,
        };
        Array.ForEach(headers, header => request.Headers.Add(header.Name, header.Value));
        return await node.Client.SendAsync(request);
    }
}
