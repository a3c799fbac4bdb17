using System.IO.Pipelines;
using System.Text;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Limits;
using RaftStore.Etcd;
using RaftStore.Server.Api.Etcd;
using RaftStore.Server.Overload;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Status;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>Slow clients of etcd's API share a limited amount of memory.</summary>
public sealed class MessageMemoryLimiterTests
{
    private const int Limit = 100_000;

    private readonly FakeTimeProvider _time = new();
    private readonly MemoryBudget _budget;
    private readonly MessageMemoryLimiter _memory;

    public MessageMemoryLimiterTests() =>
        _memory = new(_budget = new MemoryBudget(256 << 20, Supervisors.Strict(_time)), _time);

    // Defect: these were not counted, and 120 requests for a lease's keys ran a node out of memory.
    [Fact]
    public async Task Responses_BeyondTheLimit_AreRefusedUntilOthersAreRead()
    {
        _budget.Responses.Resize(3 * Limit);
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
            ManualRequest first = new();
            Assert.True(await _memory.HoldAsync(first.Context, response, isJson: false));
            await Assert.ThrowsAsync<RpcException>(async () =>
                await _memory.HoldAsync(new ManualRequest().Context, response, isJson: false)
            );
            Assert.False(await _memory.HoldAsync(new ManualRequest().Context, Response(1000), isJson: false));
            first.End();
        }
    }

    [Fact]
    public async Task Response_OfManyParts_NeverWaitsForItsOwnMemory()
    {
        _budget.Responses.Resize(Limit, maxPermitBytes: 10 * Limit);
        ManualRequest request = new();
        for (int i = 0; i < 100; i++)
        {
            Assert.Null(
                await _budget.Responses.HoldAsync(request.Context, Limit / 10).AsTask().WaitAsync(Eventually.Deadline)
            );
        }

        Assert.Equal(ProblemType.RangeTooLarge, (await _budget.Responses.HoldAsync(request.Context, 1))?.Type);
        request.End();
        Assert.Equal(0, _budget.Responses.UsedBytes);
    }

    [Fact]
    public async Task PublicRequest_PastItsOwnDeadline_IsNotWaitedFor()
    {
        using CancellationTokenSource deadline = new();
        using MessageMemoryLimiter.MeteredRequestBody body = _memory.Meter(new ManualRequest().Context, isPublic: true);
        Task<ReadResult> reading = body.ReadAsync(deadline.Token).AsTask();

        await deadline.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading.WaitAsync(Eventually.Deadline));
    }

    // Defect: evicting a request that its client had just cancelled threw on a timer, which ended the process.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Requests_ThatNeverArriveWhole_LeaveCapacityForOthers(bool isJustCancelled)
    {
        _budget.Requests.Resize(Limit);
        ManualRequest slow = await ArriveAsync(70_000);
        Task<ReadResult> rest = slow.Context.Request.BodyReader.ReadAsync().AsTask();
        slow.IsAborted = isJustCancelled;

        await ArriveAsync(20_000);
        Task<ManualRequest> waiting = ArriveAsync(30_000);
        _time.Advance(TimeSpan.FromMilliseconds(500));

        await Assert.ThrowsAsync<RpcException>(() => rest.WaitAsync(Eventually.Deadline));
        slow.End();
        await waiting;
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
            server.Service<MemoryBudget>().Requests.UsedBytes == 0
        );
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
        MemoryLimiter memory = server.Service<NodeService>().Budget.Requests;
        List<MemoryLimiter.Permit> all = [];
        while (memory.TryAcquire(new object(), 20_000) is { } taken)
        {
            all.Add(taken);
        }

        Assert.Equal("etcdserver: too many requests", (await etcd.RefusalAsync(EtcdMethods.Put, put, gzip)).Message);

        all.ForEach(permit => permit.Dispose());
        await etcd.CallAsync(EtcdMethods.Put, put, gzip);
        await Eventually.HoldsAsync("the memory is released", () => memory.UsedBytes == 0);
    }

    [Fact]
    public void Request_BesideManyConnectionsThatTakeAllTheyCan_GetsMemory()
    {
        MemoryLimiter memory = _budget.Requests;
        object[] greedy = [.. Enumerable.Range(0, 64).Select(_ => new object())];
        for (int i = 0; i < 2000; i++)
        {
            _ = memory.TryAcquire(greedy[i % greedy.Length], 64 << 10);
        }

        Assert.Null(memory.TryAcquire(greedy[0], 64 << 10));
        Assert.NotNull(memory.TryAcquire(new object(), 1 << 20));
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
        long reservedBytes = http.Context.Features.Get<MemoryLimiter.Permit>()!.Bytes;
        http.End();
        TxnResponse sent = await etcd.CallAsync(EtcdMethods.Txn, request);

        Assert.Equal(2 * Keys * (128 + "k100".Length), reservedBytes);
        Assert.Equal(Enumerable.Repeat(Keys, 50), sent.Responses!.Select(part => part.ResponseRange!.Kvs!.Count));
    }

    private static RangeResponse Response(int bytes) => new() { Kvs = [new KeyValue { Value = new byte[bytes] }] };

    private async Task<ManualRequest> ArriveAsync(int bytes)
    {
        ManualRequest request = new();
        await request.SendAsync(bytes);
        _memory.LimitRequest(request.Context);
        ReadResult read = await request.Context.Request.BodyReader.ReadAsync();
        request.Context.Request.BodyReader.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        return request;
    }
}
