using System.Net;
using System.Net.Sockets;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Transport;

/// <summary>
/// The outcome of a write over HTTP/2, and the choice of the HTTP version. Source: SocketsHttpHandler of .NET 10, and
/// RFC 9113 §8.7.
/// </summary>
public sealed class Http2Tests
{
    [Theory]
    [InlineData(Http2Reply.Close, true)]
    [InlineData(Http2Reply.Close, false)]
    [InlineData(Http2Reply.InternalError, true)]
    [InlineData(Http2Reply.InternalError, false)]
    public async Task Write_StreamBreaksAfterTheHeaders_IsUnknownAndSentOnce(Http2Reply reply, bool hasBody)
    {
        using Http2Server server = new(reply);
        await using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => WriteAsync(client, hasBody));

        Assert.Equal((WriteOutcome.Unknown, 1), (failure.Outcome, server.Writes));
    }

    [Theory]
    [InlineData(Http2Reply.RefusedStream, true)]
    [InlineData(Http2Reply.RefusedStream, false)]
    [InlineData(Http2Reply.GoAway, true)]
    [InlineData(Http2Reply.GoAway, false)]
    public async Task Write_RefusedUnprocessed_IsSentAgain(Http2Reply reply, bool hasBody)
    {
        using Http2Server server = new(reply);
        await using RaftStoreClient client = Clients.WithLongTimeouts(server.Endpoint);

        await WriteAsync(client, hasBody);

        Assert.Equal(2, server.Writes);
    }

    [Fact]
    public async Task Address_SpeaksOnlyHttp1AtFirst_IsUpgradedLater()
    {
        using ScriptedServer early = new(Reply.Json(200, """{"revision":7,"version":1,"deleted":1}"""));
        using Http2Server late = new(Http2Reply.Success);
        ManualClock clock = new();
        Uri target = early.Endpoint;
        await using RaftStoreClient client = Clients.Default([early.Endpoint], options =>
            (options.ExactlyOnce, options.TimeProvider, options.ConfigureHandler) = (false, clock, Redirect)
        );
        await client.PutAsync("k", "v");

        target = late.Endpoint;

        await Eventually.HoldsAsync("a write uses HTTP/2", async () =>
        {
            clock.Advance(TimeSpan.FromSeconds(1));
            await client.PutAsync("k", "v");
            return late.Writes > 0;
        });

        HttpMessageHandler Redirect(SocketsHttpHandler handler)
        {
            handler.ConnectCallback = async (context, cancellationToken) =>
            {
                Socket socket = new(SocketType.Stream, ProtocolType.Tcp);
                int port =
                    context.InitialRequestMessage.Version == HttpVersion.Version20 ? target.Port : early.Endpoint.Port;
                await socket.ConnectAsync(IPAddress.Loopback, port, cancellationToken);
                return new NetworkStream(socket, ownsSocket: true);
            };
            return handler;
        }
    }

    [Fact]
    public async Task Address_StartsForALongTime_IsUpgradedSoonAfterwards()
    {
        ManualClock clock = new();
        StartingNode node = new(clock);
        using HttpMessageInvoker http = new(node);
        HttpVersionNegotiator negotiator = new(
            new ClientContext(new() { TimeProvider = clock }),
            "http://node",
            CancellationToken.None
        );
        for (int i = 0; i < 10; i++)
        {
            clock.Advance(TimeSpan.FromMinutes(2));
            Assert.Equal(HttpVersion.Version11, (await negotiator.GetAsync(http)).Version);
        }

        node.IsServing = true;
        clock.Advance(TimeSpan.FromSeconds(2));

        await Eventually.HoldsAsync("HTTP/2 is used", async () =>
            (await negotiator.GetAsync(http)).Version == HttpVersion.Version20
        );
    }

    [Fact]
    public async Task Burst_ProxyRefusesHttp2_OpensFewConnections()
    {
        using ScriptedServer proxy = new(Reply.Json(200, """{"revision":7,"version":1,"deleted":1}"""));
        await using RaftStoreClient client = Clients.Default([proxy.Endpoint], options => options.ExactlyOnce = false);

        await Concurrently.RunAsync(500, i => client.PutAsync($"burst/{i}", "v"));

        // A client of another test may still call this port, so only these keys count.
        string[] targets =
        [
            .. proxy.Requests.Select(request => request.Target).Where(target => target.Contains("burst")),
        ];
        Assert.Distinct(targets);
        Assert.Equal(500, targets.Length);
        Assert.InRange(proxy.Connections, 1, 40);
    }

    private static Task WriteAsync(RaftStoreClient client, bool hasBody) =>
        hasBody ? client.PutAsync("k", "v") : client.DeleteAsync("k");

    /// <summary>Lets HTTP/2 requests time out until it is serving.</summary>
    private sealed class StartingNode(ManualClock clock) : HttpMessageHandler
    {
        public bool IsServing { get; set; }

        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            if (IsServing || request.Version == HttpVersion.Version11)
            {
                return Task.FromResult(new HttpResponseMessage());
            }

            clock.Advance(TimeSpan.FromSeconds(3));
            throw new HttpRequestException();
        }
    }
}
