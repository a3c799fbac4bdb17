using RaftStore.Client.Tests.Fakes;
using RaftStore.Contracts;

namespace RaftStore.Client.Tests.Scopes;

public sealed class ScopedClientTests(NodeWithUsers node) : IClassFixture<NodeWithUsers>
{
    private readonly string _stem = $"app/{Guid.NewGuid():N}";

    private IRaftStoreClient Scope => node.Root.WithPrefix(_stem).WithPrefix("/");

    [Fact]
    public async Task Ranges_WithOpenEnds_StayInsideThePrefix()
    {
        string[] outside = [_stem + ".", _stem + "/", _stem + "0"];
        await Task.WhenAll(outside.Select(key => node.Root.PutAsync(key, "outside")));
        byte[] last = [0xFF, 0xFF];
        await Scope.Txn().Put("../a", "1").Put("m", "2").Put(last, "3").CommitAsync();

        Assert.Equal(
            [(ByteSequence)"../a", (ByteSequence)"m", last],
            (await Scope.ListAsync("")).Entries.Select(entry => entry.Key)
        );
        Assert.Equal(2, await Scope.CountAsync(KeyRange.Between("m", default)));
        Assert.Equal(1, await Scope.CountAsync(KeyRange.Between(default, "m")));
        Assert.Equal(1, await Scope.CountAsync(KeyRange.Prefix(new byte[] { 0xFF })));
        await Assert.ThrowsAsync<ArgumentException>(() => Scope.GetAsync(""));
        await Assert.ThrowsAsync<ArgumentException>(() => Scope.Txn().Put("", "x").CommitAsync());
        await Assert.ThrowsAsync<ArgumentException>(() => Scope.DeleteRangeAsync(KeyRange.All));
        await Scope.DeleteRangeAsync(KeyRange.Between("m", default));
        await Scope.Txn().Delete(KeyRange.Between(default, "m")).CommitAsync();

        Assert.True((await Scope.Txn().IfAbsent(KeyRange.All).CommitAsync()).Succeeded);
        Assert.Equal(outside, (await node.Root.ListAsync(_stem)).Entries.Select(entry => entry.Key.ToString()));
    }

    [Fact]
    public async Task Results_ForAnAccountWithOnlyThePrefix_HaveNoPrefix()
    {
        await using RaftStoreClient client = node.Connect(options => options.Token = node.AppToken);
        IRaftStoreClient store = client.WithPrefix("app/");
        string key = Guid.NewGuid().ToString("N");
        Moment first = Moment.FromRevision((await store.PutAsync(key, "1")).Revision);
        IAsyncEnumerable<WatchUpdate> watch = store.WatchAsync(KeyRange.All, new WatchOptions { WithPrevious = true });
        await using ILeaseHandle lease = await store.Leases.HoldAsync(TimeSpan.FromMinutes(5));

        PutResult put = await store.PutAsync(key, "2", new PutOptions { WithPrevious = true, Lease = lease.Id });
        TxnResult txn = await store
            .Txn()
            .IfAbsent(key)
            .Else()
            .Nested(nested => nested.IfValue(key, "2").Get(KeyRange.Prefix(key)))
            .CommitAsync();
        KeyChange change = (await watch.FirstAsync()).Changes[0];

        ByteSequence[] keys =
        [
            (await store.GetAsync(key))!.Key,
            put.Previous!.Key,
            txn.Operations[0].Nested!.Operations[0].Entry!.Key,
            change.Entry.Key,
            change.Previous!.Key,
            (await store.Leases.GetAsync(lease.Id, withKeys: true))!.Keys![0],
            (await store.History.LogAsync(KeyRange.All).FirstAsync()).Changes[0].Key,
            (await store.History.DiffAsync(KeyRange.All, first).SingleAsync()).After!.Key,
            (await store.History.PreviewRevertAsync(KeyRange.All, first)).LeasedKeys[0],
        ];
        Assert.All(keys, seen => Assert.Equal(key, seen.ToString()));
        Assert.True((await store.FollowAsync("").FirstAsync()).ContainsKey(key));
    }

    [Fact]
    public async Task LocksAndElections_OfAScope_HaveThePrefixAndOutliveIt()
    {
        IRaftStoreClient scope = Scope;
        await using ILeadership leader = await scope.Elections.CampaignAsync("job", "me");
        await scope.DisposeAsync();

        Assert.Null(await node.Root.Locks.TryAcquireAsync(_stem + "/job"));
        Assert.Null(await scope.Locks.TryAcquireAsync("job"));
        Assert.Equal("job", (await scope.Elections.ObserveAsync("job").FirstAsync())!.Key.ToString());
        await scope.Txn().Fenced(leader).Put("done", "1").CommitAsync();
        await node.Root.Txn().Fenced(leader).Put(_stem + "/done", "2").CommitAsync();
        await leader.ResignAsync();
        Assert.Equal(
            RaftStoreErrorCode.FenceFailed,
            (await Clients.FailsAsync(() => scope.Txn().Fenced(leader).Put("done", "3").CommitAsync())).Code
        );
    }
}
