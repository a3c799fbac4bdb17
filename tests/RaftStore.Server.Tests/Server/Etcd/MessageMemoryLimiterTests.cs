using System.IO.Pipelines;
using System.Text;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Overload;
using RaftStore.Etcd;
using RaftStore.Server.Api.Etcd;
using RaftStore.Server.Overload;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>Slow clients of etcd's API share a limited amount of memory.</summary>
public sealed class MessageMemoryLimiterTests
{
    private const int Limit = 100_000;

    private readonly FakeTimeProvider _time = new();
    private readonly MemoryBudget _budget;
    private readonly MessageMemoryLimiter _memory;

    public MessageMemoryLimiterTests() => _memory = new(_budget = Budgets.Create(time: _time), _time);

    // Defect: these were not counted, and 120 requests for a lease's keys ran a node out of memory.
    [Fact]
    public async Task Responses_BeyondTheLimit_AreRefusedUntilOthersAreRead()
    {
        _budget.Transfers.Resize(3 * Limit);
        PutResponse put = new() { PrevKv = new KeyValue { Value = new byte[70_000] } };
        object[] responses =
        [
            Response(70_000),
            put,
            new LeaseTimeToLiveResponse { Keys = [new byte[70_000]] },
            new TxnResponse { Responses = [new() { ResponsePut = put }] },
        ];
        foreach (object response in responses)
        {
            ManualRequest first = new(_budget);
            Assert.True(await MessageMemoryLimiter.HoldAsync(first.Context, response, isJson: false));
            await Assert.ThrowsAsync<RpcException>(async () =>
                await MessageMemoryLimiter.HoldAsync(new ManualRequest(_budget).Context, response, isJson: false)
            );
            Assert.False(
                await MessageMemoryLimiter.HoldAsync(new ManualRequest(_budget).Context, Response(1000), isJson: false)
            );
            first.End();
        }
    }

    [Fact]
    public async Task Response_OfManyParts_NeverWaitsForItsOwnMemory()
    {
        _budget.Transfers.Resize(12 * Limit, limitBytes: 12 * Limit, maxPermitBytes: 10 * Limit);
        ManualRequest request = new(_budget);
        for (int i = 0; i < 100; i++)
        {
            Assert.Null(await request.Context.HoldResponseAsync(Limit / 10).AsTask().WaitAsync(Eventually.Deadline));
        }

        Assert.Equal(ProblemType.RangeTooLarge, (await request.Context.HoldResponseAsync(1))?.Type);
        request.End();
        Assert.Equal(0, _budget.Transfers.UsedBytes);
    }

    [Fact]
    public async Task PublicRequest_PastItsOwnDeadline_IsNotWaitedFor()
    {
        using CancellationTokenSource deadline = new();
        using MessageMemoryLimiter.MeteredRequestBody body = _memory.Meter(
            new ManualRequest(_budget).Context,
            isPublic: true
        );
        Task<ReadResult> reading = body.ReadAsync(deadline.Token).AsTask();

        await deadline.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading.WaitAsync(Eventually.Deadline));
    }

    // Defect: ending a request that its client had just cancelled threw on a timer, which ended the process.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Request_ThatNeverArrivesWhole_IsEnded(bool isJustCancelled)
    {
        ManualRequest slow = new(_budget);
        await slow.SendAsync(70_000);
        using MessageMemoryLimiter.MeteredRequestBody body = _memory.Meter(slow.Context, isPublic: false);
        ReadResult read = await body.ReadAsync();
        body.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        Task<ReadResult> rest = body.ReadAsync().AsTask();
        slow.IsAborted = isJustCancelled;

        _time.Advance(TimeSpan.FromSeconds(5));

        await Assert.ThrowsAsync<RpcException>(() => rest.WaitAsync(Eventually.Deadline));
    }

    [Fact]
    public async Task Stream_ResetBeforeItsRequestIsCancelled_EndsWithoutAnException()
    {
        ManualRequest request = new(_budget) { IsAborted = true };
        using MessageMemoryLimiter.MeteredRequestBody body = _memory.Meter(
            request.Context,
            isPublic: false,
            endsWhenAborted: true
        );

        Assert.True(await body.ReadAsync() is { IsCompleted: true, Buffer.IsEmpty: true });
    }

    [Fact]
    public async Task Stream_SilentAfterALongMessage_HoldsNoRequestMemory()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = etcd.Open(EtcdMethods.Watch);

        await watch.CreateAsync(new WatchCreateRequest { Key = new byte[50_000] });

        Assert.True((await watch.NextAsync()).Created);
        await Eventually.HoldsAsync("the memory is released", () =>
            server.Service<MemoryBudget>().Transfers.ReservedBytes(MemoryUse.Request) == 0
        );
    }

    // Requests that waited with unread bodies would fill the connection's window, and nearly all would be refused.
    [Fact]
    public async Task Puts_LongAndManyOnOneConnection_TakeTurns()
    {
        await using TestServer server = await TestServer.StartReadyAsync(
            ("max-memory", "256MiB"),
            ("request-timeout", "10m")
        );
        using EtcdCaller etcd = new(server.BaseAddress, sharesOneConnection: true);
        PutRequest put = new() { Key = EtcdCaller.Bytes("k"), Value = new byte[1_000_000] };
        IDisposable? all = await server.Service<CopyLimiter>().EnterAsync(256 << 20);

        Task<PutResponse[]> puts = Task.WhenAll(
            Enumerable.Range(0, 16).Select(_ => etcd.CallAsync(EtcdMethods.Put, put))
        );
        await Eventually.HoldsAsync("all bodies have arrived", () =>
            server.Service<MemoryBudget>().Transfers.ReservedBytes(MemoryUse.Request) >= 16 * put.Value.Length
        );
        Assert.Equal(2, await etcd.PutAsync("short", "v"));
        all!.Dispose();

        Assert.Equal(18, (await puts).Max(response => response.Header!.Revision));
    }

    [Fact]
    public async Task Put_TooLongForTheSmallestVoter_IsRefusedOnBothApis()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("max-memory", "256MiB"));
        await server.HasQuotaAsync();
        using StringContent longest = new("""{"valueBytesMax":16777216}""", Encoding.UTF8, "application/json");
        using HttpResponseMessage raised = await server.Client.PatchAsync("/v1/cluster/settings", longest);
        using EtcdCaller etcd = new(server.BaseAddress);
        PutRequest put = new() { Key = EtcdCaller.Bytes("k"), Value = new byte[13 << 20] };

        using HttpResponseMessage refused = await server.Client.PutAsync(
            "/v1/kv/k",
            new ByteArrayContent(new byte[13 << 20])
        );
        RpcException error = await Assert.ThrowsAsync<RpcException>(() => etcd.CallAsync(EtcdMethods.Put, put));
        using HttpResponseMessage taken = await server.Client.PutAsync(
            "/v1/kv/k",
            new ByteArrayContent(new byte[11 << 20])
        );

        Assert.Contains("--max-memory", await ProblemAssert.IsAsync(ProblemType.ValueTooLarge, refused));
        Assert.Equal(StatusCode.InvalidArgument, error.StatusCode);
        Assert.True(raised.IsSuccessStatusCode && taken.IsSuccessStatusCode);
    }

    [Fact]
    public async Task Put_LongerThanFourMebibytes_IsTaken()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using HttpResponseMessage raised = await server.Client.PatchAsync(
            "/v1/cluster/settings",
            new StringContent("{\"valueBytesMax\":16777216}", Encoding.UTF8, "application/json")
        );
        Assert.True(raised.IsSuccessStatusCode);
        using EtcdCaller etcd = new(server.BaseAddress);

        await etcd.CallAsync(
            EtcdMethods.Put,
            new PutRequest { Key = EtcdCaller.Bytes("long"), Value = new byte[16 << 20] }
        );

        Assert.Equal(16 << 20, (await etcd.ListAsync("long")).Kvs![0].Value.Length);

        // Defect: the longest key with the longest value was an internal error.
        Assert.Equal(
            (StatusCode.InvalidArgument, "etcdserver: request is too large"),
            await etcd.RefusalAsync(
                EtcdMethods.Put,
                new PutRequest { Key = new byte[64 << 10], Value = new byte[16 << 20] }
            )
        );
    }

    [Fact]
    public async Task Request_TooLongOnceDecompressedOrLongAndOpenToAnybody_IsRefused()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        PutRequest put = new() { Key = EtcdCaller.Bytes("k"), Value = new byte[100_000] };
        AuthenticateRequest login = new() { Name = "root", Password = new string('x', 100_000) };
        Metadata gzip = [new("grpc-internal-encoding-request", "gzip")];

        await etcd.CallAsync(EtcdMethods.Put, put, gzip);

        Assert.Equal(100_000, (await etcd.ListAsync("k")).Kvs![0].Value.Length);
        Assert.Equal(
            "etcdserver: request is too large",
            (await etcd.RefusalAsync(EtcdMethods.Put, put with { Value = new byte[40 << 20] }, gzip)).Message
        );
        Assert.Equal(
            "etcdserver: request is too large",
            (await etcd.RefusalAsync(EtcdMethods.Authenticate, login, gzip)).Message
        );
        Assert.Equal(
            "etcdserver: request is too large",
            (await etcd.RefusalAsync(EtcdMethods.Authenticate, login)).Message
        );
    }

    [Fact]
    public async Task Request_Compressed_IsChargedAtItsFullSize()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("max-memory", "128MiB"));
        using EtcdCaller etcd = new(server.BaseAddress);
        PutRequest put = new() { Key = EtcdCaller.Bytes("k"), Value = new byte[100_000] };
        Metadata gzip = [new("grpc-internal-encoding-request", "gzip")];
        MemoryPool memory = (await server.SettledBudgetAsync()).Transfers;
        Action restore = memory.Exhaust();

        Assert.Equal("etcdserver: too many requests", (await etcd.RefusalAsync(EtcdMethods.Put, put, gzip)).Message);

        restore();
        await etcd.CallAsync(EtcdMethods.Put, put, gzip);
        await Eventually.HoldsAsync("the memory is released", () => memory.UsedBytes == 0);
    }

    // Defect: each short range was copied without a charge, however many a transaction had.
    [Fact]
    public async Task Transaction_ManyShortRanges_IsStreamed()
    {
        const int Keys = 20;
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        RequestOp[] puts =
        [
            .. Enumerable
                .Range(10, Keys)
                .Select(i => new RequestOp { RequestPut = new() { Key = EtcdCaller.Bytes($"k{i}") } }),
        ];
        long revision = (await etcd.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = [.. puts] }))
            .Header!
            .Revision;

        // The store leaves every read of a given revision to the response.
        RangeRequest read = new()
        {
            Key = EtcdCaller.Bytes("k"),
            RangeEnd = EtcdCaller.Bytes("l"),
            Revision = revision,
        };
        RangeRequest sorted = read with { SortTarget = SortTarget.Mod, SortOrder = SortOrder.Ascend };
        TxnRequest request = new()
        {
            Success =
            [
                .. Enumerable.Range(0, 100).Select(i => new RequestOp { RequestRange = i % 2 == 0 ? read : sorted }),
            ],
        };
        ManualRequest http = new();
        EtcdCall call = new(new ServiceCallContext(default, RequiredPermission.Keys), default) { Http = http.Context };
        TxnResponse held = await server.Service<EtcdTxnService>().TxnAsync(call, request);
        http.End();
        TxnResponse sent = await etcd.CallAsync(EtcdMethods.Txn, request);

        Assert.InRange(held.Responses!.Sum(part => part.ResponseRange!.Kvs!.Count), Keys, 25 * Keys);
        Assert.Equal(Enumerable.Repeat(Keys, 100), sent.Responses!.Select(part => part.ResponseRange!.Kvs!.Count));
    }

    [Fact]
    public async Task Transaction_ManyLongSorts_ReservesMemoryForTwo()
    {
        const int Keys = 100;
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        RequestOp[] puts =
        [
            .. Enumerable
                .Range(100, Keys)
                .Select(i => new RequestOp { RequestPut = new() { Key = EtcdCaller.Bytes($"k{i}") } }),
        ];
        long revision = (await etcd.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = [.. puts] }))
            .Header!
            .Revision;
        RangeRequest sorted = new()
        {
            Key = EtcdCaller.Bytes("k"),
            RangeEnd = EtcdCaller.Bytes("l"),
            Revision = revision,
            SortTarget = SortTarget.Mod,
        };
        TxnRequest request = new() { Success = [.. Enumerable.Repeat(new RequestOp { RequestRange = sorted }, 50)] };
        ManualRequest http = new();
        EtcdCall call = new(new ServiceCallContext(default, RequiredPermission.Keys), default) { Http = http.Context };

        await server.Service<EtcdTxnService>().TxnAsync(call, request);
        long reservedBytes = http.Context.Features.Get<MemoryPermit>()!.Bytes;
        http.End();
        TxnResponse sent = await etcd.CallAsync(EtcdMethods.Txn, request);

        Assert.Equal(2 * Keys * (128 + "k100".Length), reservedBytes);
        Assert.Equal(Enumerable.Repeat(Keys, 50), sent.Responses!.Select(part => part.ResponseRange!.Kvs!.Count));
    }

    private static RangeResponse Response(int bytes) => new() { Kvs = [new KeyValue { Value = new byte[bytes] }] };
}
