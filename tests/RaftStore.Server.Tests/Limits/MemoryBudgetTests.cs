using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Limits;
using RaftStore.Kv;

namespace RaftStore.Server.Tests.Limits;

public sealed class MemoryBudgetTests
{
    private static readonly TimeSpan Long = TimeSpan.FromMinutes(1);

    private readonly MemoryLimiter _limiter = new(100);

    [Theory]
    [InlineData(128, 32)]
    [InlineData(512, 288)]
    [InlineData(1024, 672)]
    [InlineData(16_384, 12_192)]
    public void Quota_OfABudget_IsAsDocumented(long budgetMiB, long quotaMiB) => Assert.Equal(quotaMiB << 20, new MemoryBudget(budgetMiB << 20).QuotaBytes);

    [Theory]
    [InlineData(288, 330, 20, false, false)]
    [InlineData(8192, 280, 20, false, false)]
    [InlineData(8192, 280, 20, true, true)]
    [InlineData(8192, 300, 20, false, true)]
    [InlineData(288, 300, 190, false, true)]
    public void Memory_IsLowOnlyIfTheQuotaDoesNotProtectIt(long quotaMiB, long storeMiB, long heapMiB, bool wasLow, bool isLow) => Assert.Equal(isLow,
        MemoryMonitor.IsLow(new MemoryBudget(512 << 20), new KvLimits { QuotaBytes = quotaMiB << 20 }, storeMiB << 20, heapMiB << 20, wasLow));

    [Fact]
    public void Owner_ThatNeverGivesBack_TakesAtMostHalf()
    {
        while (_limiter.TryAcquire("greedy", 10) is not null)
        {
        }

        Assert.Equal(50, _limiter.UsedBytes);
        Assert.NotNull(_limiter.TryAcquire("other", 25));
    }

    [Fact]
    public async Task LargePermits_GoToOneOwnerAtATime_AndBlockNoSmallOnes()
    {
        MemoryLimiter.Permit first = _limiter.TryAcquire("a", 150)!;
        Task<MemoryLimiter.Permit?> second = _limiter.AcquireAsync("b", 60, Long, default).AsTask();
        Task<MemoryLimiter.Permit?> third = _limiter.AcquireAsync("c", 60, Long, default).AsTask();
        Assert.NotNull(_limiter.TryAcquire("a", 20));
        Assert.NotNull(_limiter.TryAcquire("d", 20));

        first.Dispose();
        MemoryLimiter.Permit granted = (await second)!;
        Assert.Equal((100, false), (_limiter.UsedBytes, third.IsCompleted));
        granted.Dispose();
        granted.Dispose();
        (await third)!.Dispose();
        Assert.Equal(40, _limiter.UsedBytes);
    }

    [Fact]
    public async Task Owner_WithoutProgressWhileOthersWait_IsEvicted()
    {
        MemoryLimiter limiter = new(100, stallTimeoutMs: 60);
        (Client stalled, Client reading) = (new(bytesPerLook: 0), new(bytesPerLook: 1 << 20));
        (stalled.Permit, reading.Permit) = (limiter.TryAcquire(stalled, 100), limiter.TryAcquire(reading, 10));

        Assert.NotNull(await limiter.AcquireAsync("other", 100, Long, default));
        Assert.Equal((0, 10), (stalled.Permit!.Bytes, reading.Permit!.Bytes));
    }

    [Fact]
    public async Task Waiter_TimedOutCancelledOrTooLarge_TakesNothing()
    {
        using (_limiter.TryAcquire("a", 100))
        {
            Assert.Null(await _limiter.AcquireAsync("b", 50, TimeSpan.FromMilliseconds(1), default));
            Assert.Null(await _limiter.AcquireAsync("b", _limiter.MaxPermitBytes + 1, Long, default));
            await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await _limiter.AcquireAsync("b", 50, Long, new CancellationToken(true)));
        }

        Assert.Equal(0, _limiter.UsedBytes);
    }

    private sealed class Client(long bytesPerLook) : IEvictable
    {
        public MemoryLimiter.Permit? Permit { get; set; }

        public long SentBytes => field += bytesPerLook;

        public void Evict() => ThreadPool.QueueUserWorkItem(_ => Permit!.Dispose());
    }
}
