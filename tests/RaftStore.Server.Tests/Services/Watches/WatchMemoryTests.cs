using System.Net;
using System.Text;
using Grpc.Core;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Overload;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Node.Watches;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Services.Watches;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Services.Tests.Watches;

/// <summary>What watches hold counts against the memory budget.</summary>
public sealed class WatchMemoryTests : IAsyncLifetime
{
    private static readonly string LongValue = new('v', 200_000);

    private readonly List<IDisposable> _owned = [];
    private TestServer _server = null!;
    private EtcdCaller _etcd = null!;

    private MemoryBudget Budget => _server.Service<LocalNode>().Budget;

    private long WatchBytes => Budget.Resident.ReservedBytes(MemoryUse.Watch);

    private WatchService Watches => _server.Service<WatchService>();

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartReadyAsync(("max-memory", "256MiB"));
        await _server.SettledBudgetAsync();
        _etcd = Own(new EtcdCaller(_server.BaseAddress));
    }

    public async ValueTask DisposeAsync()
    {
        Enumerable.Reverse(_owned).ToList().ForEach(owned => owned.Dispose());
        await _server.DisposeAsync();
    }

    [Fact]
    public async Task Read_WithoutMemory_TakesOnlySmallChangesAndTheRestLater()
    {
        (WatchStream large, WatchStream small) = (await WatchAsync(Only("large")), await WatchAsync(Only("small")));
        Action restore = Budget.Transfers.Exhaust();
        await PutLargeAndSmallAsync();

        Assert.Single(await ReadAsync(small));
        Assert.Empty(await PollAsync(large));

        restore();
        Assert.Equal(Assert.Single(await ReadAsync(large)).MemoryBytes, Budget.Transfers.UsedBytes);
        Assert.Empty(await PollAsync(large));
        Assert.Equal((0, 0), (Budget.Transfers.UsedBytes, Watches.BacklogBytes));
    }

    [Fact]
    public async Task Cancel_WhileWatchesWaitForMemory_ReleasesTheWatchAndTheOthersGoOn()
    {
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = _etcd.Open(EtcdMethods.Watch);
        await CreateAsync(stream, "large");
        await CreateAsync(stream, "small");
        long bytes = WatchBytes;
        await CreateAsync(stream, "large");
        Action restore = Budget.Transfers.Exhaust();
        await PutLargeAndSmallAsync();
        Assert.Equal(1, (await stream.NextAsync()).WatchId);

        await stream.RequestStream.WriteAsync(new WatchRequest { CancelRequest = new() { WatchId = 2 } });

        Assert.True((await stream.NextAsync()).Canceled);
        await Eventually.HoldsAsync("the watch is released", () => WatchBytes == bytes);
        restore();
        Assert.True(await stream.NextAsync() is { WatchId: 0, Events.Count: 1 });
    }

    [Fact]
    public async Task Stream_OfManyWatchesThatIsNotRead_StaysWithinTheBacklogAndMissesNothing()
    {
        // Each value counts twice, so these are 15 MiB for a backlog of 4 MiB.
        const int Keys = 40;
        WatchStream other = await WatchAsync(Only("last"));
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> paused = Own(new EtcdCaller(_server.BaseAddress))
            .Open(EtcdMethods.Watch);
        for (int i = 0; i < Keys; i++)
        {
            Assert.False((await CreateAsync(paused, $"k{i}")).Canceled);
        }

        for (int i = 0; i < Keys; i++)
        {
            await _etcd.PutAsync($"k{i}", LongValue);
        }

        await _etcd.PutAsync("last", LongValue);
        Assert.Single(await ReadAsync(other));

        // The messages that the client has not read are still in the backlog, which counts them.
        Assert.InRange(Watches.BacklogBytes, 1 << 20, Budget.Shares.WatchBacklog + (1 << 20));
        Assert.InRange(Budget.Transfers.ReservedBytes(MemoryUse.Response), 0, 1 << 20);
        List<string> keys = await paused
            .ResponseStream.ReadAllAsync()
            .Take(Keys)
            .Select(one => Text(Assert.Single(one.Events!).Kv!.Key))
            .ToListAsync();
        Assert.Equal(Keys, keys.Distinct().Count());
    }

    [Fact]
    public async Task Backlog_ChangeOfManyRanges_CountsOnceAndIsShared()
    {
        WatchStream[] watches = await Concurrently.RunAsync(50, i =>
            WatchAsync(new WatchQuery(KvRange.From(Bytes($"a{i}"))))
        );
        WatchStream other = await WatchAsync(Only("0"));
        await _etcd.PutAsync("k", LongValue);
        await _etcd.PutAsync("0", "v");
        await ReadAsync(other);

        Assert.InRange(Watches.BacklogBytes, 2 * LongValue.Length, 3 * LongValue.Length);
        Assert.Same((await ReadAsync(watches[0]))[0].Changes[0], (await ReadAsync(watches[^1]))[0].Changes[0]);
    }

    [Fact]
    public async Task Streams_ClientHasUsedItsShare_AreRefusedOnBothApisAndTheRestGoesOn()
    {
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> open = _etcd.Open(EtcdMethods.Watch);
        Assert.False((await CreateAsync(open, "k")).Canceled);
        Assert.InRange(WatchBytes, 14 << 10, 24 << 10);
        ConnectionMemory sibling = new(Budget, ClientId.OfAddress(IPAddress.Loopback));
        sibling.Open(Budget.Resident.CapacityBytes / 16 * 15);

        Assert.Contains(
            $"{Budget.Resident.UsedBytes >> 10} KiB (--max-memory)",
            (await CreateAsync(open, "more")).CancelReason
        );
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> more = Own(new EtcdCaller(_server.BaseAddress))
            .Open(EtcdMethods.Watch);
        Assert.Equal(
            StatusCode.ResourceExhausted,
            (await Assert.ThrowsAsync<RpcException>(() => more.NextAsync())).StatusCode
        );
        await ProblemAssert.IsAsync(
            ProblemType.Overloaded,
            await _server.Client.GetAsync("/v1/watch?key=k", HttpCompletionOption.ResponseHeadersRead)
        );
        (
            await Watches.WatchAsync(
                new ServiceCallContext(default, RequiredPermission.Keys),
                Only("of another client"),
                after: null
            )
        ).Stream!.Dispose();
        await _etcd.PutAsync("k", "v");
        Assert.Single((await open.NextAsync()).Events!);

        sibling.Close();
        Assert.False((await CreateAsync(open, "more")).Canceled);
        open.Dispose();
        await Eventually.HoldsAsync("the permits are released", () => WatchBytes == 0);
    }

    [Fact]
    public async Task Streams_SevenEighthsOfAConnectionWait_LeaveTheRestToOtherRequests()
    {
        EtcdCaller etcd = Own(new EtcdCaller(_server.BaseAddress, sharesOneConnection: true));
        await Concurrently.RunAsync(Budget.Shares.MaxStreams / 8 * 7, _ =>
            CreateAsync(Own(etcd.Open(EtcdMethods.Watch)), "k")
        );

        RpcException refused = await Assert.ThrowsAsync<RpcException>(Own(etcd.Open(EtcdMethods.Watch)).NextAsync);

        Assert.Contains("another connection", refused.Trailers.GetValue("raftstore-reason"));
        await etcd.PutAsync("other", "v");
    }

    [Fact]
    public async Task KeepAlive_WatchesHaveUsedTheConnectionsStreams_RenewsAndTheClientIsNamed()
    {
        EtcdCaller etcd = Own(new EtcdCaller(_server.BaseAddress, sharesOneConnection: true));
        await Concurrently.RunAsync(Budget.Shares.MaxStreams / 8 * 7, _ =>
            CreateAsync(Own(etcd.Open(EtcdMethods.Watch)), "k")
        );
        Assert.DoesNotContain("open watches", await DoctorAsync());
        await Assert.ThrowsAsync<RpcException>(Own(etcd.Open(EtcdMethods.Watch)).NextAsync);

        await AssertRenewsAsync(etcd);

        Assert.Contains("too many open watches or streams: a client at 127.0.0.1", await DoctorAsync());
    }

    [Fact]
    public async Task KeepAlive_WatchesHaveUsedTheClientsMemory_RenewsOnAnyConnection()
    {
        Assert.False((await CreateAsync(Own(_etcd.Open(EtcdMethods.Watch)), "k")).Canceled);
        Budget.Resident.Exhaust();
        await Assert.ThrowsAsync<RpcException>(Own(_etcd.Open(EtcdMethods.Watch)).NextAsync);

        await AssertRenewsAsync(_etcd);
        await AssertRenewsAsync(Own(new EtcdCaller(_server.BaseAddress)));

        Assert.Contains("a client at 127.0.0.1", await DoctorAsync());
    }

    [Fact]
    public async Task KeepAlives_Leaked_LeaveRoomForOtherRequests()
    {
        EtcdCaller etcd = Own(new EtcdCaller(_server.BaseAddress, sharesOneConnection: true));
        long lease = await etcd.GrantAsync(3600);
        await Concurrently.RunAsync(Budget.Shares.MaxStreams / 16 * 15, _ => RenewAsync(etcd, lease));

        await Assert.ThrowsAsync<RpcException>(Own(etcd.Open(EtcdMethods.LeaseKeepAlive)).NextAsync);

        await etcd.PutAsync("other", "v");
    }

    [Fact]
    public async Task Renewal_HttpWatchesHaveUsedTheConnections_FindsOne()
    {
        const int Connections = 64;
        await using TestServer server = await TestServer.StartReadyAsync(("connection-limit", $"{Connections}"));
        using HttpClient client = new() { BaseAddress = server.BaseAddress };
        using StringContent grant = new("""{"ID":7,"TTL":3600}""");
        (await client.PostAsync("/v3/lease/grant", grant)).EnsureSuccessStatusCode().Dispose();

        List<HttpResponseMessage> watches = [];
        while (watches.Count < Connections && watches.All(watch => watch.IsSuccessStatusCode))
        {
            watches.Add(Own(await client.GetAsync("/v1/watch?key=k", HttpCompletionOption.ResponseHeadersRead)));
        }

        await ProblemAssert.IsAsync(ProblemType.Overloaded, watches[^1]);
        using HttpResponseMessage renewal = await client.PostAsync("/v1/leases/7/keepalive", null);
        Assert.Equal(HttpStatusCode.OK, renewal.StatusCode);
    }

    private async Task AssertRenewsAsync(EtcdCaller etcd)
    {
        long lease = await etcd.GrantAsync(3600);
        Assert.Equal(3600, await RenewAsync(etcd, lease));
        using StringContent renewal = new($$"""{"ID":"{{lease}}"}""");
        using HttpResponseMessage gateway = await _server.Client.PostAsync("/v3/lease/keepalive", renewal);
        Assert.Contains("3600", await gateway.Content.ReadAsStringAsync());
    }

    /// <summary>Renews a lease on a new stream, which stays open.</summary>
    /// <returns>The TTL.</returns>
    private async Task<long> RenewAsync(EtcdCaller etcd, long lease)
    {
        var renewals = Own(etcd.Open(EtcdMethods.LeaseKeepAlive));
        await renewals.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Id = lease });
        return (await renewals.NextAsync()).Ttl;
    }

    private async Task<string> DoctorAsync() =>
        (await InProcessKvctl.RunAsync(["doctor", "--endpoints", _server.BaseAddress.ToString()])).Item2;

    private async Task PutLargeAndSmallAsync()
    {
        // A request would need memory too.
        ServiceCallContext call = new(Caller.Cluster, RequiredPermission.Keys);
        byte[] value = Encoding.UTF8.GetBytes(LongValue);
        ChangeOutcome put = await _server.Service<KvService>().WriteAsync(call, new PutCommand("large"u8, value));
        Assert.Null(put.Problem);
        await _etcd.PutAsync("small", "v");
    }

    private static WatchQuery Only(string key) => new(KvRange.Only(Bytes(key)));

    private static async Task<WatchResponse> CreateAsync(
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream,
        string key
    )
    {
        await stream.CreateAsync(new WatchCreateRequest { Key = Bytes(key) });
        return await stream.NextAsync();
    }

    private static async Task<List<WatchedRevision>> PollAsync(WatchStream watch)
    {
        List<WatchedRevision> messages = [];
        await new WatchReader(watch).ReadAsync(messages, TimeSpan.Zero, CancellationToken.None);
        return messages;
    }

    private static async Task<List<WatchedRevision>> ReadAsync(WatchStream watch)
    {
        List<WatchedRevision> messages = [];
        await Eventually.HoldsAsync("the watch has messages", async () =>
            (messages = await PollAsync(watch)).Count > 0
        );
        return messages;
    }

    private async Task<WatchStream> WatchAsync(WatchQuery query) =>
        Own(
            (
                await Watches.WatchAsync(new ServiceCallContext(default, RequiredPermission.Keys), query, after: null)
            ).Stream!
        );

    private T Own<T>(T owned)
        where T : IDisposable
    {
        lock (_owned)
        {
            _owned.Add(owned);
            return owned;
        }
    }
}
