using Medallion.Threading;

namespace RaftStore.DistributedLock.Tests;

/// <summary>
/// Semaphores and reader-writer locks on three nodes with TLS and users, while nodes and clients fail.
/// </summary>
public sealed class QueueFaultTests
{
    private const int MaxCount = 3;
    private const string Prefix = "app/";

    /// <summary>Short, so that the holders of a client that is cut off are replaced quickly.</summary>
    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(2);

    private readonly Holders _pool = new();
    private readonly Holders _table = new();

    [Fact]
    public async Task Holders_UnderKillsPartitionsAndCutLinks_NeverExceedTheLimitAndKeepBeingAdmitted()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(
            new() { UseTls = true, UseAuthentication = true }
        );
        string account = await cluster.AddUserAsync("app", "app-password", [Prefix]);
        RaftStoreTestLink link = cluster.CreateLink();
        RaftStoreClientOptions linked = RaftStoreClientOptions.Parse(account);
        link.Attach(linked);
        await using RaftStoreClient first = new(account),
            second = new(account),
            third = new(linked);
        using CancellationTokenSource stop = new();
        Task work = Task.WhenAll(new[] { first, second, third }.SelectMany(client => Workers(client, stop.Token)));
        await AwaitProgressAsync();

        RaftStoreTestNode killed = await cluster.WaitForLeaderAsync();
        await killed.KillAsync();
        await AwaitProgressAsync();
        await killed.RestartAsync();

        cluster.Partition(await cluster.WaitForLeaderAsync());
        await AwaitProgressAsync();
        cluster.Heal();

        // These holders never release by themselves, so the others can only continue once the holders have been told of
        // their loss.
        RaftStoreDistributedLockProvider doomed = Provider(third);
        for (int i = 0; i < MaxCount; i++)
        {
            _pool.Add(await doomed.AcquireSemaphoreAsync("pool", MaxCount, Eventually.Deadline), weight: 1);
        }

        await using IDistributedSynchronizationHandle writer = _table.Add(
            await doomed.AcquireWriteLockAsync("table", Eventually.Deadline),
            weight: MaxCount
        );
        link.Cut();
        await AwaitProgressAsync();
        link.Restore();
        await AwaitProgressAsync();

        await stop.CancelAsync();
        await work;
        Assert.True(
            _pool.MaxWeight <= MaxCount && _table.MaxWeight <= MaxCount,
            $"The holders weighed {_pool.MaxWeight} and {_table.MaxWeight}."
        );
        await Eventually.HoldsAsync("no key is left", async () => await first.CountAsync(KeyRange.Prefix(Prefix)) == 0);
    }

    [Fact]
    public async Task Semaphore_AfterARestore_TellsItsHolderAndAdmitsItsWaiter()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(
            new()
            {
                NodeCount = 1,
                UseTls = true,
                UseAuthentication = true,
            }
        );
        RaftStoreClient client = cluster.CreateClient();
        IDistributedSemaphore pool = new RaftStoreDistributedLockProvider(
            client,
            new() { Ttl = Eventually.Deadline * 2 }
        ).CreateSemaphore("pool", 1);
        RaftStoreTestSnapshot empty = await cluster.SaveSnapshotAsync();
        await using IDistributedSynchronizationHandle held = await pool.AcquireAsync();
        Task<IDistributedSynchronizationHandle> waiter = pool.AcquireAsync(Eventually.Deadline).AsTask();
        await Eventually.HoldsAsync("the waiter is queued", async () =>
            await client.CountAsync(KeyRange.Prefix("semaphores/")) == 2
        );

        await cluster.RestoreAsync(empty);

        await using IDistributedSynchronizationHandle next = await waiter;
        Assert.True(held.HandleLostToken.IsCancellationRequested);
        Assert.True(next.GetFencingToken() > held.GetFencingToken());
        await client.Txn().Fenced(next.GetFence()).Put("state", "1").CommitAsync();
        await Assert.ThrowsAsync<RaftStoreException>(() =>
            client.Txn().Fenced(held.GetFence()).Put("state", "2").CommitAsync()
        );
    }

    private static RaftStoreDistributedLockProvider Provider(IRaftStoreClient client) =>
        new(client, new() { KeyPrefix = Prefix, Ttl = Ttl });

    private static async Task RepeatAsync(Func<Task> step, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await step();
            }
            catch (Exception e)
                when (e
                        is OperationCanceledException
                            or RaftStoreException { IsTransient: true }
                            or RaftStoreException { Code: RaftStoreErrorCode.FenceFailed }
                )
            {
                // An attempt without a wait reports an outage, and an upgrade reports a lost read lock.
            }
        }
    }

    /// <summary>
    /// Each client has one reader, so a writer with the weight <see cref="MaxCount"/> exceeds the limit together with
    /// anybody else.
    /// </summary>
    private IEnumerable<Task> Workers(IRaftStoreClient client, CancellationToken stop)
    {
        IDistributedSemaphore pool = Provider(client).CreateSemaphore("pool", MaxCount);
        IDistributedUpgradeableReaderWriterLock table = Provider(client).CreateUpgradeableReaderWriterLock("table");
        Func<Task>[] steps =
        [
            async () => await _pool.HoldAsync(await pool.AcquireAsync(null, stop), weight: 1),
            async () => await _pool.HoldAsync(await pool.AcquireAsync(null, stop), weight: 1),
            async () => await _pool.HoldAsync(await pool.TryAcquireAsync(TimeSpan.Zero, stop), weight: 1),
            async () => await _table.HoldAsync(await table.AcquireReadLockAsync(null, stop), weight: 1),
            async () =>
                await _table.HoldAsync(
                    await table.TryAcquireWriteLockAsync(TimeSpan.FromMilliseconds(200), stop),
                    weight: MaxCount
                ),
            async () =>
            {
                await using IDistributedLockUpgradeableHandle held = await table.AcquireUpgradeableReadLockAsync(
                    null,
                    stop
                );
                await held.UpgradeToWriteLockAsync(null, stop);
                await _table.HoldAsync(held, weight: MaxCount);
            },
        ];
        return steps.Select(step => RepeatAsync(step, stop));
    }

    private async Task AwaitProgressAsync()
    {
        (int pool, int table) = (_pool.Admitted + 10, _table.Admitted + 10);
        await Eventually.HoldsAsync("more callers are admitted", () =>
            _pool.Admitted > pool && _table.Admitted > table
        );
    }

    /// <summary>The handles that are neither released nor reported lost.</summary>
    private sealed class Holders
    {
        private readonly Dictionary<IDistributedSynchronizationHandle, int> _weights = [];

        public int Admitted { get; private set; }

        public int MaxWeight { get; private set; }

        public IDistributedSynchronizationHandle Add(IDistributedSynchronizationHandle handle, int weight)
        {
            lock (_weights)
            {
                _weights.Add(handle, weight);
                Admitted++;
                MaxWeight = Math.Max(
                    MaxWeight,
                    _weights.Where(held => !held.Key.HandleLostToken.IsCancellationRequested).Sum(held => held.Value)
                );
                return handle;
            }
        }

        /// <param name="handle">Null if the caller was refused. It then only pauses.</param>
        public async Task HoldAsync(IDistributedSynchronizationHandle? handle, int weight)
        {
            await using IDistributedSynchronizationHandle? held = handle is null ? null : Add(handle, weight);
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(20));
            lock (_weights)
            {
                _ = held is not null && _weights.Remove(held);
            }
        }
    }
}
