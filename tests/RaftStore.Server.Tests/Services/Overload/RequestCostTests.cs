using System.Text;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Services.Tests.Overload;

/// <summary>
/// The node lets a request visit 25 keys. It has ten keys under each of <c>t/a</c>, <c>t/b</c> and <c>t/c</c>.
/// </summary>
public sealed class RequestCostTests : IAsyncLifetime
{
    private const string Limit = "requestCostMax";

    private TestServer _server = null!;
    private EtcdCaller _etcd = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartReadyAsync();
        _etcd = new EtcdCaller(_server.BaseAddress);
        RequestOp[] puts =
        [
            .. Enumerable
                .Range(0, 30)
                .Select(i => new RequestOp { RequestPut = new() { Key = Bytes($"t/{"abc"[i / 10]}{i}") } }),
        ];
        await _etcd.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = [.. puts] });
        await _server.SetAsync("requestCostMax", 25);
    }

    public async ValueTask DisposeAsync()
    {
        _etcd.Dispose();
        await _server.DisposeAsync();
    }

    [Fact]
    public async Task EtcdRequests_AboveTheLimit_AreRefusedAndChangeNothing()
    {
        Compare compare = new()
        {
            Key = Bytes("t/a0"),
            RangeEnd = Bytes("t/a1"),
            Result = CompareResult.Greater,
        };
        RequestOp read = new()
        {
            RequestRange = new() { Key = Bytes("t/a"), RangeEnd = Bytes("t/b") },
        };
        RequestOp delete = new()
        {
            RequestDeleteRange = new() { Key = Bytes("t/a"), RangeEnd = Bytes("t/b") },
        };
        TxnRequest[] costly =
        [
            new() { Compare = [compare, compare], Success = [delete] },
            new()
            {
                Success =
                [
                    delete,
                    new()
                    {
                        RequestTxn = new() { Compare = [compare], Success = [read] },
                    },
                ],
            },
            new() { Success = [read, read, read] },
        ];

        foreach (TxnRequest request in costly)
        {
            (StatusCode code, string message) = await _etcd.RefusalAsync(EtcdMethods.Txn, request);
            Assert.Equal((StatusCode.InvalidArgument, true), (code, message.Contains(Limit)));
        }

        DeleteRangeRequest all = new() { Key = Bytes("t/"), RangeEnd = Bytes("t0") };
        Assert.Contains(Limit, (await _etcd.RefusalAsync(EtcdMethods.DeleteRange, all)).Message);
        Assert.Equal(30, (await _etcd.ListAsync("t/")).Count);
        await _server.SetAsync(Limit, 40);
        Assert.True(
            (
                await _etcd.CallAsync(EtcdMethods.Txn, new TxnRequest { Compare = [compare], Success = [delete] })
            ).Succeeded
        );
        Assert.Equal(20, (await _etcd.CallAsync(EtcdMethods.DeleteRange, all)).Deleted);
    }

    [Fact]
    public async Task LongRead_WhoseClientHasLeft_EndsWithItsTimeSlice()
    {
        KvOperations counts = new();
        KvOperations nested = new();
        for (int i = 0; i < 40; i++)
        {
            counts.Read(new Kv.RangeQuery(KvRange.From(default)) { CountOnly = true });
        }

        for (int i = 0; i < 40; i++)
        {
            nested.Transact(new KvTransaction([], counts, new()));
        }

        KvTransaction transaction = new([], nested, new());
        KvService store = _server.Service<KvService>();
        ServiceCallContext call = new(Caller.Cluster, RequiredPermission.Keys);
        using ChangeOutcome whole = await store.TransactAsync(call, transaction);

        Assert.Equal(40, whole.Result.Parts.Count);
        await Assert.ThrowsAsync<OperationCanceledException>(() =>
            store.TransactAsync(call with { Aborted = new(canceled: true) }, transaction).AsTask()
        );
    }

    [Theory]
    [InlineData("get")]
    [InlineData("delete")]
    public async Task HttpTransaction_AboveTheLimit_IsRefusedWithoutTellingStrangersTheCount(string operation)
    {
        string body = $$$"""{"encoding":"utf8","success":[{"{{{operation}}}":{"prefix":"t/"}}]}""";
        using HttpResponseMessage refused = await _server.Client.PostAsync("/v1/txn", Json(body));
        Assert.Contains(Limit, await ProblemAssert.IsAsync(ProblemType.RangeTooLarge, refused));

        (
            await _server.Client.PutAsync("/v1/auth/users/root", Json("""{"password":"his","roles":["root"]}"""))
        ).EnsureSuccessStatusCode();
        (
            await _server.Client.PutAsync("/v1/auth/users/ada", Json("""{"password":"hers","roles":[]}"""))
        ).EnsureSuccessStatusCode();
        (await _server.Client.PostAsync("/v1/auth/enable", null)).EnsureSuccessStatusCode();
        _server.Client.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String("ada:hers"u8));

        using HttpResponseMessage forbidden = await _server.Client.PostAsync("/v1/txn", Json(body));
        await ProblemAssert.IsAsync(ProblemType.Forbidden, forbidden);
    }

    private static StringContent Json(string body) => new(body, Encoding.UTF8, "application/json");
}
