using System.Collections.Concurrent;
using System.Reflection;
using Medallion.Threading;
using RaftStore.Testing.Tests.Support;

namespace RaftStore.DistributedLock.Tests;

/// <summary>What semaphores and reader-writer locks promise beyond the contract.</summary>
public sealed class QueueTests(SingleNode node) : IClassFixture<SingleNode>
{
    private static readonly TimeSpan ShortWait = TimeSpan.FromMilliseconds(100);

    private readonly string _prefix = SingleNode.NewPrefix();

    [Fact]
    public async Task Semaphore_ManyWaiters_AreServedInOrderByOneWatchWithoutFurtherRequests()
    {
        const int Waiters = 200;
        IRaftStoreClient client = DispatchProxy.Create<IRaftStoreClient, CountingClient>();
        CountingClient counting = (CountingClient)client;
        counting.Inner = node.Client;
        IDistributedSemaphore pool = Provider(client).CreateSemaphore("pool", 2);
        await using IDistributedSynchronizationHandle kept = await pool.AcquireAsync();
        IDistributedSynchronizationHandle first = await pool.AcquireAsync();
        ConcurrentQueue<long> order = [];
        Task all = Concurrently.RunAsync(Waiters, async _ =>
        {
            await using IDistributedSynchronizationHandle held = await pool.AcquireAsync(Eventually.Deadline);
            order.Enqueue(held.GetFencingToken());
        });
        await AwaitKeysAsync(Waiters + 2);

        await first.DisposeAsync();
        await all;

        Assert.Equal(order.Order(), order);
        Assert.Equal((0, Waiters + 2), (counting.Count("CommitAsync"), counting.Count("CountAsync")));
        Assert.Equal((1, 1), (counting.Count("ListPagesAsync"), counting.Count("WatchAsync")));
        await AwaitKeysAsync(1);
    }

    [Fact]
    public async Task ReaderWriterLock_MixedWaiters_AreServedInOrderWithReadersTogether()
    {
        IDistributedReaderWriterLock table = Provider().CreateReaderWriterLock("table");
        IDistributedSynchronizationHandle first = await table.AcquireWriteLockAsync();
        Task<IDistributedSynchronizationHandle>[] waiters =
        [
            await QueueAsync(() => table.AcquireReadLockAsync()),
            await QueueAsync(() => table.AcquireReadLockAsync()),
            await QueueAsync(() => table.AcquireWriteLockAsync()),
            await QueueAsync(() => table.AcquireReadLockAsync()),
        ];

        await first.DisposeAsync();
        IDistributedSynchronizationHandle[] readers = await Task.WhenAll(waiters[..2]);
        await readers[1].DisposeAsync();
        Assert.Null(await table.TryAcquireReadLockAsync(ShortWait));
        Assert.DoesNotContain(waiters[2..], waiter => waiter.IsCompleted);
        await readers[0].DisposeAsync();

        IDistributedSynchronizationHandle writer = await waiters[2];
        Assert.True(writer.GetFencingToken() > first.GetFencingToken());
        Assert.False(waiters[3].IsCompleted);
        await writer.DisposeAsync();
        await (await waiters[3]).DisposeAsync();
    }

    [Fact]
    public async Task TryAcquireReadLock_WhileOtherAttemptsToWriteFail_IsNeverRefusedAndTheyWriteNothing()
    {
        IDistributedReaderWriterLock table = Provider().CreateReaderWriterLock("table");
        await using IDistributedSynchronizationHandle reader = await table.AcquireReadLockAsync();
        long before = await node.Client.GetRevisionAsync();
        Assert.Null(await table.TryAcquireWriteLockAsync());
        Assert.Equal(before, await node.Client.GetRevisionAsync());

        await Concurrently.RunAsync(20, async _ =>
        {
            Assert.Null(await table.TryAcquireWriteLockAsync());
            await (await table.AcquireReadLockAsync(TimeSpan.Zero)).DisposeAsync();
        });
    }

    [Fact]
    public async Task Waiter_CancelledOrTimedOut_LeavesNoKeyAndNoLease()
    {
        IDistributedSemaphore pool = Provider().CreateSemaphore("pool", 1);
        await using IDistributedSynchronizationHandle held = await pool.AcquireAsync();
        long[] before = [.. (await node.Client.Leases.ListAsync()).Select(lease => lease.Id)];

        // The cancellations hit every step of joining the queue.
        for (int delayMs = 0; delayMs < 20; delayMs++)
        {
            using CancellationTokenSource cancel = new(delayMs);
            OperationCanceledException error = await Assert.ThrowsAnyAsync<OperationCanceledException>(async () =>
                await pool.AcquireAsync(null, cancel.Token)
            );
            Assert.Equal(cancel.Token, error.CancellationToken);
        }

        Assert.Null(await pool.TryAcquireAsync(ShortWait));
        await AwaitKeysAsync(1);
        await Eventually.HoldsAsync("the leases are revoked", async () =>
            (await node.Client.Leases.ListAsync()).All(lease => before.Contains(lease.Id))
        );
    }

    [Fact]
    public async Task Waiter_WhoseLeaseEnds_QueuesAgainInsteadOfBeingAdmitted()
    {
        IDistributedSemaphore pool = Provider().CreateSemaphore("pool", 1);
        IDistributedSynchronizationHandle held = await pool.AcquireAsync();
        Task<IDistributedSynchronizationHandle> waiter = await QueueAsync(() => pool.AcquireAsync());
        StoreEntry place = (await node.Client.ListAsync(_prefix)).Entries.MaxBy(entry => entry.CreateRevision)!;

        await node.Client.Leases.RevokeAsync(place.Lease);
        await AwaitKeysAsync(2);
        Assert.False(waiter.IsCompleted);
        await held.DisposeAsync();

        await using IDistributedSynchronizationHandle next = await waiter;
        Assert.True(next.GetFencingToken() > place.CreateRevision);
    }

    [Fact]
    public async Task Waiter_CutOffUntilAfterACompaction_KeepsItsPlace()
    {
        RaftStoreTestLink link = node.Cluster.CreateLink();
        IDistributedSynchronizationHandle held = await Provider().AcquireSemaphoreAsync("pool", 1);
        Task<IDistributedSynchronizationHandle> waiter = await QueueAsync(() =>
            Provider(node.Cluster.CreateClient(link.Attach)).AcquireSemaphoreAsync("pool", 1)
        );
        long joined = await node.Client.GetRevisionAsync();

        link.Cut();
        await held.DisposeAsync();
        await node.Client.PutAsync("later", "1");
        await node.Client.Maintenance.CompactAsync((await node.Client.PutAsync("later", "2")).Revision);
        link.Restore();

        await using IDistributedSynchronizationHandle next = await waiter;
        Assert.Equal(joined, next.GetFencingToken());
    }

    [Fact]
    public async Task Caller_CompactionWhileItJoins_KeepsItsPlace()
    {
        IRaftStoreClient client = DispatchProxy.Create<IRaftStoreClient, CountingClient>();
        CountingClient counting = (CountingClient)client;
        counting.Inner = node.Client;
        counting.CompactedMethod = nameof(client.CountAsync);

        await using IDistributedSynchronizationHandle held = await Provider(client)
            .AcquireSemaphoreAsync("pool", 1, TimeSpan.FromTicks(1));

        Assert.Equal(1, counting.Count(nameof(client.CountAsync)));
    }

    [Fact]
    public async Task Semaphore_WhileThePrefixIsFull_RefusesNewCallersAndServesItsWaiters()
    {
        IDistributedSemaphore pool = Provider().CreateSemaphore("pool", 1);
        IDistributedSynchronizationHandle held = await pool.AcquireAsync();
        Task<IDistributedSynchronizationHandle> waiter = await QueueAsync(() => pool.AcquireAsync());
        await node.Client.Maintenance.SetQuotaAsync(_prefix, maxBytes: null, maxKeys: 1);

        RaftStoreException full = await Assert.ThrowsAsync<RaftStoreException>(async () => await pool.AcquireAsync());
        await held.DisposeAsync();

        Assert.Equal(RaftStoreErrorCode.QuotaReached, full.Code);
        await (await waiter).DisposeAsync();
    }

    [Fact]
    public async Task Handles_OfAScopedClientThatMayUseOnlyItsPrefix_FenceWritesWhileHeld()
    {
        await using RaftStoreClient client = new(
            await node.Cluster.AddUserAsync("queues", "queues-password", [_prefix]) + ";Timeout=2m"
        );
        IRaftStoreClient scoped = client.WithPrefix(_prefix);
        RaftStoreDistributedLockProvider provider = new(scoped, new() { Ttl = Eventually.Deadline });
        IDistributedLockUpgradeableHandle upgraded = await provider.AcquireUpgradeableReadLockAsync("a");
        await upgraded.UpgradeToWriteLockAsync();
        Assert.Null(await provider.TryAcquireReadLockAsync("a", ShortWait));
        await using IDistributedSynchronizationHandle first = await provider.AcquireWriteLockAsync("b");
        Task<IDistributedSynchronizationHandle> reader = await QueueAsync(() => provider.AcquireReadLockAsync("b"));
        await first.DisposeAsync();
        IDistributedSynchronizationHandle[] handles =
        [
            upgraded,
            await provider.AcquireLockAsync("a"),
            await provider.AcquireSemaphoreAsync("a", 2, TimeSpan.Zero),
            await reader,
            await provider.AcquireWriteLockAsync(new string('ü', 230)),
        ];

        foreach (IDistributedSynchronizationHandle held in handles)
        {
            PutOptions fenced = new() { Fence = held.GetFence() };
            await scoped.PutAsync("state", "1", fenced);
            await held.DisposeAsync();
            RaftStoreException late = await Assert.ThrowsAsync<RaftStoreException>(() =>
                scoped.PutAsync("state", "2", fenced)
            );
            Assert.Equal(RaftStoreErrorCode.FenceFailed, late.Code);
        }

        RaftStoreException denied = await Assert.ThrowsAsync<RaftStoreException>(async () =>
            await new RaftStoreDistributedLockProvider(client).AcquireSemaphoreAsync("a", 1)
        );
        Assert.Equal(RaftStoreErrorCode.Forbidden, denied.Code);
    }

    // Redis has no upgradeable lock. This is the behaviour of DistributedLock.SqlServer, as
    // DistributedUpgradeableReaderWriterLockCoreTestCases checks it for DistributedLock.Core 1.0.9:
    // https://github.com/madelson/DistributedLock.
    [Fact]
    public async Task UpgradeableReadLock_BeforeAndAfterItsUpgrade_AdmitsReadersAndThenNobody()
    {
        IDistributedUpgradeableReaderWriterLock table = Provider().CreateUpgradeableReaderWriterLock("table");
        IDistributedLockUpgradeableHandle held = await table.AcquireUpgradeableReadLockAsync();
        IDistributedSynchronizationHandle reader = await table.AcquireReadLockAsync(TimeSpan.Zero);
        Assert.Null(await table.TryAcquireUpgradeableReadLockAsync());
        Assert.Null(await table.TryAcquireWriteLockAsync());

        Assert.False(await held.TryUpgradeToWriteLockAsync());
        await Assert.ThrowsAsync<TimeoutException>(async () => await held.UpgradeToWriteLockAsync(ShortWait));
        using CancellationTokenSource cancel = new(ShortWait);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () =>
            await held.UpgradeToWriteLockAsync(null, cancel.Token)
        );
        await (await table.AcquireReadLockAsync(Eventually.Deadline)).DisposeAsync();
        await reader.DisposeAsync();
        await BlockedContext.RunAsync(() => Assert.True(held.TryUpgradeToWriteLock()));

        Assert.Null(await table.TryAcquireReadLockAsync());
        Assert.Throws<ArgumentOutOfRangeException>("timeout", () =>
        {
            _ = held.UpgradeToWriteLockAsync(TimeSpan.FromSeconds(-2)).AsTask();
        });
        Assert.Throws<InvalidOperationException>(() =>
        {
            _ = held.TryUpgradeToWriteLockAsync().AsTask();
        });
        await held.DisposeAsync();
        Assert.Throws<ObjectDisposedException>(() =>
        {
            _ = held.UpgradeToWriteLockAsync().AsTask();
        });
        await AwaitKeysAsync(0);
    }

    [Fact]
    public async Task Upgrade_WithAWriterAndAReaderWaiting_GoesFirstAndStillBlocksTheReaderWhenTheWriterLeaves()
    {
        IDistributedUpgradeableReaderWriterLock table = Provider().CreateUpgradeableReaderWriterLock("table");
        IDistributedLockUpgradeableHandle held = await table.AcquireUpgradeableReadLockAsync();
        IDistributedSynchronizationHandle early = await table.AcquireReadLockAsync();
        using CancellationTokenSource cancel = new();
        Task<IDistributedSynchronizationHandle> writer = await QueueAsync(() =>
            table.AcquireWriteLockAsync(null, cancel.Token)
        );
        Task<IDistributedSynchronizationHandle> late = await QueueAsync(() => table.AcquireReadLockAsync());
        Task<bool> upgrade = await QueueAsync(() => held.TryUpgradeToWriteLockAsync(Eventually.Deadline));

        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => writer);
        await AwaitKeysAsync(4);
        Assert.False(upgrade.IsCompleted);
        await early.DisposeAsync();

        Assert.True(await upgrade);
        Assert.Null(await table.TryAcquireReadLockAsync(ShortWait));
        Assert.False(late.IsCompleted);
        await held.DisposeAsync();
        await (await late).DisposeAsync();
    }

    [Fact]
    public async Task Upgrade_OfALostReadLock_Throws()
    {
        await using IDistributedLockUpgradeableHandle held = await Provider().AcquireUpgradeableReadLockAsync("table");
        long lease = Assert.Single((await node.Client.ListAsync(_prefix)).Entries).Lease;
        await using IDistributedSynchronizationHandle reader = await Provider().AcquireReadLockAsync("table");
        Task<bool> upgrade = await QueueAsync(() => held.TryUpgradeToWriteLockAsync(Eventually.Deadline));

        await node.Client.Leases.RevokeAsync(lease);

        Assert.Equal(
            RaftStoreErrorCode.FenceFailed,
            (await Assert.ThrowsAsync<RaftStoreException>(() => upgrade)).Code
        );
    }

    /// <summary>The TTL exceeds the tests' deadline, so a key that is left behind fails the test.</summary>
    private RaftStoreDistributedLockProvider Provider(IRaftStoreClient? client = null) =>
        new(client ?? node.Client, new() { KeyPrefix = _prefix, Ttl = Eventually.Deadline * 2 });

    private Task AwaitKeysAsync(long count) =>
        Eventually.HoldsAsync($"there are {count} keys", async () =>
            await node.Client.CountAsync(KeyRange.Prefix(_prefix)) == count
        );

    /// <summary>Starts a call, and returns its task once the call has joined the queue.</summary>
    private async Task<Task<T>> QueueAsync<T>(Func<ValueTask<T>> acquire)
    {
        long before = await node.Client.CountAsync(KeyRange.Prefix(_prefix));
        Task<T> waiting = acquire().AsTask().WaitAsync(Eventually.Deadline);
        await AwaitKeysAsync(before + 1);
        return waiting;
    }

    /// <summary>Counts the calls of each method. <see cref="DispatchProxy"/> derives from this class.</summary>
    public class CountingClient : DispatchProxy
    {
        private readonly ConcurrentQueue<string> _calls = [];

        public IRaftStoreClient? Inner { get; set; }

        public string? CompactedMethod { get; set; }

        public int Count(string method) => _calls.Count(call => call == method);

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            _calls.Enqueue(targetMethod!.Name);
            if (targetMethod.Name == CompactedMethod)
            {
                throw new RaftStoreException(RaftStoreErrorCode.Compacted, WriteOutcome.NotApplied, "compacted");
            }

            return targetMethod.Invoke(Inner, args);
        }
    }
}
