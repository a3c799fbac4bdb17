using System.Net;
using System.Text;
using Grpc.Core;
using RaftStore.Cluster.Overload;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;
using RaftStore.Services.Overload;

namespace RaftStore.Services.Tests.Overload;

/// <summary>
/// What each API does while a priority level has no free seat. The tests take the seats themselves, so nothing depends
/// on real load.
/// </summary>
public sealed class FairQueuingTests
{
    [Fact]
    public async Task Write_GetsNoSeatInTime_IsRefusedOnEveryApiAndNeverApplied()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("request-timeout", "5s"));
        using EtcdCaller etcd = new(server.BaseAddress);
        Action release = TakeAll(server, "writes");

        Task<HttpResponseMessage> http = server.Client.PutAsync("/v1/kv/http", Json("x"));
        Task<HttpResponseMessage> gateway = server.Client.PostAsync("/v3/kv/put", Json("""{"key":"eA=="}"""));
        RpcException grpc = await Assert.ThrowsAsync<RpcException>(() => etcd.PutAsync("grpc", "x"));
        await Task.WhenAll(http, gateway);
        release();

        Assert.Contains(
            "for the share of address 127.0.0.1 in the queue for writes",
            await ProblemAssert.IsAsync(ProblemType.RateLimited, await http)
        );
        Assert.NotNull((await http).Headers.RetryAfter?.Delta);
        Assert.Equal(HttpStatusCode.TooManyRequests, (await gateway).StatusCode);
        Assert.NotNull((await gateway).Headers.RetryAfter?.Delta);
        Assert.Equal(
            (StatusCode.ResourceExhausted, "etcdserver: too many requests"),
            (grpc.StatusCode, grpc.Status.Detail)
        );
        Assert.Matches("^[1-9][0-9]*000$", grpc.Trailers.GetValue("grpc-retry-pushback-ms"));
        Assert.Contains("queue for writes", grpc.Trailers.GetValue("raftstore-reason"));
        Assert.Equal(2, await etcd.PutAsync("first", "x"));
        Assert.True(await server.HasMetricAsync("""raftstore_queue_rejected_total{level="writes"} 3"""));
    }

    [Fact]
    public async Task Overload_OfEveryOrdinaryLevel_LetsRenewalsProbesAndOperatorsThrough()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("request-timeout", "10m"));
        using HttpResponseMessage granted = await server.Client.PostAsync("/v1/leases", Json("""{"ttl":"10m"}"""));
        string renew = $"/v1/leases/{(await granted.JsonAsync())["id"]}/keepalive";
        Action release = TakeAll(server, "writes") + TakeAll(server, "reads") + TakeAll(server, "scans");
        Task<HttpResponseMessage>[] waiting =
        [
            server.Client.PutAsync("/v1/kv/x", Json("x")),
            server.Client.GetAsync("/v1/kv"),
            server.Client.GetAsync("/v1/kv?consistency=stale"),
        ];
        await Eventually.HoldsAsync("all three requests are queued", () =>
            Levels(server).Sum(level => level.Load.Waiting) == 3
        );

        using HttpRequestMessage guarded = new(HttpMethod.Post, renew) { Headers = { { "Idempotency-Key", "once" } } };
        Assert.Equal(HttpStatusCode.OK, (await server.Client.SendAsync(guarded)).StatusCode);
        Assert.Equal(HttpStatusCode.OK, (await server.Client.PostAsync(renew, null)).StatusCode);

        // The probe gives up after a second, so a busy machine may have to ask again. No seat is released meanwhile.
        await server.BecomesReadyAsync();
        Assert.Equal(
            HttpStatusCode.OK,
            (await server.Client.PatchAsync("/v1/cluster/settings", Json("""{"historyAge":"1h"}"""))).StatusCode
        );
        Assert.Contains(
            """{"client":"address 127.0.0.1","level":"writes","waiting":1}""",
            await server.Client.GetStringAsync("/v1/status")
        );

        release();
        Assert.All(await Task.WhenAll(waiting), response => Assert.Equal(HttpStatusCode.OK, response.StatusCode));
        await Eventually.HoldsAsync("every seat is released", () =>
            Levels(server).All(level => level.Load.UsedSeats == 0)
        );
    }

    [Fact]
    public async Task Watch_FromThePast_ReadsHistoryInTurnsAndThenHoldsNoSeat()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        long revision = await etcd.PutAsync("x", "old");
        Action release = TakeAll(server, "scans");
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = etcd.Open(EtcdMethods.Watch);
        await stream.CreateAsync(new() { Key = "x"u8.ToArray(), StartRevision = revision });
        Assert.True((await stream.NextAsync()).Created);
        await Eventually.HoldsAsync("the watch is queued", () => Level(server, "scans").Load.Waiting == 1);

        release();

        Assert.Single((await stream.NextAsync()).Events!);
        await Eventually.HoldsAsync("every seat is released", () =>
            Levels(server).All(level => level.Load.UsedSeats == 0)
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Watch_WaitsForHistory_HoldsUpNoOtherWatchAndCanBeCancelled(bool keepsStream)
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        MemoryPool memory = server.Service<MemoryBudget>().Resident;
        long revision = await etcd.PutAsync("x", "old");
        Action release = TakeAll(server, "scans");
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = etcd.Open(EtcdMethods.Watch);
        foreach (long start in (long[])[revision, 0])
        {
            await stream.CreateAsync(new() { Key = "x"u8.ToArray(), StartRevision = start });
            Assert.True((await stream.NextAsync()).Created);
        }

        long bothBytes = memory.ReservedBytes(MemoryUse.Watch);
        await etcd.PutAsync("x", "new");
        Assert.True(await stream.NextAsync() is { WatchId: 1, Events.Count: 1 });
        await stream.RequestStream.WriteAsync(new WatchRequest { CancelRequest = new() { WatchId = 0 } });
        Assert.True((await stream.NextAsync()).Canceled);
        (keepsStream ? null : stream)?.Dispose();
        release();

        await Eventually.HoldsAsync("the memory is released", () =>
            memory.ReservedBytes(MemoryUse.Watch) < (keepsStream ? bothBytes : 1)
        );
    }

    [Theory]
    [InlineData("/v1/txn")]
    [InlineData("/v3/kv/txn")]
    public async Task LongBodies_WaitToBeParsed_CountAgainstTheMemoryForRequests(string path)
    {
        await using TestServer server = await TestServer.StartReadyAsync(("request-timeout", "10m"));
        Action release = TakeAll(server, "scans");
        PriorityLevel scans = Level(server, "scans");
        MemoryPool memory = server.Service<MemoryBudget>().Transfers;
        Task<HttpResponseMessage> list = server.Client.GetAsync("/v1/kv");
        await Eventually.HoldsAsync("the list is queued", () => scans.Load.Waiting == 1);

        long queued = scans.Totals.Queued;
        Task<HttpResponseMessage> write = server.Client.PostAsync(path, Json("{}" + new string(' ', 100_000)));
        await Eventually.HoldsAsync("the body has reached the queue", () => scans.Totals.Queued > queued);
        long heldBytes = memory.ReservedBytes(MemoryUse.Request);
        release();

        Assert.Equal(100_002, heldBytes);
        Assert.Equal((HttpStatusCode.OK, HttpStatusCode.OK), ((await write).StatusCode, (await list).StatusCode));
        await Eventually.HoldsAsync("the memory is released", () => memory.UsedBytes == 0);
    }

    [Fact]
    public async Task LongPut_BesideAConnectionThatFloods_StillGetsMemory()
    {
        await using TestServer server = await TestServer.StartReadyAsync(
            ("request-timeout", "10m"),
            ("max-memory", "128MiB")
        );
        using EtcdCaller greedy = new(server.BaseAddress, sharesOneConnection: true);
        using EtcdCaller modest = new(server.BaseAddress);
        MemoryPool memory = server.Service<MemoryBudget>().Transfers;
        Action release = TakeAll(server, "writes");
        List<Task> puts = [];
        while (!puts.Exists(put => put.IsCompleted))
        {
            await SendAsync(greedy);
        }

        await SendAsync(modest);
        release();
        await Task.WhenAll(puts)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

        Assert.Contains(puts, put => put.IsFaulted);
        await puts[^1];

        // A put that is still arriving may be refused in favor of a later one, so all of them are counted.
        async Task SendAsync(EtcdCaller caller)
        {
            const int valueBytes = 1_000_000;
            puts.Add(caller.PutAsync("x", new string('x', valueBytes)));
            await Eventually.HoldsAsync("every put has its memory or is refused", () =>
                memory.ReservedBytes(MemoryUse.Request) / valueBytes == puts.Count(put => !put.IsCompleted)
            );
        }
    }

    [Fact]
    public async Task CostlyWrites_WhileTheLogHangs_AreProposedOneAtATimeAndLetACheapOnePass()
    {
        await using TestServer server = await TestServer.StartReadyAsync(
            ("request-timeout", "10m"),
            ("enable-fault-injection", "true")
        );
        using EtcdCaller greedy = new(server.BaseAddress);
        PriorityLevel writes = Level(server, "writes");
        foreach (int[] keys in Enumerable.Range(0, 500).Chunk(100))
        {
            RequestOp[] puts =
            [
                .. keys.Select(key => new RequestOp { RequestPut = new() { Key = EtcdCaller.Bytes($"k/{key}") } }),
            ];
            await greedy.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = [.. puts] });
        }

        (await server.Client.PostAsync("/v1/faults", Json("""{"stallLogMs":600000}"""))).EnsureSuccessStatusCode();
        Compare every = new()
        {
            Key = EtcdCaller.Bytes("k"),
            RangeEnd = EtcdCaller.Bytes("l"),
            Result = CompareResult.Greater,
        };
        TxnRequest all = new()
        {
            Compare = [every, every, every],
            Success = [new() { RequestPut = new() { Key = EtcdCaller.Bytes("y") } }],
        };
        Task first = greedy.CallAsync(EtcdMethods.Txn, all);
        await Eventually.HoldsAsync("the first transaction has all seats", () => writes.Load.UsedSeats == writes.Limit);
        Task second = greedy.CallAsync(EtcdMethods.Txn, all);
        await Eventually.HoldsAsync("the second transaction is queued", () => writes.Load.Waiting == 1);
        Task cheap = server.Client.PutAsync("/v1/kv/x", Json("x"));
        await Eventually.HoldsAsync("the put has a seat", () => writes.Load.UsedSeats == writes.Limit + 1);

        (await server.Client.DeleteAsync("/v1/faults")).EnsureSuccessStatusCode();
        await Task.WhenAll(first, second, cheap);
    }

    [Fact]
    public async Task Revert_WhileTheLogHangs_HoldsSeatsForItsKeysAndBytes()
    {
        await using TestServer server = await TestServer.StartReadyAsync(
            ("request-timeout", "10m"),
            ("enable-fault-injection", "true")
        );
        using EtcdCaller etcd = new(server.BaseAddress);
        PriorityLevel writes = Level(server, "writes");
        RequestOp[] puts =
        [
            .. Enumerable
                .Range(0, 10)
                .Select(key => new RequestOp
                {
                    RequestPut = new() { Key = EtcdCaller.Bytes($"k/{key}"), Value = new byte[4096] },
                }),
        ];
        await etcd.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = [.. puts] });
        (await server.Client.DeleteAsync("/v1/kv?prefix=k/")).EnsureSuccessStatusCode();
        (await server.Client.PostAsync("/v1/faults", Json("""{"stallLogMs":600000}"""))).EnsureSuccessStatusCode();

        Task<HttpResponseMessage> revert = server.Client.PostAsync("/v1/revert?prefix=k/", Json("""{"to":"2"}"""));
        await Eventually.HoldsAsync("the revert has its seats", () => writes.Load.UsedSeats > 0);
        long seats = writes.Load.UsedSeats;
        (await server.Client.DeleteAsync("/v1/faults")).EnsureSuccessStatusCode();

        Assert.Equal((1 + (10 * (8 + 32) / 16), HttpStatusCode.OK), (seats, (await revert).StatusCode));
    }

    // Defect: a flood of scrapes delayed all other clients.
    [Fact]
    public async Task Scrape_ClientHasOtherLongWork_WaitsBehindIt()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("request-timeout", "10m"));
        Action release = TakeAll(server, "scans");
        Task<string> scrape = server.Client.GetStringAsync("/metrics");
        await Eventually.HoldsAsync("the status shows the wait", async () =>
            (await server.Client.GetStringAsync("/v1/status")).Contains(
                """{"client":"address 127.0.0.1","level":"scans","waiting":1}"""
            )
        );

        release();

        Assert.Contains("""raftstore_queue_waiting{level="long-writes"} 0""", await scrape);
    }

    private static StringContent Json(string body) => new(body, Encoding.UTF8, "application/json");

    private static IReadOnlyList<PriorityLevel> Levels(TestServer server) => server.Service<FairQueuing>().Levels;

    /// <summary>A shared level, or one of the test's own client.</summary>
    private static PriorityLevel Level(TestServer server, string name)
    {
        server.Service<FairQueuing>().Clients.OfWorking(ClientId.OfAddress(IPAddress.Loopback));
        return Levels(server).Single(level => level.Name == name);
    }

    /// <summary>Takes every seat of a priority level, including the reserve for cheap requests.</summary>
    /// <returns>An action that releases the seats.</returns>
    private static Action TakeAll(TestServer server, string name)
    {
        PriorityLevel level = Level(server, name);
        Assert.True(level.TryTake(cost: 1_000_000, out ConcurrencyPermit seats));
        QueuedRequest reserve = new(level, new RequestFlowId(Budgets.Account("test"), 0), level.ReserveSeats);
        if (reserve.Cost > 0)
        {
            reserve.OnCompleted(() => { });
        }

        return () =>
        {
            reserve.Seats.Release(isSample: false);
            seats.Release(isSample: false);
        };
    }
}
