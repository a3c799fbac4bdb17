using System.Net;
using System.Net.Http.Headers;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>
/// The framing of unary calls (ADR 58), as gRPC's documents PROTOCOL-HTTP2, compression and statuscodes give it.
/// </summary>
public sealed class UnaryGrpcTests(OneNode node) : IClassFixture<OneNode>
{
    /// <summary>A request for the key <c>k</c>.</summary>
    private const string Message = "0A016B";

    private const string Framed = "0000000003" + Message;

    [Theory]
    [InlineData(Framed, null, "0")]
    [InlineData(Framed, "snappy", "0")]
    [InlineData("", null, "13")]
    [InlineData("000000", null, "13")]
    [InlineData("0000000004" + Message, null, "13")]
    [InlineData(Framed + Framed, null, "13")]
    [InlineData("007F000000" + Message, null, "8")]
    [InlineData("0100000003" + Message, null, "13")]
    [InlineData("0100000003" + Message, "gzip", "13")]
    [InlineData("0100000012" + "1F8B0800000000000003" + "010600F9FF" + Message, "gzip", "13")]
    [InlineData("0200000003" + Message, "gzip", "13")]
    [InlineData("0100000003" + Message, "snappy", "12")]
    public async Task Call_WithThisBodyAndEncoding_HasThisStatus(string body, string? encoding, string status)
    {
        using HttpResponseMessage response = await PostAsync(
            EtcdMethods.Range.FullName,
            Convert.FromHexString(body),
            ("grpc-encoding", encoding)
        );

        HttpResponseHeaders fields = status == "0" ? response.TrailingHeaders : response.Headers;
        Assert.Equal([status], fields.GetValues("grpc-status"));
    }

    // A web page can post text, and the browser would add its client certificate.
    [Theory]
    [InlineData("application/grpc+proto", HttpStatusCode.OK)]
    [InlineData("text/plain", HttpStatusCode.UnsupportedMediaType)]
    public async Task Call_WithThisContentType_HasThisHttpStatus(string type, HttpStatusCode status)
    {
        using HttpResponseMessage response = await PostAsync(
            EtcdMethods.Range.FullName,
            Convert.FromHexString(Framed),
            type: type
        );

        Assert.Equal(status, response.StatusCode);
        Assert.Equal(status == HttpStatusCode.OK, response.TrailingHeaders.Contains("grpc-status"));
    }

    [Fact]
    public async Task Error_OnTheWire_HasEtcdsText()
    {
        using HttpResponseMessage response = await PostAsync(EtcdMethods.Put.FullName, new byte[5]);

        Assert.Equal(["etcdserver: key is not provided"], response.Headers.GetValues("grpc-message"));
    }

    [Fact]
    public async Task Lock_ClientStaysPastItsDeadline_EndsAndLeavesTheQueue()
    {
        using EtcdCaller etcd = new(node.Server.BaseAddress);
        LockRequest request = new() { Name = Bytes("unary-deadline"), Lease = await etcd.GrantAsync(3600) };
        await etcd.CallAsync(EtcdMethods.Lock, request);
        byte[] second = EtcdMarshaller<LockRequest>.Encode(request with { Lease = await etcd.GrantAsync(3600) }, new());

        using HttpResponseMessage response = await PostAsync(
            EtcdMethods.Lock.FullName,
            [0, 0, 0, 0, (byte)second.Length, .. second],
            ("grpc-timeout", "300m")
        );

        Assert.Equal(["4"], response.Headers.GetValues("grpc-status"));
        await Eventually.HoldsAsync("only the holder is left", async () =>
            (await etcd.ListAsync("unary-deadline/")).Count == 1
        );
    }

    private async Task<HttpResponseMessage> PostAsync(
        string path,
        byte[] body,
        (string Name, string? Value) header = default,
        string type = "application/grpc"
    )
    {
        using HttpRequestMessage request = new(HttpMethod.Post, path)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(body) { Headers = { ContentType = new MediaTypeHeaderValue(type) } },
        };
        if (header.Value is not null)
        {
            request.Headers.Add(header.Name!, header.Value);
        }

        return await node.Server.Client.SendAsync(request);
    }
}
