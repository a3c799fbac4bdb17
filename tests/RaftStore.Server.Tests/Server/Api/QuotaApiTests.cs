using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary><c>/v1/quotas</c>, and what a quota does to writes on both APIs.</summary>
public sealed class QuotaApiTests
{
    [Fact]
    public async Task History_OfAPrefixWithAQuota_FillsTheNodesQuotaAsInEtcd()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("quota", "100000"));
        await OkAsync(server, "PUT /v1/quotas?prefix=a/", """{"maxBytes":10000}""");

        for (int i = 0; i < 19; i++)
        {
            await OkAsync(server, "PUT /v1/kv/a/1", Incompressible.Text(5000));
        }

        await ProblemAssert.IsAsync(
            ProblemType.QuotaReached,
            await SendAsync(server, "PUT /v1/kv/a/1", Incompressible.Text(5000))
        );
        Assert.Contains("NOSPACE", await OkAsync(server, "POST /v3/maintenance/alarm", "{}"));
    }

    // Defect: only the short command counted, so the restored values made the whole cluster read-only.
    [Fact]
    public async Task Revert_TooLargeForTheNodesQuota_IsRefusedAlone()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("quota", "100000"));
        await OkAsync(server, "PUT /v1/kv/a/large", Incompressible.Text(60_000));
        await OkAsync(server, "PUT /v1/kv/a/small", Incompressible.Text(10_000));
        await OkAsync(server, "DELETE /v1/kv?prefix=a/");

        await ProblemAssert.IsAsync(
            ProblemType.QuotaReached,
            await SendAsync(server, "POST /v1/revert?prefix=a/", """{"to":"3"}""")
        );

        await OkAsync(server, "POST /v1/revert?prefix=a/small", """{"to":"3"}""");
    }

    [Fact]
    public async Task Quota_Reached_RefusesWritesOfBothApisAndSaysWhy()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        await OkAsync(server, "PUT /v1/kv/a/1", "1234567");
        Assert.Equal(
            """{"usedBytes":10,"usedKeys":1,"maxBytes":12,"prefix":"a/"}""",
            await OkAsync(server, "PUT /v1/quotas?prefix=a/", """{"maxBytes":12}""")
        );

        using HttpResponseMessage refused = await SendAsync(server, "PUT /v1/kv/a/2");
        Assert.Contains(
            "'a/', which uses 10 of 12 bytes.",
            await ProblemAssert.IsAsync(ProblemType.PrefixQuotaReached, refused)
        );
        Assert.Equal(TimeSpan.FromSeconds(30), refused.Headers.RetryAfter?.Delta);
        foreach (
            (string request, string body) in new[]
            {
                ("POST /v3/kv/put", """{"key":"YS8y"}"""),
                ("POST /v3/lock/lock", """{"name":"YQ=="}"""),
            }
        )
        {
            using HttpResponseMessage response = await SendAsync(server, request, body);
            JsonNode error = await response.JsonAsync();
            Assert.Equal(TimeSpan.FromSeconds(30), response.Headers.RetryAfter?.Delta);
            Assert.Equal((int)Grpc.Core.StatusCode.ResourceExhausted, (int)error["code"]!);
            Assert.Contains("10 of 12 bytes", (string)error["message"]!);
        }

        Assert.DoesNotContain("NOSPACE", await OkAsync(server, "POST /v3/maintenance/alarm", "{}"));
        Assert.True(await server.HasMetricAsync("raftstore_prefix_quota_used_bytes{prefix=\"a/\"} 10"));
        Assert.True(await server.HasMetricAsync("raftstore_prefix_quota_refusals_total{prefix=\"a/\"} 3"));
        await OkAsync(server, "DELETE /v1/quotas?prefix=a/");
        await OkAsync(server, "PUT /v1/kv/a/2");
        await ProblemAssert.IsAsync(ProblemType.QuotaNotFound, await SendAsync(server, "DELETE /v1/quotas?prefix=a/"));
        await ProblemAssert.IsAsync(ProblemType.InvalidParameter, await SendAsync(server, "DELETE /v1/quotas"));
        await ProblemAssert.IsAsync(
            ProblemType.InvalidParameter,
            await SendAsync(server, "DELETE /v1/quotas?prefix=" + new string('a', 257))
        );
        foreach (
            string body in new[]
            {
                "{}",
                """{"maxBytes":-1}""",
                """{"maxKeys":9223372036854775807}""",
                """{"maxBytes":"1"}""",
            }
        )
        {
            await ProblemAssert.IsAsync(
                ProblemType.InvalidRequest,
                await SendAsync(server, "PUT /v1/quotas?prefix=a/", body)
            );
        }
    }

    [Fact]
    public async Task Tenant_SeesOnlyItsOwnQuotas_AndChangesNone()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        foreach (string prefix in new[] { "prefix=", "prefix=t/a/", "prefix=t/b/", "prefix64=dC9hL_8" })
        {
            await OkAsync(server, $"PUT /v1/quotas?{prefix}", """{"maxKeys":1}""");
        }

        await OkAsync(server, "PUT /v1/auth/users/root", """{"password":"p","roles":["root"]}""");
        await OkAsync(server, "PUT /v1/auth/roles/a", """{"permissions":[{"prefix":"t/a/","access":"readwrite"}]}""");
        string token = (string)
            JsonNode.Parse(await OkAsync(server, "POST /v1/auth/tokens", """{"name":"a","roles":["a"]}"""))!["token"]!;
        await OkAsync(server, "POST /v1/auth/enable");
        server.Client.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", token);

        JsonArray quotas = JsonNode.Parse(await server.Client.GetStringAsync("/v1/quotas"))!["quotas"]!.AsArray();

        Assert.Equal(
            [("t/a/", null), (null, "dC9hL_8")],
            quotas.Select(quota => ((string?)quota!["prefix"], (string?)quota["prefix64"]))
        );
        await ProblemAssert.IsAsync(ProblemType.Forbidden, await SendAsync(server, "DELETE /v1/quotas?prefix=t/a/"));
    }

    private static Task<HttpResponseMessage> SendAsync(TestServer server, string request, string body = "") =>
        server.Client.SendAsync(
            new HttpRequestMessage(new HttpMethod(request.Split(' ')[0]), request.Split(' ')[1])
            {
                Content = new StringContent(body, Encoding.UTF8, "application/json"),
            }
        );

    private static async Task<string> OkAsync(TestServer server, string request, string body = "")
    {
        using HttpResponseMessage response = await SendAsync(server, request, body);
        string text = await response.Content.ReadAsStringAsync();
        Assert.True(response.StatusCode == HttpStatusCode.OK, text);
        return text;
    }
}
