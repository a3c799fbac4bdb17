using System.Diagnostics;
using Medallion.Threading;

namespace RaftStore.DistributedLock.Tests;

/// <summary>
/// What users of the DistributedLock library expect of any provider. Running these tests against Redis too checks the
/// tests themselves.
/// </summary>
/// <remarks>
/// The behaviour is that of DistributedLock.Core 1.0.9 and DistributedLock.Redis 1.1.1. Source:
/// https://github.com/madelson/DistributedLock, in <c>docs</c> and <c>src/DistributedLock.Tests/AbstractTestCases</c>.
/// </remarks>
public abstract class LockContractTests
{
    private static readonly TimeSpan ShortWait = TimeSpan.FromMilliseconds(100);

    public static TheoryData<LockKind> Kinds => [.. Enum.GetValues<LockKind>()];

    /// <summary>
    /// Whether a holder that is cut off is told before its lock can expire. Otherwise two processes may both believe
    /// that they hold it.
    /// </summary>
    protected abstract bool ReportsLossBeforeTakeover { get; }

    /// <summary>Creates a provider with its own connection. All providers of one test share their locks.</summary>
    protected abstract Task<IDistributedLockProvider> ConnectAsync();

    /// <summary>Creates a provider with this TTL, and an action that silently drops all its traffic.</summary>
    protected abstract Task<(IDistributedLockProvider Provider, Action Cut)> ConnectThroughLinkAsync(TimeSpan ttl);

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task TryAcquireAsync_WhileHeld_GivesNullToEverybodyUntilReleased(LockKind kind)
    {
        IDistributedLock mine = (await ConnectAsync(kind)).CreateLock("job");
        IDistributedLock theirs = (await ConnectAsync(kind)).CreateLock("job");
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

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Timeout_WhileHeld_GivesNullOrThrowsAfterTheWait(LockKind kind)
    {
        IDistributedLock job = (await ConnectAsync(kind)).CreateLock("job");
        await using IDistributedSynchronizationHandle held = await job.AcquireAsync();

        Stopwatch waited = Stopwatch.StartNew();
        Assert.Null(await job.TryAcquireAsync(ShortWait));
        Assert.True(waited.Elapsed > ShortWait * 0.8, $"It waited only {waited.Elapsed}.");
        await Assert.ThrowsAsync<TimeoutException>(async () => await job.AcquireAsync(ShortWait));
        await Assert.ThrowsAsync<TimeoutException>(async () => await job.AcquireAsync(TimeSpan.Zero));
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Timeout_OutOfRange_ThrowsAtTheCall(LockKind kind)
    {
        IDistributedLock job = (await ConnectAsync(kind)).CreateLock("job");

        foreach (
            TimeSpan timeout in new[]
            {
                TimeSpan.FromMilliseconds(-2),
                TimeSpan.FromMilliseconds(int.MaxValue + 1L),
                TimeSpan.MaxValue,
            }
        )
        {
            Assert.Throws<ArgumentOutOfRangeException>("timeout", () =>
            {
                _ = job.TryAcquireAsync(timeout).AsTask();
            });
            Assert.Throws<ArgumentOutOfRangeException>("timeout", () =>
            {
                _ = job.AcquireAsync(timeout).AsTask();
            });
            Assert.Throws<ArgumentOutOfRangeException>("timeout", () => job.TryAcquire(timeout));
            Assert.Throws<ArgumentOutOfRangeException>("timeout", () => job.Acquire(timeout));
        }
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Waiters_WithoutALimit_HoldTheLockOneAtATime(LockKind kind)
    {
        IDistributedLock mine = (await ConnectAsync(kind)).CreateLock("job");
        IDistributedLock theirs = (await ConnectAsync(kind)).CreateLock("job");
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

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Cancellation_BeforeOrDuringTheWait_ThrowsAndLeavesTheLockFree(LockKind kind)
    {
        IDistributedLock job = (await ConnectAsync(kind)).CreateLock("job");
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () =>
            await job.TryAcquireAsync(default, new CancellationToken(canceled: true))
        );

        await using (await job.AcquireAsync(Eventually.Deadline))
        {
            using CancellationTokenSource cancel = new(ShortWait);
            await Assert.ThrowsAnyAsync<OperationCanceledException>(async () =>
                await job.AcquireAsync(null, cancel.Token)
            );
        }

        await using IDistributedSynchronizationHandle next = await job.AcquireAsync(Eventually.Deadline);
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task SynchronousMethods_OnABlockedContext_Complete(LockKind kind)
    {
        IDistributedLock job = (await ConnectAsync(kind)).CreateLock("job");

        await BlockedContext.RunAsync(() =>
        {
            using (job.Acquire())
            {
                Assert.Null(job.TryAcquire());
                Assert.Throws<TimeoutException>(() => job.Acquire(ShortWait));
                Assert.ThrowsAny<OperationCanceledException>(() =>
                    job.Acquire(null, new CancellationToken(canceled: true))
                );
            }

            using IDistributedSynchronizationHandle? again = job.TryAcquire();
            Assert.NotNull(again);
        });
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Dispose_Repeated_NeitherCancelsTheLostTokenNorReleasesTheNextHolder(LockKind kind)
    {
        IDistributedLock job = (await ConnectAsync(kind)).CreateLock("job");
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

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task CreateLock_AnyName_IsALockOfItsOwn(LockKind kind)
    {
        IDistributedLockProvider provider = await ConnectAsync(kind);
        string tooLong = new('x', 5000);
        string[] names =
        [
            "",
            " ",
            ".",
            "..",
            "a",
            "A",
            "a/b",
            "a%2Fb",
            "a//b",
            "a/../b",
            "a/.",
            "a\\..\\b",
            "%2E%2E",
            "b",
            "/",
            "a\0",
            "a\r\nb",
            "a=1?b#c",
            "ü😀",
            "a/r",
            "a/w",
            "a/w/b",
            "a%252Fb",
            tooLong[..1024],
            tooLong + "1",
            tooLong + "2",
        ];

        IDistributedSynchronizationHandle?[] held = await Task.WhenAll(
            names.Select(name => provider.TryAcquireLockAsync(name).AsTask())
        );

        Assert.All(held, Assert.NotNull);
        Assert.All(await Task.WhenAll(names.Select(name => provider.TryAcquireLockAsync(name).AsTask())), Assert.Null);
        await Task.WhenAll(held.Select(handle => handle!.DisposeAsync().AsTask()));
        Assert.Throws<ArgumentNullException>(() => provider.CreateLock(null!));
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Holder_CutOff_IsToldAndReplaced(LockKind kind)
    {
        TimeSpan ttl = TimeSpan.FromSeconds(2);
        IDistributedLockProvider rival = await ConnectAsync(kind);
        (IDistributedLockProvider holder, Action cut) = await ConnectThroughLinkAsync(ttl);
        Stopwatch sinceAcquire = Stopwatch.StartNew();
        IDistributedSynchronizationHandle held = await holder.As(kind).AcquireLockAsync("job");
        CancellationToken lost = held.HandleLostToken;
        TaskCompletionSource<TimeSpan> told = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using CancellationTokenRegistration registration = lost.Register(() => told.SetResult(sinceAcquire.Elapsed));

        cut();
        await using IDistributedSynchronizationHandle next = await rival.AcquireLockAsync("job", Eventually.Deadline);

        // The property checks the clock, so this holds even if the whole process was paused.
        bool wasToldFirst = held.HandleLostToken.IsCancellationRequested;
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

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Timeout_ShorterThanARequest_AcquiresWhatIsFree(LockKind kind)
    {
        await using IDistributedSynchronizationHandle held = await (await ConnectAsync(kind)).AcquireLockAsync(
            "job",
            TimeSpan.FromMilliseconds(1)
        );

        Assert.False(held.HandleLostToken.IsCancellationRequested);
    }

    [Theory]
    [InlineData(3, 3)]
    [InlineData(20, 20)]
    [InlineData(int.MaxValue, 30)]
    public async Task Semaphore_ThirtyAttemptsAtOnce_AdmitsExactlyMaxCount(int maxCount, int expected)
    {
        IDistributedSemaphore[] pools = [await SemaphoreAsync(maxCount), await SemaphoreAsync(maxCount)];
        Assert.Equal(("pool", maxCount), (pools[0].Name, pools[0].MaxCount));

        IDistributedSynchronizationHandle?[] held = await Concurrently.RunAsync(30, i =>
            pools[i % 2].TryAcquireAsync().AsTask()
        );

        Assert.Equal(expected, held.Count(handle => handle is not null));
        await held.First(handle => handle is not null)!.DisposeAsync();
        await using IDistributedSynchronizationHandle next = await pools[0].AcquireAsync(Eventually.Deadline);
        GC.KeepAlive(held);
    }

    [Fact]
    public async Task Semaphore_WithAnotherMaxCount_SharesTheHoldersAndUsesItsOwnCount()
    {
        (IDistributedSemaphore one, IDistributedSemaphore two) = (await SemaphoreAsync(1), await SemaphoreAsync(2));
        await using IDistributedSynchronizationHandle first = await one.AcquireAsync();
        await using IDistributedSynchronizationHandle second = await two.AcquireAsync(TimeSpan.Zero);

        Assert.Null(await two.TryAcquireAsync());
        await first.DisposeAsync();
        Assert.Null(await one.TryAcquireAsync());
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>("maxCount", () => SemaphoreAsync(0));
    }

    [Fact]
    public async Task ReaderWriterLock_Readers_ShareItAndExcludeAWriterUntilTheLastLeaves()
    {
        (IDistributedReaderWriterLock mine, IDistributedReaderWriterLock theirs) = (
            await ReaderWriterLockAsync(),
            await ReaderWriterLockAsync()
        );
        IDistributedSynchronizationHandle first = await mine.AcquireReadLockAsync(TimeSpan.Zero);
        Assert.Null(await theirs.TryAcquireWriteLockAsync());
        IDistributedSynchronizationHandle second = await theirs.AcquireReadLockAsync(TimeSpan.Zero);

        await first.DisposeAsync();
        Assert.Null(await mine.TryAcquireWriteLockAsync(ShortWait));
        await second.DisposeAsync();

        await using IDistributedSynchronizationHandle writer = await theirs.AcquireWriteLockAsync(Eventually.Deadline);
        Assert.Null(await mine.TryAcquireReadLockAsync());
        await Assert.ThrowsAsync<TimeoutException>(async () => await mine.AcquireReadLockAsync(ShortWait));
        Assert.Throws<ArgumentOutOfRangeException>("timeout", () =>
        {
            _ = mine.AcquireReadLockAsync(TimeSpan.FromSeconds(-2)).AsTask();
        });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task ReaderWriterLock_WaitingWriter_BlocksLaterReadersUntilItIsDoneOrCancelled(bool isCancelled)
    {
        (IDistributedReaderWriterLock mine, IDistributedReaderWriterLock theirs) = (
            await ReaderWriterLockAsync(),
            await ReaderWriterLockAsync()
        );
        await using IDistributedSynchronizationHandle first = await mine.AcquireReadLockAsync();
        using CancellationTokenSource cancel = new();
        Task<IDistributedSynchronizationHandle> writer = theirs
            .AcquireWriteLockAsync(Eventually.Deadline, cancel.Token)
            .AsTask();
        await Eventually.HoldsAsync("readers are refused", async () =>
        {
            await using IDistributedSynchronizationHandle? reader = await mine.TryAcquireReadLockAsync();
            return reader is null;
        });
        Task<IDistributedSynchronizationHandle> later = mine.AcquireReadLockAsync(Eventually.Deadline).AsTask();

        if (isCancelled)
        {
            await cancel.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => writer);
        }
        else
        {
            await first.DisposeAsync();
            await using IDistributedSynchronizationHandle writing = await writer;
            Assert.False(later.IsCompleted);
        }

        await (await later).DisposeAsync();
    }

    private async Task<IDistributedLockProvider> ConnectAsync(LockKind kind) => (await ConnectAsync()).As(kind);

    private async Task<IDistributedSemaphore> SemaphoreAsync(int maxCount) =>
        ((IDistributedSemaphoreProvider)await ConnectAsync()).CreateSemaphore("pool", maxCount);

    private async Task<IDistributedReaderWriterLock> ReaderWriterLockAsync() =>
        ((IDistributedReaderWriterLockProvider)await ConnectAsync()).CreateReaderWriterLock("table");
}
