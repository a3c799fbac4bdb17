using Medallion.Threading;
using Microsoft.Extensions.Options;
using RaftStore.Testing.Tests.Support;

namespace RaftStore.DistributedLock.Tests;

/// <summary>The contract, and what only our provider offers.</summary>
public sealed class RaftStoreLockTests(SingleNode node) : LockContractTests, IAsyncDisposable
{
    private readonly List<RaftStoreClient> _clients = [];
    private readonly List<RaftStoreTestLink> _links = [];

    protected override bool ReportsLossBeforeTakeover => true;

    public async ValueTask DisposeAsync()
    {
        _links.ForEach(link => link.Restore());
        await Task.WhenAll(_clients.Select(client => client.DisposeAsync().AsTask()));
    }

    [Fact]
    public async Task Fence_OfAHolderThatWasCutOff_IsRefusedAfterTheTakeover()
    {
        (RaftStoreClient client, RaftStoreTestLink link) = ConnectThroughLink();
        RaftStoreDistributedLockProvider holder = new(client, new() { Ttl = TimeSpan.FromSeconds(1) });
        await using RaftStoreDistributedLockHandle old = await holder.CreateLock("fenced").AcquireAsync();

        link.Cut();
        await using RaftStoreDistributedLockHandle next = await Provider()
            .CreateLock("fenced")
            .AcquireAsync(Eventually.Deadline);
        await node.Client.Txn().Fenced(next.Fence).Put("state", "new").CommitAsync();
        link.Restore();

        Assert.True(old.HandleLostToken.IsCancellationRequested);
        Assert.True(next.FencingToken > old.FencingToken);
        RaftStoreException refused = await Assert.ThrowsAsync<RaftStoreException>(() =>
            client.Txn().Fenced(old.Fence).Put("state", "old").CommitAsync()
        );
        Assert.Equal(RaftStoreErrorCode.FenceFailed, refused.Code);
        await old.DisposeAsync();
        Assert.Null(await Provider().CreateLock("fenced").TryAcquireAsync());
        Assert.Equal("new", await node.Client.GetStringAsync("state"));
    }

    [Fact]
    public async Task Fence_WithAnUnusualName_IsAcceptedOnlyWhileHeld()
    {
        RaftStoreDistributedLockProvider provider = Provider();
        await using RaftStoreDistributedLockHandle hashed = await provider.CreateLock("\0").AcquireAsync();

        // UTF-8 would turn each unpaired surrogate into U+FFFD.
        foreach (string name in new[] { "a=1, ü", "\uD800", "\uD801", "\uFFFD", hashed.Fence.Lock })
        {
            RaftStoreDistributedLockHandle? held = await provider.CreateLock(name).TryAcquireAsync();
            Assert.NotNull(held);
            await node.Client.PutAsync("unusual", "1", new PutOptions { Fence = held.Fence });
        }

        await hashed.DisposeAsync();
        await Assert.ThrowsAsync<RaftStoreException>(() =>
            node.Client.PutAsync("unusual", "2", new PutOptions { Fence = hashed.Fence })
        );
    }

    [Fact]
    public async Task HolderAndWaiter_WhenTheLeaderIsKilled_KeepTheirPlaces()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync();
        RaftStoreClient client = cluster.CreateClient(options => options.Timeout = Eventually.Deadline);
        RaftStoreDistributedLock job = new RaftStoreDistributedLockProvider(
            client,
            new() { Ttl = Eventually.Deadline * 2 }
        ).CreateLock("job");
        RaftStoreDistributedLockHandle held = await job.AcquireAsync();
        Task<RaftStoreDistributedLockHandle> waiter = job.AcquireAsync(Eventually.Deadline).AsTask();

        await (await cluster.WaitForLeaderAsync()).KillAsync();
        await client.Txn().Fenced(held.Fence).Put("state", "1").CommitAsync(held.HandleLostToken);
        Assert.False(waiter.IsCompleted);
        await held.DisposeAsync();

        await using RaftStoreDistributedLockHandle next = await waiter;
        Assert.True(next.FencingToken > held.FencingToken);
    }

    [Fact]
    public async Task ClientDisposed_WhileHeld_ReportsTheLossToACallbackThatDisposesOfTheHandle()
    {
        RaftStoreClient client = node.Cluster.CreateClient();
        RaftStoreDistributedLockHandle held = await new RaftStoreDistributedLockProvider(client)
            .CreateLock("disposed")
            .AcquireAsync();
        TaskCompletionSource handled = new(TaskCreationOptions.RunContinuationsAsynchronously);
        held.HandleLostToken.Register(() =>
        {
            held.Dispose();
            handled.SetResult();
        });

        await client.DisposeAsync();

        await handled.Task.WaitAsync(Eventually.Deadline);
    }

    [Fact]
    public async Task AddRaftStoreDistributedLock_WithAKeyedClientAndAPrefix_TakesTheClientsLock()
    {
        await using ServiceProvider services = new ServiceCollection()
            .AddKeyedSingleton<IRaftStoreClient>("locks", node.Client)
            .AddRaftStoreDistributedLock(options => (options.ClientKey, options.KeyPrefix) = ("locks", "app/"))
            .BuildServiceProvider();

        await using IDistributedSynchronizationHandle held = await services
            .GetRequiredService<IDistributedLockProvider>()
            .AcquireLockAsync("job");

        Assert.Equal("app/job", Assert.IsType<RaftStoreDistributedLockHandle>(held).Fence.Lock);
        Assert.Null(await node.Client.Locks.TryAcquireAsync("app/job"));
        Type[] others =
        [
            typeof(IDistributedSemaphoreProvider),
            typeof(IDistributedReaderWriterLockProvider),
            typeof(IDistributedUpgradeableReaderWriterLockProvider),
        ];
        Assert.All(others, type =>
            Assert.Same(services.GetRequiredService<IDistributedLockProvider>(), services.GetService(type))
        );
    }

    [Theory]
    [InlineData("Ttl", 999, "", 0)]
    [InlineData("KeyPrefix", 1000, "\0", 0)]
    [InlineData("Owner", 1000, "", 901)]
    public async Task Options_Invalid_FailAtStartupByName(string option, int ttlMs, string prefix, int ownerBytes)
    {
        using ServiceProvider services = new ServiceCollection()
            .AddRaftStoreDistributedLock(options =>
                (options.Ttl, options.KeyPrefix, options.Owner) = (
                    TimeSpan.FromMilliseconds(ttlMs),
                    prefix,
                    new('x', ownerBytes)
                )
            )
            .BuildServiceProvider();

        Exception error = await Assert.ThrowsAsync<OptionsValidationException>(() =>
            services.GetRequiredService<IAsyncStartupValidator>().ValidateAsync()
        );

        Assert.StartsWith($"RaftStoreDistributedLockOptions.{option} ", error.Message);
    }

    protected override Task<IDistributedLockProvider> ConnectAsync() =>
        Task.FromResult<IDistributedLockProvider>(Provider());

    protected override Task<(IDistributedLockProvider Provider, Action Cut)> ConnectThroughLinkAsync(TimeSpan ttl)
    {
        (RaftStoreClient client, RaftStoreTestLink link) = ConnectThroughLink();
        return Task.FromResult<(IDistributedLockProvider, Action)>(
            (new RaftStoreDistributedLockProvider(client, new() { Ttl = ttl }), link.Cut)
        );
    }

    /// <summary>The TTL exceeds the tests' deadline, so a lock that is left behind fails the test.</summary>
    private RaftStoreDistributedLockProvider Provider()
    {
        _clients.Add(node.Cluster.CreateClient());
        return new RaftStoreDistributedLockProvider(_clients[^1], new() { Ttl = Eventually.Deadline * 2 });
    }

    private (RaftStoreClient Client, RaftStoreTestLink Link) ConnectThroughLink()
    {
        _links.Add(node.Cluster.CreateLink());
        _clients.Add(node.Cluster.CreateClient(_links[^1].Attach));
        return (_clients[^1], _links[^1]);
    }
}
