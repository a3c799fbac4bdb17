using System.Net.Http.Headers;
using Grpc.Core;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftStore.Cluster.Overload;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Tests.Overload;

namespace RaftStore.Server.Tests.Connections;

/// <summary>HTTP/2 clients that do not read their responses.</summary>
public sealed class UnreadStreamsTests : IAsyncLifetime
{
    private const int StreamBytes = 12 << 10;
    private const int ValueBytes = 10_000;
    private const int Keys = 10;

    /// <summary>No timeout ends a stream, so only the rules of memory do.</summary>
    private readonly TestServer _server = TestServer.StartWith(web =>
        web.ConfigureKestrel(kestrel => kestrel.Limits.MinResponseDataRate = null)
            .ConfigureServices(services =>
                services.Configure<HostOptions>(host => host.ShutdownTimeout = Eventually.Deadline)
            )
    );

    private MemoryBudget Budget => _server.Service<MemoryBudget>();

    /// <summary>All but the flat prices of the connections.</summary>
    private long ChargedBytes => Budget.Transfers.UsedBytes + Budget.Resident.ReservedBytes(MemoryUse.Watch);

    public async ValueTask InitializeAsync()
    {
        await _server.BecomesReadyAsync();
        await _server.SettledBudgetAsync();
        using EtcdCaller etcd = new(_server.BaseAddress);
        await etcd.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = FloodRequests.Lease, Ttl = 3600 });
        await Concurrently.RunAsync(Keys, key =>
            etcd.PutAsync($"t/{key}", new string('v', ValueBytes), FloodRequests.Lease)
        );
    }

    public async ValueTask DisposeAsync() => await _server.DisposeAsync();

    [Fact]
    public async Task EveryEndpoint_FloodedByAClientThatNeverReads_IsChargedAndLimited()
    {
        MappedRoute[] routes = MappedRoute.Of(_server);
        Assert.Empty(routes.Where(route => !FloodRequests.Has(route)).Select(route => route.Path));
        foreach (MappedRoute route in routes.Where(route => !route.Path.StartsWith("/v3beta")))
        {
            foreach (string method in route.Methods)
            {
                Exception? failure = await Record.ExceptionAsync(() => FloodAsync(route, method));
                Assert.True(failure is null, $"{method} {route.Path}: {failure}");
            }
        }
    }

    [Theory]
    [InlineData("/metrics")]
    [InlineData("/v1/kv/t/0")]
    public async Task Responses_Unread_AreChargedWithAllTheirBytesUntilRead(string target)
    {
        // The connection that wrote the keys may still be charged.
        await IsReleasedAsync();
        using RawHttp2 client = new(_server.BaseAddress);
        await SendAsync(client, 20, () => new(HttpMethod.Get, new Uri(_server.BaseAddress, target)));
        await client.ReadUntilAsync(() => client.UnansweredStreams == 0);
        long chargedBytes = ChargedBytes + ConnectionMemory.FreeBytes;

        await client.OpenWindowsAsync();
        await client.ReadUntilAsync(() => client.OpenStreams == 0);

        long heldBytes = client.BodyBytes + (20 * StreamBytes);
        Assert.InRange(chargedBytes, heldBytes, 3 * heldBytes);
        await IsReleasedAsync();
        Assert.False(client.IsClosed);
    }

    [Fact]
    public async Task ShortResponses_Unread_StayChargedAfterTheirHandlers()
    {
        // With this many streams, rounding cannot make up for a missing charge.
        const int Streams = 400;
        const int BufferBytes = 4 << 10;
        using RawHttp2 client = new(_server.BaseAddress);

        await SendAsync(client, Streams, () => new(HttpMethod.Get, new Uri(_server.BaseAddress, "/livez")));
        string completed = $"raftstore_http_requests_total{{route=\"livez\",method=\"GET\",status=\"200\"}} {Streams}";
        await Eventually.HoldsAsync("all handlers have returned", () => _server.HasMetricAsync(completed));

        Assert.InRange(ChargedBytes + ConnectionMemory.FreeBytes, Streams * (StreamBytes + BufferBytes), long.MaxValue);
        await client.OpenWindowsAsync();
        await client.ReadUntilAsync(() => client.OpenStreams == 0);
        await IsReleasedAsync();
        Assert.False(client.IsClosed);
    }

    [Fact]
    public async Task Lists_Unread_ReserveTheirBuffers()
    {
        using RawHttp2 client = new(_server.BaseAddress);
        await SendAsync(client, 5, () => new(HttpMethod.Get, new Uri(_server.BaseAddress, "/v1/kv?prefix=t/")));
        await client.ReadUntilAsync(() => client.UnansweredStreams == 0);

        Assert.InRange(Budget.Transfers.ReservedBytes(MemoryUse.Response), 5 * (32 << 10), 5 * Keys * ValueBytes);
    }

    [Fact]
    public async Task Renewals_Unread_AreCharged()
    {
        byte[] renewal = [0, 0, 0, 0, 2, 8, (byte)FloodRequests.Lease];
        using ByteArrayContent renewals = new([.. Enumerable.Repeat(renewal, 1000).SelectMany(bytes => bytes)]);
        renewals.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
        using RawHttp2 client = new(_server.BaseAddress);

        await client.SendAsync(
            new(HttpMethod.Post, new Uri(_server.BaseAddress, EtcdMethods.LeaseKeepAlive.FullName))
            {
                Content = renewals,
            }
        );

        await Eventually.HoldsAsync("the renewals are charged", () => ChargedBytes > 1_000_000);
        await client.CancelAllAsync();
        await IsReleasedAsync();
    }

    [Fact]
    public async Task Renewals_WithLittleMemory_AllGetTheirResponses()
    {
        Budget.Transfers.Resize(4 * ConnectionMemory.StepBytes);
        using EtcdCaller etcd = new(_server.BaseAddress);
        using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> call = etcd.Open(
            EtcdMethods.LeaseKeepAlive
        );
        for (int sent = 0; sent < 1000; sent++)
        {
            await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Id = FloodRequests.Lease });
        }

        await call.RequestStream.CompleteAsync();
        Assert.Equal(1000, await call.ResponseStream.ReadAllAsync().CountAsync(response => response.Ttl > 0));
    }

    [Fact]
    public async Task RangeStream_PausedDuringAPlannedStop_Finishes()
    {
        MappedRoute route = MappedRoute.Of(_server).Single(route => route.Path == EtcdMethods.RangeStream.FullName);
        using RawHttp2 client = new(_server.BaseAddress);
        await client.SendAsync(FloodRequests.Make(_server.BaseAddress, route, "POST"));
        await client.ReadUntilAsync(() => client.UnansweredStreams == 0);
        using EtcdCaller etcd = new(_server.BaseAddress);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = etcd.Open(EtcdMethods.Watch);
        await watch.CreateAsync(new WatchCreateRequest { Key = FloodRequests.AllKeys.Key });
        await watch.NextAsync();

        _server.BeginShutdown();
        await Assert.ThrowsAsync<RpcException>(watch.NextAsync);
        await client.OpenWindowsAsync();
        await client.ReadUntilAsync(() => client.OpenStreams == 0);

        Assert.InRange(client.BodyBytes, Keys * ValueBytes, (Keys + 1) * ValueBytes);
    }

    [Fact]
    public async Task Watch_UnreadUntilItsTimeout_EndsWithoutItsConnection()
    {
        WatchCreateRequest everything = new()
        {
            Key = "t/"u8.ToArray(),
            RangeEnd = "t0"u8.ToArray(),
            StartRevision = 1,
        };
        byte[] message = EtcdMarshaller<WatchRequest>.Encode(new WatchRequest { CreateRequest = everything }, new());
        using ByteArrayContent body = new([0, 0, 0, 0, (byte)message.Length, .. message]);
        body.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
        using HttpRequestMessage request = new(
            HttpMethod.Post,
            new Uri(_server.BaseAddress, EtcdMethods.Watch.FullName)
        );
        request.Content = body;
        request.Headers.Add("grpc-timeout", "2S");
        using RawHttp2 client = new(_server.BaseAddress);

        await client.SendAsync(request);
        await client.ReadUntilAsync(() => client.OpenStreams == 0);

        Assert.False(client.IsClosed);
    }

    private static async Task SendAsync(RawHttp2 client, int count, Func<HttpRequestMessage> make)
    {
        for (int sent = 0; sent < count && !client.IsClosed; sent++)
        {
            await client.SendAsync(make());
        }
    }

    private async Task FloodAsync(MappedRoute route, string method)
    {
        const int ShareBytes = 128 << 10;
        using RawHttp2 client = new(_server.BaseAddress);

        // With ample memory, every stream that stays open is charged until its client cancels it.
        Budget.Resident.Resize(64 << 20);
        Budget.Transfers.Resize(64 << 20);
        await SendAsync(client, 6, Make);
        await client.ReadUntilAsync(() => client.UnansweredStreams == 0);
        await Eventually.HoldsAsync("the open streams are charged", async () =>
        {
            await client.ReadAvailableAsync();
            return client.OpenStreams * StreamBytes <= ChargedBytes + ConnectionMemory.FreeBytes;
        });
        await client.CancelAllAsync();
        await IsReleasedAsync();
        Assert.False(client.IsClosed);

        // With little memory, the server ends the streams that do not fit.
        Budget.Resident.Resize(Budget.Resident.UsedBytes + ShareBytes);
        Budget.Transfers.Resize(ShareBytes);
        await SendAsync(client, 48, Make);
        await client.ReadUntilAsync(() => client.OpenStreams * StreamBytes <= 3 * ShareBytes);
        client.Dispose();
        await IsReleasedAsync();

        HttpRequestMessage Make() => FloodRequests.Make(_server.BaseAddress, route, method);
    }

    private Task IsReleasedAsync() =>
        Eventually.HoldsAsync("all memory is released", () => ChargedBytes == 0, () => $"{ChargedBytes} bytes");
}
