using System.Diagnostics.Metrics;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Diagnostics.Metrics.Testing;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Contracts;
using RaftStore.Providers.Tests.Support;

namespace RaftStore.Providers.Tests.Caching;

/// <summary>The contract, and what only our cache promises. The tests with a fake clock use hours, so the store's TTLs never end during them.</summary>
public sealed class RaftStoreCacheTests(SingleNode node) : CacheContractTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly TimeSpan Tick = TimeSpan.FromTicks(1);

    private readonly string _prefix = SingleNode.NewPrefix();
    private readonly FakeTimeProvider _clock = new();

    protected override IDistributedCache Cache => field ??= NewCache(TimeProvider.System);

    [Fact]
    public async Task AbsoluteExpiration_WhileTheKeyRemains_EndsAtTheEarlierTimeToTheTick()
    {
        IDistributedCache cache = NewCache(_clock);
        await cache.SetAsync("a", [1], new() { AbsoluteExpiration = _clock.GetUtcNow() + Hour, AbsoluteExpirationRelativeToNow = Hour * 2 });
        await cache.SetAsync("b", [1], new() { AbsoluteExpiration = _clock.GetUtcNow() + (Hour * 2), AbsoluteExpirationRelativeToNow = Hour });

        _clock.Advance(Hour - Tick);
        Assert.All([await cache.GetAsync("a"), await cache.GetAsync("b")], Assert.NotNull);
        _clock.Advance(Tick);
        Assert.All([await cache.GetAsync("a"), await cache.GetAsync("b")], Assert.Null);
        Assert.Equal(2, (await node.Client.ListAsync(_prefix)).Entries.Count);
    }

    [Fact]
    public async Task SlidingExpiration_AcrossInstances_EndsToTheTickAndLeavesTheEntryUnchanged()
    {
        (IDistributedCache one, IDistributedCache other) = (NewCache(_clock), NewCache(_clock));
        await one.SetAsync("k", [1], new() { SlidingExpiration = Hour });

        _clock.Advance(Hour - Tick);
        await other.RefreshAsync("k");
        _clock.Advance(Hour - Tick);
        Assert.All(await Task.WhenAll(one.GetAsync("k"), other.GetAsync("k"), one.GetAsync("k")), Assert.NotNull);
        _clock.Advance(Hour);
        await other.RefreshAsync("k");

        Assert.Null(await one.GetAsync("k"));
        Assert.Equal(1, (await node.Client.GetAsync(_prefix + "e/k"))!.Version);
    }

    [Fact]
    public async Task Refresh_OfASlidingEntry_RenewsItsLease()
    {
        await Cache.SetAsync("k", [1], new() { SlidingExpiration = Hour });
        long lease = (await node.Client.GetAsync(_prefix + "e/k"))!.Lease;
        await Eventually.HoldsAsync("the lease has aged", async () => await RemainingAsync() < Hour - TimeSpan.FromSeconds(1));

        await Eventually.HoldsAsync("the lease is renewed", async () =>
        {
            await Cache.RefreshAsync("k");
            return await RemainingAsync() > Hour;
        });

        async Task<TimeSpan?> RemainingAsync() => (await node.Client.Leases.GetAsync(lease))!.Remaining;
    }

    [Fact]
    public async Task SlidingExpiration_WithAnAbsoluteOne_NeverOutlivesIt()
    {
        IDistributedCache cache = NewCache(_clock);
        await cache.SetAsync("k", [1], new() { SlidingExpiration = Hour, AbsoluteExpirationRelativeToNow = Hour * 1.5 });

        _clock.Advance(Hour * 0.75);
        await cache.RefreshAsync("k");
        _clock.Advance((Hour * 0.75) - Tick);
        Assert.NotNull(await cache.GetAsync("k"));
        _clock.Advance(Tick);
        Assert.Null(await cache.GetAsync("k"));
    }

    [Fact]
    public async Task Expiration_Extreme_IsAcceptedAndFreesTheKeys()
    {
        await Cache.SetAsync("tick", [1], new() { AbsoluteExpirationRelativeToNow = Tick });
        await Cache.SetAsync("sliding tick", [1], new() { SlidingExpiration = Tick });
        await Cache.SetAsync("never", [2], new()
        {
            AbsoluteExpiration = DateTimeOffset.MaxValue,
            AbsoluteExpirationRelativeToNow = TimeSpan.MaxValue,
            SlidingExpiration = TimeSpan.MaxValue,
        });

        await Eventually.HoldsAsync("only one key is left", async () => (await node.Client.ListAsync(_prefix)).Entries.Count == 1);
        Assert.Equal([2], await Cache.GetAsync("never"));
    }

    [Fact]
    public async Task OverwriteAndRemove_OfEntriesThatExpire_LeaveNoLeaseOrKey()
    {
        TimeSpan week = TimeSpan.FromDays(7);
        DistributedCacheEntryOptions sliding = new() { SlidingExpiration = week };
        foreach (DistributedCacheEntryOptions options in new[] { sliding, sliding, new() { AbsoluteExpirationRelativeToNow = week }, new(), sliding })
        {
            await Cache.SetAsync("k", [1], options);
            await Cache.RefreshAsync("k");
            Assert.Equal(options == sliding ? 2 : options.AbsoluteExpirationRelativeToNow is null ? 0 : 1, await CountLeasesAsync());
        }

        await Cache.RemoveAsync("k");

        Assert.Equal(0, await CountLeasesAsync());
        Assert.Empty((await node.Client.ListAsync(_prefix)).Entries);

        async Task<int> CountLeasesAsync() => (await node.Client.Leases.ListAsync()).Count(lease => lease.Ttl >= week);
    }

    [Fact]
    public async Task Set_AtAndAboveTheLimit_StoresOrExplains()
    {
        const int Limit = (1536 * 1024) - 25;
        await Cache.SetAsync("k", new byte[Limit]);

        ArgumentException error = await Assert.ThrowsAsync<ArgumentException>("value", () => Cache.SetAsync("k", new byte[Limit + 1]));

        Assert.Contains($"has {Limit + 1} bytes, but the limit is {Limit}", error.Message);
        Assert.Equal(Limit, (await Cache.GetAsync("k"))!.Length);
    }

    [Fact]
    public async Task Writes_CancelledOrNotAwaited_AreAppliedInOrderAndCoalesced()
    {
        RaftStoreTestLink link = node.Cluster.CreateLink();
        RaftStoreClient client = node.Cluster.CreateClient(link.Attach);
        IDistributedCache cache = Services(client).BuildServiceProvider().GetRequiredService<IDistributedCache>();
        using CancellationTokenSource cancel = new();
        link.Cut();

        Task cancelled = cache.SetAsync("k", [0], cancel.Token);
        await cancel.CancelAsync();
        Assert.True((await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled)).MayHaveBeenApplied());
        Task[] writes = [.. Enumerable.Range(1, 100).Select(i => cache.SetAsync("k", [(byte)i]))];
        Task[] removed = [cache.SetAsync("removed", [1]), cache.RemoveAsync("removed")];
        Task<byte[]?> read = cache.GetAsync("k");
        link.Restore();

        await Task.WhenAll([.. writes, .. removed]);
        Assert.Equal([100], await read);
        Assert.Equal(2, Assert.Single((await node.Client.ListAsync(_prefix)).Entries).Version);
    }

    [Fact]
    public async Task Set_TooLarge_DoesNotReplaceAWaitingRemoval()
    {
        byte[] tooLarge = new byte[1_700_000];
        Task earlier = Task.WhenAll(Cache.SetAsync("k", [1]), Cache.RemoveAsync("k"));

        await Assert.ThrowsAsync<ArgumentException>(() => Cache.SetAsync("k", tooLarge));

        await earlier;
        Assert.Null(await Cache.GetAsync("k"));
    }

    [Fact]
    public async Task ReadOnlyStore_RefusesAWrite_AndServesTheOldEntryUntilItsDeadline()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(1);
        RaftStoreClient client = cluster.CreateClient(options => options.Timeout = Eventually.Deadline);
        await using ServiceProvider services = Services(client).AddSingleton<TimeProvider>(_clock).BuildServiceProvider();
        IDistributedCache cache = services.GetRequiredService<IDistributedCache>();
        await cache.SetAsync("session", [1], new() { SlidingExpiration = Hour });
        await client.Maintenance.ChangeSettingsAsync(new Dictionary<string, string> { ["readOnly"] = "1" });

        await Assert.ThrowsAsync<RaftStoreException>(() => cache.SetAsync("session", [2], new()));

        _clock.Advance(Hour - Tick);
        Assert.Equal([1], await cache.GetAsync("session"));
        _clock.Advance(Tick);
        Assert.Null(await cache.GetAsync("session"));
    }

    [Fact]
    public async Task Permissions_OnThePrefix_SufficeAndAHiddenFailureIsLoggedAndCounted()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(1);
        AuthClient auth = cluster.CreateClient(options => options.Timeout = Eventually.Deadline).Auth;
        await auth.PutUserAsync("root", "a long password", ["root"]);
        await auth.PutRoleAsync(new RoleInfo { Name = "app", Permissions = [new RolePermission(Prefix: _prefix) { Access = "readwrite" }] });
        string token = (await auth.MakeTokenAsync("app", ["app"])).Token!;
        await auth.SwitchAsync(isOn: true);
        RaftStoreClient client = cluster.CreateClient(options => options.Token = token);
        await using ServiceProvider allowed = Services(client).AddHybridCache().Services.AddRaftStoreHybridCacheInvalidation().BuildServiceProvider();
        await using ServiceProvider denied = Services(client).AddRaftStoreCache(options => options.KeyPrefix = "other/")
            .AddMetrics().AddLogging(logging => logging.AddFakeLogging()).AddHybridCache().Services.BuildServiceProvider();
        using MetricCollector<long> errors = new(denied.GetRequiredService<IMeterFactory>(), "RaftStore.Caching", "raftstore.cache.errors");

        IDistributedCache cache = allowed.GetRequiredService<IDistributedCache>();
        await cache.SetAsync("sliding", [1], new() { SlidingExpiration = Hour });
        Assert.Equal([1], await cache.GetAsync("sliding"));
        HybridCache hybrid = allowed.GetRequiredService<HybridCache>();
        await hybrid.SetAsync("k", "old");
        await cache.RemoveAsync("k");
        await Eventually.HoldsAsync("the watch works", async () => await hybrid.GetOrCreateAsync("k", _ => ValueTask.FromResult("new")) == "new");
        await denied.GetRequiredService<HybridCache>().SetAsync("secret", "1");

        Assert.Single(errors.GetMeasurementSnapshot(), error => (error.Tags["db.operation.name"], error.Tags["error.type"]) is ("set", "Forbidden"));
        Assert.Contains(denied.GetFakeLogCollector().GetSnapshot(),
            log => log is { Category: "RaftStore.Caching", Level: LogLevel.Warning, Message: "The cache operation 'set' failed with Forbidden." });
    }

    [Theory]
    [InlineData("KeyPrefix", "", 100)]
    [InlineData("MaxEntryBytes", "a/", 25)]
    public void Options_Invalid_FailAtStartupByName(string option, string prefix, int maxBytes)
    {
        using ServiceProvider services =
            new ServiceCollection().AddRaftStoreCache(options => (options.KeyPrefix, options.MaxEntryBytes) = (prefix, maxBytes)).BuildServiceProvider();

        Exception error = Assert.Throws<OptionsValidationException>(services.GetRequiredService<IStartupValidator>().Validate);

        Assert.StartsWith($"RaftStoreCacheOptions.{option} ", error.Message);
    }

    private IServiceCollection Services(IRaftStoreClient client) =>
        new ServiceCollection().AddKeyedSingleton("cache", client).AddRaftStoreCache(options => (options.KeyPrefix, options.ClientKey) = (_prefix, "cache"));

    private IDistributedCache NewCache(TimeProvider clock) =>
        Services(node.Client).AddSingleton(clock).BuildServiceProvider().GetRequiredService<IDistributedCache>();
}
