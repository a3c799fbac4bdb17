using System.Buffers;
using System.Net.Http.Headers;
using System.Security.Cryptography;
using Grpc.Core;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftStore.Etcd;
using RaftStore.Server.Connections;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>A planned stop ends streams with Unavailable. etcd's clients take a reset with CANCEL as final.</summary>
public sealed class EtcdShutdownTests : IAsyncLifetime
{
    private const long Lease = 7;
    private const string Candidate = "e/7";

    /// <summary>No timeout ends a stream.</summary>
    private readonly TestServer _server = TestServer.StartWith(web =>
        web.ConfigureKestrel(kestrel => kestrel.Limits.MinResponseDataRate = null)
            .ConfigureServices(services =>
                services.Configure<HostOptions>(host => host.ShutdownTimeout = Eventually.Deadline)
            )
    );

    private EtcdCaller _etcd = null!;

    public async ValueTask InitializeAsync()
    {
        await _server.BecomesReadyAsync();
        _etcd = new EtcdCaller(_server.BaseAddress);
        await _etcd.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = Lease, Ttl = 3600 });
        await _etcd.PutAsync(Candidate, RandomNumberGenerator.GetHexString(1 << 20), Lease);
    }

    public async ValueTask DisposeAsync()
    {
        _etcd.Dispose();
        await _server.DisposeAsync();
    }

    [Fact]
    public Task Watch_ClientHasPaused_EndsWithUnavailable() =>
        AssertEndsWhilePausedAsync(
            EtcdMethods.Watch,
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = EtcdCaller.Bytes(Candidate), StartRevision = 1 },
            }
        );

    [Fact]
    public Task Observe_ClientHasPaused_EndsWithUnavailable() =>
        AssertEndsWhilePausedAsync(EtcdMethods.Observe, new LeaderRequest { Name = EtcdCaller.Bytes("e") });

    [Fact]
    public Task Snapshot_ClientHasPaused_EndsWithUnavailable() =>
        AssertEndsWhilePausedAsync(EtcdMethods.Snapshot, new EmptyRequest());

    [Fact]
    public async Task IdleStreamsAndWaits_End_WithUnavailable()
    {
        using var watch = _etcd.Open(EtcdMethods.Watch);
        await watch.CreateAsync(new WatchCreateRequest { Key = EtcdCaller.Bytes("quiet") });
        await watch.NextAsync();
        using var renewals = _etcd.Open(EtcdMethods.LeaseKeepAlive);
        await renewals.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Id = Lease });
        await renewals.NextAsync();
        Task[] waits =
        [
            watch.NextAsync(),
            renewals.NextAsync(),
            _etcd.CallAsync(EtcdMethods.Lock, new LockRequest { Name = EtcdCaller.Bytes("e") }),
            _etcd.CallAsync(EtcdMethods.Campaign, new CampaignRequest { Name = EtcdCaller.Bytes("e") }),
        ];
        await Eventually.HoldsAsync("both calls wait", async () => (await _etcd.ListAsync("e/")).Count == 3);

        Stop();

        foreach (Task wait in waits)
        {
            Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => wait)).StatusCode);
        }
    }

    [Fact]
    public async Task Connection_ClientKeepsItOpen_LingersBeforeItIsClosed()
    {
        using RawHttp2 client = new(_server.BaseAddress);
        await client.SendAsync(new HttpRequestMessage(HttpMethod.Head, new Uri(_server.BaseAddress, "/readyz")));
        await client.ReadUntilAsync(() => client.UnansweredStreams == 0);
        await client.CancelAllAsync();
        long stopped = TimeProvider.System.GetTimestamp();

        Stop();
        await client.ReadUntilAsync(() => false);

        Assert.True(TimeProvider.System.GetElapsedTime(stopped) > LingeringCloseReader.MaxLinger * 0.9);
    }

    [Fact]
    public async Task GatewayStream_ClientHasPaused_EndsWithAWholeMessageAndTheError()
    {
        using HttpRequestMessage request = new(HttpMethod.Post, new Uri(_server.BaseAddress, "/v3/election/observe"))
        {
            Content = new StringContent("""{"name":"ZQ=="}"""),
            Version = new Version(2, 0),
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        using HttpClient client = new();
        using HttpResponseMessage response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);

        Stop();

        Assert.Contains("etcdserver: server stopped", (await response.Content.ReadAsStringAsync())[^200..]);
    }

    /// <summary>Stops the node while the stream's long message waits for the client's flow-control window.</summary>
    private async Task AssertEndsWhilePausedAsync<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        TRequest request
    )
        where TRequest : class
        where TResponse : class
    {
        ArrayBufferWriter<byte> message = new();
        EtcdModel.Instance.Serialize(message, request);
        using HttpRequestMessage call = GrpcRequest(
            method.FullName,
            [0, 0, 0, 0, (byte)message.WrittenCount, .. message.WrittenSpan]
        );
        using HttpClient client = new();
        using HttpResponseMessage response = await client.SendAsync(call, HttpCompletionOption.ResponseHeadersRead);
        Stream body = await response.Content.ReadAsStreamAsync();

        // This reaches into the long message.
        await body.ReadExactlyAsync(new byte[30_000]);
        Stop();
        await body.CopyToAsync(Stream.Null);

        Assert.Equal([$"{(int)StatusCode.Unavailable}"], response.TrailingHeaders.GetValues("grpc-status"));
    }

    private HttpRequestMessage GrpcRequest(string method, byte[] body) =>
        new(HttpMethod.Post, new Uri(_server.BaseAddress, method))
        {
            Content = new ByteArrayContent(body)
            {
                Headers = { ContentType = new MediaTypeHeaderValue("application/grpc") },
            },
            Version = new Version(2, 0),
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };

    private void Stop() => _server.BeginShutdown();
}
