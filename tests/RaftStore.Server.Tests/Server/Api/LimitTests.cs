using System.Net.Sockets;
using System.Text;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

public sealed class LimitTests(OneNode node) : IClassFixture<OneNode>
{
    private const int HundredMebibytes = 100 << 20;

    [Fact]
    public async Task Body_AnnouncedTooLongAndSentAnyway_Is413()
    {
        RawResponse response = await SendHugeAsync($"Content-Length: {HundredMebibytes}\r\n", chunked: false);

        ProblemAssert.Is(ProblemType.ValueTooLarge, response, isWrite: true);
        Assert.Equal(404, (int)(await node.Client.GetAsync("/v1/kv/huge")).StatusCode);
    }

    [Fact]
    public async Task Body_ChunkedTooLongAndSentAnyway_Is413()
    {
        Requires.Unix("a reset discards the unread response there");
        RawResponse response = await SendHugeAsync("Transfer-Encoding: chunked\r\n", chunked: true);

        ProblemAssert.Is(ProblemType.ValueTooLarge, response, isWrite: true);
        Assert.Equal(404, (int)(await node.Client.GetAsync("/v1/kv/huge")).StatusCode);
    }

    [Fact]
    public async Task Body_OneByteTooLong_Is413AndKeepsTheConnection()
    {
        using HttpResponseMessage response = await node.Client.PutAsync(
            "/v1/kv/over",
            new ByteArrayContent(new byte[OneNode.MaxValueBytes + 1])
        );

        Assert.Contains($"{OneNode.MaxValueBytes}", await ProblemAssert.IsAsync(ProblemType.ValueTooLarge, response));
        await node.PutAsync("over", "fits");
    }

    // The server must end the connection. Otherwise it would read the next request as the body that was never sent.
    [Fact]
    public async Task Body_ExpectContinue_Is413WithoutSendingIt()
    {
        RawResponse response = await node.RawAsync(
            $"PUT /v1/kv/expect HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: {HundredMebibytes}\r\n\r\n"
        );

        ProblemAssert.Is(ProblemType.ValueTooLarge, response, isWrite: true);
    }

    [Fact]
    public async Task Body_CutShort_StoresNothing()
    {
        using (TcpClient client = new())
        {
            await client.ConnectAsync(node.BaseAddress.Host, node.BaseAddress.Port);
            await client
                .GetStream()
                .WriteAsync(
                    "PUT /v1/kv/cut HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\nonly this"u8.ToArray()
                );
        }

        Assert.Equal(404, (int)(await node.Client.GetAsync("/v1/kv/cut")).StatusCode);
    }

    [Theory]
    [InlineData("GET", "/v1/kv/body")]
    [InlineData("DELETE", "/v1/kv/body")]
    [InlineData("DELETE", "/v1/kv?prefix=body")]
    [InlineData("GET", "/v1/kv?prefix=body")]
    public async Task Body_WhereNotAllowed_Is400(string method, string target)
    {
        RawResponse response = await node.RawAsync(
            $"{method} {target} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{{}}"
        );

        ProblemAssert.Is(ProblemType.InvalidRequest, response, isWrite: method == "DELETE");
    }

    [Fact]
    public async Task Headers_TooLong_Are431()
    {
        RawResponse one = await node.RawAsync(
            $"GET /livez HTTP/1.1\r\nHost: localhost\r\nX: {new string('x', 33 << 10)}\r\n\r\n"
        );
        RawResponse many = await node.RawAsync(
            $"GET /livez HTTP/1.1\r\nHost: localhost\r\n{string.Concat(Enumerable.Range(0, 120).Select(number => $"X{number}: y\r\n"))}\r\n"
        );

        Assert.Equal((431, 0), (one.Status, one.Body.Length));
        Assert.Equal((431, 0), (many.Status, many.Body.Length));
    }

    [Theory]
    [InlineData("localhost", true)]
    [InlineData("LOCALHOST:7400", true)]
    [InlineData("127.0.0.1:1", true)]
    [InlineData("127.3.2.1", true)]
    [InlineData("[::1]:7400", true)]
    [InlineData("store.example", true)]
    [InlineData("Store.Example:80", true)]
    [InlineData("store.example.:80", true)]
    [InlineData("evil.example", false)]
    [InlineData("localhost.evil.example", false)]
    [InlineData("store.example.evil", false)]
    [InlineData("10.0.0.1.evil.example", false)]
    [InlineData("10.0.0.1", true)]
    [InlineData("[fd00::1]:7400", true)]
    [InlineData("", true)]
    public async Task HostHeader_NotInTheList_IsRefused(string host, bool allowed)
    {
        RawResponse response = await node.RawAsync(
            $"PUT /v1/kv/host HTTP/1.1\r\nHost: {host}\r\nContent-Length: 1\r\nConnection: close\r\n\r\nx"
        );

        if (allowed)
        {
            Assert.Equal(200, response.Status);
        }
        else
        {
            ProblemAssert.Is(ProblemType.HostNotAllowed, response, isWrite: true);
        }
    }

    [Fact]
    public async Task HostHeader_InAProxyHeader_IsIgnored()
    {
        RawResponse evil = await node.RawAsync(
            "GET /v1/kv HTTP/1.1\r\nHost: evil.example\r\nX-Forwarded-Host: localhost\r\nForwarded: host=localhost\r\nConnection: close\r\n\r\n"
        );

        ProblemAssert.Is(ProblemType.HostNotAllowed, evil, isWrite: false);
    }

    [Fact]
    public async Task Host_MissingOrTwice_Is400()
    {
        Assert.Equal(400, (await node.RawAsync("GET /livez HTTP/1.1\r\nConnection: close\r\n\r\n")).Status);
        Assert.Equal(
            400,
            (
                await node.RawAsync(
                    "GET /livez HTTP/1.1\r\nHost: localhost\r\nHost: localhost\r\nConnection: close\r\n\r\n"
                )
            ).Status
        );
    }

    // A kubelet names the pod's address, Prometheus the service, and HAProxy 2.6 nothing.
    [Theory]
    [InlineData("GET /livez HTTP/1.0\r\n")]
    [InlineData("GET /v1/status HTTP/1.0\r\n")]
    [InlineData("GET /readyz HTTP/1.1\r\nHost: store.test\r\n")]
    [InlineData("GET /health HTTP/1.1\r\nHost: store.test\r\n")]
    [InlineData("GET /metrics HTTP/1.1\r\nHost: store.test\r\n")]
    [InlineData("GET /version HTTP/1.1\r\nHost: store.test\r\n")]
    public async Task Probe_ByAnyName_IsServed(string head) =>
        Assert.Equal(200, (await node.RawAsync(head + "Connection: close\r\n\r\n")).Status);

    // nginx 1.22 speaks HTTP/1.0 to its upstream by default, and then sends no Content-Length for an empty body.
    [Fact]
    public async Task Post_Http10WithoutALength_HasAnEmptyBody() =>
        Assert.Equal(
            200,
            (
                await node.RawAsync("POST /v3/lease/leases HTTP/1.0\r\nHost: localhost\r\nConnection: close\r\n\r\n")
            ).Status
        );

    [Fact]
    public async Task Garbage_OnThePort_ChangesNothing()
    {
        long before = await RevisionAsync();
        Random random = new(42);
        for (int i = 0; i < 20; i++)
        {
            byte[] garbage = new byte[random.Next(1, 5000)];
            random.NextBytes(garbage);
            using TcpClient client = new();
            await client.ConnectAsync(node.BaseAddress.Host, node.BaseAddress.Port);
            await client.GetStream().WriteAsync(garbage);
        }

        Assert.Equal(before, await RevisionAsync());
    }

    [Fact]
    public async Task Responses_ToAnotherOrigin_AllowNoCors()
    {
        using HttpResponseMessage response = await node.SendAsync(
            HttpMethod.Options,
            "/v1/kv/x",
            ("Origin", "http://evil.example"),
            ("Access-Control-Request-Method", "PUT")
        );

        await ProblemAssert.IsAsync(ProblemType.MethodNotAllowed, response);
        Assert.DoesNotContain(response.Headers, header =>
            header.Key.StartsWith("Access-Control", StringComparison.OrdinalIgnoreCase)
        );
    }

    private async Task<long> RevisionAsync() =>
        long.Parse((await node.Client.GetAsync("/v1/status")).Header("RaftStore-Revision"));

    private async Task<RawResponse> SendHugeAsync(string lengthHeader, bool chunked)
    {
        using TcpClient client = new();
        await client.ConnectAsync(node.BaseAddress.Host, node.BaseAddress.Port);
        NetworkStream stream = client.GetStream();
        await stream.WriteAsync(
            Encoding.ASCII.GetBytes(
                $"PUT /v1/kv/huge HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{lengthHeader}\r\n"
            )
        );
        byte[] piece = new byte[1 << 20];
        for (int sent = 0; sent < HundredMebibytes; sent += piece.Length)
        {
            if (chunked)
            {
                await stream.WriteAsync("100000\r\n"u8.ToArray());
            }

            await stream.WriteAsync(piece);
            if (chunked)
            {
                await stream.WriteAsync("\r\n"u8.ToArray());
            }
        }

        if (chunked)
        {
            await stream.WriteAsync("0\r\n\r\n"u8.ToArray());
        }

        MemoryStream received = new();
        await stream.CopyToAsync(received);
        return RawHttp.Parse(received.ToArray());
    }
}
