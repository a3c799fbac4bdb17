using System.Text;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary>
/// Requests whose end is ambiguous (RFC 9112 §6 and §11.2), and malformed bodies. They are refused, nothing is written,
/// and the connection accepts no further request.
/// </summary>
public sealed class FramingTests(OneNode node) : IClassFixture<OneNode>
{
    private const string OneByteChunked = "1\r\nx\r\n0\r\n\r\n";

    [Theory]
    [InlineData("Content-Length: +1", "x")]
    [InlineData("Content-Length: -0", "")]
    [InlineData("Content-Length: 1, 1", "x")]
    [InlineData("Content-Length: 1\r\nContent-Length: 1", "x")]
    [InlineData("Content-Length: 1\r\nContent-Length: 2", "x")]
    [InlineData("Content-Length: 1 1", "x")]
    [InlineData("Content-Length: 0x1", "x")]
    [InlineData("Content-Length:", "x")]
    [InlineData("Content-Length: 99999999999999999999999999", "x")]
    [InlineData("Content-Length: 3\r\nTransfer-Encoding: chunked", OneByteChunked)]
    [InlineData("Transfer-Encoding: gzip, chunked", OneByteChunked)]
    [InlineData("Transfer-Encoding: chunked, chunked", OneByteChunked)]
    [InlineData("Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked", OneByteChunked)]
    [InlineData("Transfer-Encoding: chunked, identity", OneByteChunked)]
    [InlineData("Transfer-Encoding: identity", "x")]
    [InlineData("Transfer-Encoding: xchunked", OneByteChunked)]
    [InlineData("Transfer-Encoding: \vchunked", OneByteChunked)]
    [InlineData("Transfer-Encoding: chunked;a=b", OneByteChunked)]
    [InlineData("Transfer-Encoding:", "")]
    [InlineData("Transfer-Encoding : chunked", OneByteChunked)]
    [InlineData("Transfer-Encoding:\r\n chunked", OneByteChunked)]
    [InlineData("Content-Length: 1\r\nX: folded\r\n line", "x")]
    [InlineData("Content-Length: 1\r\nX: a\nTransfer-Encoding: chunked", "x")]
    [InlineData("Content-Length: 1\r\nX: a\rb", "x")]
    public Task Length_Ambiguous_Is400(string headers, string body) => IsRefusedAsync("HTTP/1.1", headers, body);

    [Theory]
    [InlineData("Transfer-Encoding: chunked", OneByteChunked)]
    [InlineData("X: no length", "")]
    public Task Length_AmbiguousInHttp10_Is400(string headers, string body) =>
        IsRefusedAsync("HTTP/1.0", headers, body);

    [Theory]
    [InlineData("fffffffff\r\n")]
    [InlineData("80000000\r\n")]
    [InlineData("ffffffffffffffffffff\r\n")]
    [InlineData("-1\r\nx\r\n0\r\n\r\n")]
    [InlineData("+1\r\nx\r\n0\r\n\r\n")]
    [InlineData("0x1\r\nx\r\n0\r\n\r\n")]
    [InlineData(" 1\r\nx\r\n0\r\n\r\n")]
    [InlineData("1 \r\nx\r\n0\r\n\r\n")]
    [InlineData("\r\nx\r\n0\r\n\r\n")]
    [InlineData("1\nx\n0\n\n")]
    [InlineData("1\r\nxy\r\n0\r\n\r\n")]
    [InlineData("1;a\nb\r\nx\r\n0\r\n\r\n")]
    [InlineData("1;a\rb\r\nx\r\n0\r\n\r\n")]
    [InlineData("1\r\nx\r\n0\r\nNo colon\r\n\r\n")]
    [InlineData("1\r\nx\r\n0\r\nX: \0\r\n\r\n")]
    [InlineData("1\r\nx\r\n0\r\nX: \u00ff\r\n\r\n")]
    [InlineData("1\r\nx\r\n0\r\nX\u00ff: a\r\n\r\n")]
    public async Task Chunk_Malformed_Is400AndNotApplied(string body)
    {
        ProblemAssert.Is(
            ProblemType.InvalidRequest,
            await IsRefusedAsync("HTTP/1.1", "Transfer-Encoding: chunked", body),
            isWrite: true
        );

        RawResponse json = await node.RawAsync(
            $"POST /v1/compact HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n{body}"
        );
        ProblemAssert.Is(ProblemType.InvalidRequest, json, isWrite: true);
    }

    [Theory]
    [InlineData("Content-Length: 1", "x")]
    [InlineData("Content-Length: 01", "x")]
    [InlineData("content-length: \t1 ", "x")]
    [InlineData("Content-Length: 1\r\nExpect: 100-continue", "x")]
    [InlineData("Transfer-Encoding: chunked", OneByteChunked)]
    [InlineData("Transfer-Encoding: CHUNKED", OneByteChunked)]
    [InlineData("Transfer-Encoding: chunked", "1;name=\"value\"\r\nx\r\n0\r\n\r\n")]
    [InlineData("Transfer-Encoding: chunked", "1\r\nx\r\n0\r\nContent-Length: 7\r\nHost: elsewhere\r\n\r\n")]
    public async Task Length_Unambiguous_IsAccepted(string headers, string body)
    {
        string key = $"framing/{Guid.NewGuid():N}";

        string response = Encoding.ASCII.GetString(
            await SendAsync(key, "HTTP/1.1", headers + "\r\nConnection: close", body)
        );

        Assert.Contains("HTTP/1.1 200 OK", response);
        Assert.Equal("x", await node.Client.GetStringAsync($"/v1/kv/{key}"));
    }

    /// <summary>Sends it with a second request hidden behind it, which must not be executed.</summary>
    private async Task<RawResponse> IsRefusedAsync(string version, string headers, string body)
    {
        string key = $"framing/{Guid.NewGuid():N}";
        string smuggled = $"PUT /v1/kv/{key}/smuggled HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\ny";

        RawResponse response = RawHttp.Parse(await SendAsync(key, version, headers, body + smuggled));

        Assert.Equal(400, response.Status);
        Assert.Equal(0, (long)(await node.Client.GetAsync($"/v1/kv?prefix={key}&count_only").JsonAsync())["count"]!);
        return response;
    }

    private Task<byte[]> SendAsync(string key, string version, string headers, string body) =>
        RawHttp.ExchangeAsync(
            node.BaseAddress,
            Encoding.Latin1.GetBytes($"PUT /v1/kv/{key} {version}\r\nHost: localhost\r\n{headers}\r\n\r\n{body}")
        );
}
