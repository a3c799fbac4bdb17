using System.Diagnostics;
using Medallion.Threading;
using RaftStore.Providers.Tests.Support;

namespace RaftStore.Providers.Tests.Locks;

/// <summary>What users of the DistributedLock library expect of any provider. Running these tests against Redis too checks the tests themselves.</summary>
public abstract class LockContractTests
{
    private static readonly TimeSpan ShortWait = TimeSpan.FromMilliseconds(100);

    /// <summary>Whether a holder that is cut off is told before its lock can expire. Otherwise two processes may both believe that they hold it.</summary>
    protected abstract bool ReportsLossBeforeTakeover { get; }

    /// <summary>Creates a provider with its own connection. All providers of one test share their locks.</summary>
    protected abstract Task<IDistributedLockProvider> ConnectAsync();

    /// <summary>Creates a provider with this TTL, and an action that silently drops all its traffic.</summary>
    protected abstract Task<(IDistributedLockProvider Provider, Action Cut)> ConnectThroughLinkAsync(TimeSpan ttl);

    [Fact]
    public async Task TryAcquireAsync_WhileHeld_GivesNullToEverybodyUntilReleased()
    {
        IDistributedLock mine = (await ConnectAsync()).CreateLock("job");
        IDistributedLock theirs = (await ConnectAsync()).CreateLock("job");
        Assert.Equal("job", mine.Name);

        await using (IDistributedSynchronizationHandle? held = await mine.TryAcquireAsync())
        {
            Assert.NotNull(held);
            Assert.Null(await theirs.TryAcquireAsync());
            Assert.Null(await mine.TryAcquireAsync());
        }

        await using IDistributedSynchronizationHandle? next = await theirs.TryAcquireAsync();
        Assert.NotNull(next);
    }

    [Fact]
    public async Task Timeout_WhileHeld_GivesNullOrThrowsAfterTheWait()
    {
        IDistributedLock job = (await ConnectAsync()).CreateLock("job");
        await using IDistributedSynchronizationHandle held = await job.AcquireAsync();

        Stopwatch waited = Stopwatch.StartNew();
        Assert.Null(await job.TryAcquireAsync(ShortWait));
        Assert.True(waited.Elapsed > ShortWait * 0.8, $"It waited only {waited.Elapsed}.");
        await Assert.ThrowsAsync<TimeoutException>(async () => await job.AcquireAsync(ShortWait));
        await Assert.ThrowsAsync<TimeoutException>(async () => await job.AcquireAsync(TimeSpan.Zero));
    }

    [Fact]
    public async Task Timeout_OutOfRange_Throws()
    {
        IDistributedLock job = (await ConnectAsync()).CreateLock("job");

        foreach (TimeSpan timeout in new[] { TimeSpan.FromMilliseconds(-2), TimeSpan.FromMilliseconds(int.MaxValue + 1L), TimeSpan.MaxValue })
        {
            await Assert.ThrowsAsync<ArgumentOutOfRangeException>("timeout", async () => await job.TryAcquireAsync(timeout));
            await Assert.ThrowsAsync<ArgumentOutOfRangeException>("timeout", async () => await job.AcquireAsync(timeout));
        }
    }

    [Fact]
    public async Task Waiters_WithoutALimit_HoldTheLockOneAtATime()
    {
        IDistributedLock mine = (await ConnectAsync()).CreateLock("job");
        IDistributedLock theirs = (await ConnectAsync()).CreateLock("job");
        IDistributedSynchronizationHandle held = await mine.AcquireAsync();
        List<Task<IDistributedSynchronizationHandle>> waiters =
        [
            theirs.AcquireAsync().AsTask(),
            mine.AcquireAsync(TimeSpan.FromMilliseconds(int.MaxValue)).AsTask(),
            theirs.TryAcquireAsync(Timeout.InfiniteTimeSpan).AsTask()!,
        ];

        while (waiters.Count > 0)
        {
            Assert.Null(await mine.TryAcquireAsync(ShortWait));
            Assert.DoesNotContain(waiters, waiter => waiter.IsCompleted);
            await held.DisposeAsync();
            Task<IDistributedSynchronizationHandle> next = await Task.WhenAny(waiters).WaitAsync(Eventually.Deadline);
            waiters.Remove(next);
            held = await next;
        }

        await held.DisposeAsync();
    }

    [Fact]
    public async Task Cancellation_BeforeOrDuringTheWait_ThrowsAndLeavesTheLockFree()
    {
        IDistributedLock job = (await ConnectAsync()).CreateLock("job");
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await job.TryAcquireAsync(default, new CancellationToken(canceled: true)));

        await using (await job.AcquireAsync(Eventually.Deadline))
        {
            using CancellationTokenSource cancel = new(ShortWait);
            await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await job.AcquireAsync(null, cancel.Token));
        }

        await using IDistributedSynchronizationHandle next = await job.AcquireAsync(Eventually.Deadline);
    }

    [Fact]
    public async Task SynchronousMethods_OnABlockedContext_Complete()
    {
        IDistributedLock job = (await ConnectAsync()).CreateLock("job");

        await BlockedContext.RunAsync(() =>
        {
            using (job.Acquire())
            {
                Assert.Null(job.TryAcquire());
                Assert.Throws<TimeoutException>(() => job.Acquire(ShortWait));
                Assert.ThrowsAny<OperationCanceledException>(() => job.Acquire(null, new CancellationToken(canceled: true)));
            }

            using IDistributedSynchronizationHandle? again = job.TryAcquire();
            Assert.NotNull(again);
        });
    }

    [Fact]
    public async Task Dispose_Repeated_NeitherCancelsTheLostTokenNorReleasesTheNextHolder()
    {
        IDistributedLock job = (await ConnectAsync()).CreateLock("job");
        IDistributedSynchronizationHandle first = await job.AcquireAsync();
        CancellationToken lost = first.HandleLostToken;
        Assert.True(lost.CanBeCanceled);

        await first.DisposeAsync();
        await using IDistributedSynchronizationHandle second = await job.AcquireAsync();
        await first.DisposeAsync();
        await Task.Run(first.Dispose);

        Assert.Null(await job.TryAcquireAsync());
        Assert.False(lost.IsCancellationRequested);
        Assert.Throws<ObjectDisposedException>(() => first.HandleLostToken);
    }

    [Fact]
    public async Task CreateLock_AnyName_IsALockOfItsOwn()
    {
        IDistributedLockProvider provider = await ConnectAsync();
        string tooLong = new('x', 5000);
        string[] names =
        [
            "", " ", ".", "..", "a", "A", "a/b", "a%2Fb", "a//b", "a/../b", "a/.", "a\\..\\b", "%2E%2E", "b", "/", "a\0", "a\r\nb", "a=1?b#c", "ü😀",
            tooLong[..1024], tooLong + "1", tooLong + "2",
        ];

        IDistributedSynchronizationHandle?[] held = await Task.WhenAll(names.Select(name => provider.TryAcquireLockAsync(name).AsTask()));

        Assert.All(held, Assert.NotNull);
        Assert.All(await Task.WhenAll(names.Select(name => provider.TryAcquireLockAsync(name).AsTask())), Assert.Null);
        await Task.WhenAll(held.Select(handle => handle!.DisposeAsync().AsTask()));
        Assert.Throws<ArgumentNullException>(() => provider.CreateLock(null!));
    }

    [Fact]
    public async Task Holder_CutOff_IsToldAndReplaced()
    {
        TimeSpan ttl = TimeSpan.FromSeconds(2);
        IDistributedLockProvider rival = await ConnectAsync();
        (IDistributedLockProvider holder, Action cut) = await ConnectThroughLinkAsync(ttl);
        Stopwatch sinceAcquire = Stopwatch.StartNew();
        IDistributedSynchronizationHandle held = await holder.AcquireLockAsync("job");
        CancellationToken lost = held.HandleLostToken;
        TaskCompletionSource<TimeSpan> told = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using CancellationTokenRegistration registration = lost.Register(() => told.SetResult(sinceAcquire.Elapsed));

        cut();
        await using IDistributedSynchronizationHandle next = await rival.AcquireLockAsync("job", Eventually.Deadline);
        bool wasToldFirst = lost.IsCancellationRequested;
        TimeSpan toldAfter = await told.Task.WaitAsync(Eventually.Deadline);
        GC.KeepAlive(held); // The Redis provider stops monitoring a handle that has been collected.

        if (ReportsLossBeforeTakeover)
        {
            Assert.True(wasToldFirst, "The rival got the lock before the holder was told.");
        }
        else
        {
            Assert.True(toldAfter > ttl, $"The holder was told after {toldAfter}, before its lock expired.");
        }
    }
}
