using System.Globalization;
using System.Net;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary><c>min_revision</c> and <c>max_staleness</c>, and caching of responses.</summary>
public sealed class ReadRecencyTests(OneNode node) : IClassFixture<OneNode>
{
    [Theory]
    [InlineData("linearizable")]
    [InlineData("stale")]
    public async Task Get_MinRevisionReached_GetsAResponseAtOnce(string consistency)
    {
        string key = OneNode.Key() + consistency;
        long revision = await node.PutAsync(key, "x");

        using HttpResponseMessage response = await node.Client.GetAsync(
            $"/v1/kv/{key}?consistency={consistency}&min_revision={revision}"
        );

        Assert.Equal("x", await response.Content.ReadAsStringAsync());
        Assert.True(RevisionOf(response) >= revision);
    }

    [Theory]
    [InlineData("/v1/kv/{0}?consistency=linearizable&min_revision={1}")]
    [InlineData("/v1/kv/{0}?consistency=stale&min_revision={1}")]
    [InlineData("/v1/kv?prefix={0}&consistency=stale&min_revision={1}")]
    public async Task Get_MinRevisionNotReached_WaitsForIt(string form)
    {
        string key = OneNode.Key();
        long revision = await node.PutAsync(key, "before");
        Task<HttpResponseMessage> read = node.Client.GetAsync(
            string.Format(CultureInfo.InvariantCulture, form, key, revision + 3)
        );
        long written = revision;
        for (int i = 0; i < 3 || !read.IsCompleted; i++)
        {
            Assert.False(read.IsCompleted && written < revision + 3, $"responded at {written}");
            written = await node.PutAsync(key, $"{i}");
        }

        using HttpResponseMessage response = await read;
        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        Assert.True(RevisionOf(response) >= revision + 3);
    }

    [Fact]
    public async Task Get_MinRevisionNeverReached_Is504AtTheTimeout()
    {
        await using TestServer server = await TestServer.StartReadyAsync(
            ("name", "patient"),
            ("request-timeout", "300ms")
        );
        foreach (string consistency in new[] { "linearizable", "stale" })
        {
            // On a busy machine, the time may run out at an earlier step, with another error.
            HttpResponseMessage response = null!;
            await Eventually.HoldsAsync("the error names the revision", async () =>
            {
                response = await server.Client.GetAsync($"/v1/kv/x?consistency={consistency}&min_revision=1000000");
                return response.IsSuccessStatusCode || (await response.Content.ReadAsStringAsync()).Contains("1000000");
            });

            await ProblemAssert.IsAsync(ProblemType.Timeout, response);
        }
    }

    [Fact]
    public async Task Get_ManyWaitingForOneRevision_AllGetAResponse()
    {
        string key = OneNode.Key();
        long revision = await node.PutAsync(key, "before");
        Task<HttpResponseMessage>[] reads =
        [
            .. Enumerable
                .Range(0, 100)
                .Select(number =>
                    node.Client.GetAsync($"/v1/kv/{key}?consistency=stale&min_revision={revision + 1 + (number % 5)}")
                ),
        ];
        for (int i = 0; i < 5 || !reads.All(read => read.IsCompleted); i++)
        {
            await node.PutAsync(key, $"{i}");
        }

        for (int i = 0; i < reads.Length; i++)
        {
            using HttpResponseMessage response = await reads[i];
            Assert.Equal(HttpStatusCode.OK, response.StatusCode);
            Assert.True(RevisionOf(response) >= revision + 1 + (i % 5));
        }
    }

    [Fact]
    public async Task Get_WithinMaxStaleness_GetsAResponse()
    {
        await node.PutAsync(OneNode.Key(), "x");

        using HttpResponseMessage response = await node.Client.GetAsync(
            $"/v1/kv/{OneNode.Key()}?consistency=stale&max_staleness=1h"
        );

        Assert.Equal("x", await response.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task Head_IfNoneMatch_Is304WithTheTagAndNoBody()
    {
        string target = "/v1/kv/" + OneNode.Key();
        long revision = await node.PutAsync(OneNode.Key(), "x");

        using HttpResponseMessage head = await node.SendAsync(
            HttpMethod.Head,
            target,
            ("If-None-Match", $"\"{revision}\"")
        );
        using HttpResponseMessage json = await node.SendAsync(
            HttpMethod.Get,
            target,
            ("If-None-Match", $"\"{revision}\""),
            ("Accept", "application/json")
        );
        using HttpResponseMessage stale = await node.SendAsync(
            HttpMethod.Get,
            target + "?consistency=stale",
            ("If-None-Match", $"\"{revision}\"")
        );

        foreach (HttpResponseMessage response in new[] { head, json, stale })
        {
            Assert.Equal(
                (HttpStatusCode.NotModified, $"\"{revision}\""),
                (response.StatusCode, response.Headers.ETag?.ToString())
            );
            Assert.True(RevisionOf(response) >= revision);
            Assert.Empty(await response.Content.ReadAsByteArrayAsync());
        }
    }

    [Theory]
    [InlineData("5")]
    [InlineData("W/\"5\"")]
    [InlineData("\"5\", \"6\"")]
    [InlineData("\"x\"")]
    public async Task Get_IfNoneMatchMalformed_Is400(string tag)
    {
        using HttpResponseMessage response = await node.SendAsync(
            HttpMethod.Get,
            "/v1/kv/" + OneNode.Key(),
            ("If-None-Match", tag)
        );

        await ProblemAssert.IsAsync(ProblemType.InvalidCondition, response);
    }

    private static long RevisionOf(HttpResponseMessage response) => long.Parse(response.Header("RaftStore-Revision"));
}
