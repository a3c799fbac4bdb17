using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>etcd's services Lock and Election.</summary>
public sealed class EtcdQueueTests(OneNode node) : IDisposable, IClassFixture<OneNode>
{
    private readonly EtcdCaller _etcd = new(node.BaseAddress);

    public void Dispose() => _etcd.Dispose();

    [Fact]
    public async Task Lock_WaitingClientLeaves_TheNextGetsIt()
    {
        ReadOnlyMemory<byte> name = Bytes(OneNode.Key());
        LockResponse first = await _etcd.CallAsync(EtcdMethods.Lock, new LockRequest { Name = name });
        Task<LockResponse> gone;
        using (EtcdCaller other = new(node.BaseAddress))
        {
            gone = other.CallAsync(EtcdMethods.Lock, new LockRequest { Name = name });
            await WaitingAsync(2);
        }

        await Assert.ThrowsAsync<RpcException>(() => gone);
        await WaitingAsync(1);
        Task<LockResponse> last = _etcd.CallAsync(EtcdMethods.Lock, new LockRequest { Name = name });
        await WaitingAsync(2);

        await _etcd.CallAsync(EtcdMethods.Unlock, new UnlockRequest { Key = first.Key });

        Assert.StartsWith(OneNode.Key() + "/", Text((await last).Key));

        Task WaitingAsync(int keys) =>
            Eventually.HoldsAsync($"{keys} keys are in the queue", async () =>
                (await _etcd.ListAsync(nameof(Lock_WaitingClientLeaves_TheNextGetsIt) + "/")).Count == keys
            );
    }

    [Fact]
    public async Task Campaign_LeaderResigns_TheNextLeads()
    {
        ReadOnlyMemory<byte> name = Bytes(OneNode.Key());
        CampaignResponse first = await _etcd.CallAsync(
            EtcdMethods.Campaign,
            new CampaignRequest { Name = name, Value = Bytes("one") }
        );
        Task<CampaignResponse> second = _etcd.CallAsync(
            EtcdMethods.Campaign,
            new CampaignRequest { Name = name, Value = Bytes("two") }
        );

        Assert.Equal(
            "one",
            Text((await _etcd.CallAsync(EtcdMethods.Leader, new LeaderRequest { Name = name })).Kv!.Value)
        );
        await _etcd.CallAsync(EtcdMethods.Resign, new ResignRequest { Leader = first.Leader });

        Assert.True((await second).Leader!.Rev > first.Leader!.Rev);
        Assert.Equal(
            "two",
            Text((await _etcd.CallAsync(EtcdMethods.Leader, new LeaderRequest { Name = name })).Kv!.Value)
        );
    }

    // Defect: 256 waiting calls filled the connection, and no Unlock got in.
    [Fact]
    [Trait("Category", "Extended")]
    public Task Lock_HundredsOfCallersOnOneConnection_AllGetTheirTurn() => TakeTurnsAsync(callers: 400);

    [Fact]
    public Task Lock_ManyCallersOnOneConnection_AllGetTheirTurn() => TakeTurnsAsync(callers: 30);

    [Fact]
    public async Task Lock_KeyOfAWaiterIsDeleted_EndsItsWait()
    {
        ReadOnlyMemory<byte> name = Bytes(OneNode.Key());
        await _etcd.CallAsync(EtcdMethods.Lock, new LockRequest { Name = name });
        long lease = await _etcd.GrantAsync(600);
        Task<(StatusCode, string Message)> waiting = _etcd.RefusalAsync(
            EtcdMethods.Lock,
            new LockRequest { Name = name, Lease = lease }
        );
        await Eventually.HoldsAsync("it waits", async () => (await _etcd.ListAsync(Text(name) + "/")).Count == 2);

        await _etcd.CallAsync(EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { Id = lease });

        Assert.Equal("mutex: session is expired", (await waiting).Message);
    }

    [Fact]
    public async Task Lock_TwiceWithOneLease_KeepsItsKey()
    {
        long lease = await _etcd.GrantAsync(600);
        LockRequest request = new() { Name = Bytes(OneNode.Key()), Lease = lease };

        LockResponse first = await _etcd.CallAsync(EtcdMethods.Lock, request);
        LockResponse second = await _etcd.CallAsync(EtcdMethods.Lock, request);

        Assert.Equal(Text(first.Key), Text(second.Key));
        Assert.Equal(1, Assert.Single((await _etcd.ListAsync(Text(first.Key))).Kvs!).Version);
    }

    [Fact]
    public async Task Observe_ManyValuesAtOnce_SendsEach()
    {
        ReadOnlyMemory<byte> name = Bytes(OneNode.Key());
        LeaderKey leader = (
            await _etcd.CallAsync(EtcdMethods.Campaign, new CampaignRequest { Name = name, Value = Bytes("first") })
        ).Leader!;
        using var observer = _etcd.Open(EtcdMethods.Observe);
        await observer.RequestStream.WriteAsync(new LeaderRequest { Name = name });
        await observer.RequestStream.CompleteAsync();
        Assert.Equal("first", Text((await observer.NextAsync()).Kv!.Value));

        await Concurrently.RunAsync(20, i =>
            _etcd.CallAsync(EtcdMethods.Proclaim, new ProclaimRequest { Leader = leader, Value = Bytes($"{i}") })
        );

        Assert.Equal(
            Enumerable.Range(2, 20),
            await observer.ResponseStream.ReadAllAsync().Take(20).Select(seen => (int)seen.Kv!.Version).ToListAsync()
        );
    }

    private async Task TakeTurnsAsync(int callers)
    {
        using EtcdCaller shared = new(node.BaseAddress, sharesOneConnection: true);
        ReadOnlyMemory<byte> name = Bytes(OneNode.Key() + callers);
        LockResponse first = await LockAsync();
        int holders = 0;
        Task all = Concurrently.RunAsync(callers, async _ =>
        {
            LockResponse held = await LockAsync();
            Assert.Equal(1, Interlocked.Increment(ref holders));
            await shared.PutAsync("turn", "");
            Interlocked.Decrement(ref holders);
            await shared.CallAsync(EtcdMethods.Unlock, new UnlockRequest { Key = held.Key });
        });
        await Eventually.HoldsAsync("all wait", async () =>
            (await _etcd.ListAsync(Text(name) + "/")).Count == callers + 1
        );

        await shared.CallAsync(EtcdMethods.Unlock, new UnlockRequest { Key = first.Key });

        await all;

        // The lease that the server would grant lasts a minute, and on a busy machine the last caller waits longer.
        async Task<LockResponse> LockAsync() =>
            await shared.CallAsync(
                EtcdMethods.Lock,
                new LockRequest { Name = name, Lease = await shared.GrantAsync(3600) }
            );
    }
}
