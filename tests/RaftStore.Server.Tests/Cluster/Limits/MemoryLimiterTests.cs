using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Limits;

namespace RaftStore.Cluster.Tests.Limits;

public sealed class MemoryLimiterTests
{
    private static readonly TimeSpan Long = TimeSpan.FromMinutes(1);

    private readonly FakeTimeProvider _time = new();
    private readonly MemoryLimiter _limiter;
    private readonly MemoryLimiter _bursting;

    public MemoryLimiterTests()
    {
        MemoryPool shared = new() { CapacityBytes = 200 };
        (_limiter, _bursting) = (
            new(Supervisors.Strict(_time), shared),
            new(Supervisors.Strict(_time), shared) { AllowsBursts = true }
        );
        _limiter.Resize(100, maxPermitBytes: 175);
        _bursting.Resize(100, maxPermitBytes: 175);
    }

    [Fact]
    public void Owner_ThatNeverGivesBack_LeavesAQuarter()
    {
        TakeAll("greedy");

        Assert.Equal(75, _limiter.UsedBytes);
        Assert.NotNull(_limiter.TryAcquire("other", 25));
    }

    [Fact]
    public void Client_WithManyConnections_GetsOneShare()
    {
        TakeAll(new Connection("greedy"));
        Assert.NotNull(_limiter.TryAcquire(new Connection("greedy"), 10));
        for (int i = 0; i < 100; i++)
        {
            TakeAll(new Connection("greedy"));
        }

        Assert.NotNull(_limiter.TryAcquire(new Connection("modest"), 20));
    }

    [Fact]
    public async Task OversizedPermits_OfAllLimiters_ShareOnePoolAndBlockNoSmallOnes()
    {
        MemoryLimiter.Permit first = _bursting.TryAcquire("a", 150)!;
        Task<MemoryLimiter.Permit?> second = _limiter.AcquireAsync("b", 120, Long, default).AsTask();
        Task<MemoryLimiter.Permit?> third = _limiter.AcquireAsync("c", 120, Long, default).AsTask();
        Assert.Null(_limiter.TryAcquire("a", 30));
        Assert.NotNull(_limiter.TryAcquire("a", 20));
        Assert.NotNull(_limiter.TryAcquire("d", 20));

        first.Dispose();
        Assert.Equal(160, _limiter.UsedBytes);
        MemoryLimiter.Permit granted = (await second)!;
        granted.Dispose();
        granted.Dispose();
        (await third)!.Dispose();
        Assert.Equal(40, _limiter.UsedBytes);
    }

    [Fact]
    public void OversizedPermits_OfASlowClient_LeaveRoomForOthers()
    {
        Assert.NotNull(_limiter.TryAcquire("slow", 30));

        // This would fit, but it would leave less than an eighth.
        Assert.Null(_limiter.TryAcquire("slow", 150));
        Assert.NotNull(_limiter.TryAcquire("other", 140));
    }

    [Fact]
    public void Burst_BeyondTheCapacity_BorrowsButLeavesRoomForItsResponseAndForOthers()
    {
        _limiter.Resize(0, maxPermitBytes: 175);
        while (_bursting.TryAcquire("greedy", 2) is not null) { }

        Assert.InRange(_bursting.UsedBytes, 220, 226);
        Assert.NotNull(_limiter.TryAcquire("greedy", 20));
        Assert.NotNull(_limiter.TryAcquire("other", 20));
    }

    [Fact]
    public async Task Owner_StalledInTheSharedPool_GivesWayToAnotherLimiter()
    {
        Connection stalled = Holding("a", 150);
        Task<MemoryLimiter.Permit?> waiting = _bursting.AcquireAsync("other", 100, Long, default).AsTask();

        _time.Advance(TimeSpan.FromSeconds(3.5));

        Assert.True(stalled.IsEvicted);
        Assert.NotNull(await waiting);
    }

    [Fact]
    public void Permit_ThatCannotGrow_KeepsItsMemory()
    {
        MemoryLimiter.Permit permit = _limiter.TryAcquire("a", 20)!;
        using (_limiter.TryAcquire("b", 175))
        {
            Assert.Equal((false, 195), (permit.TryGrowTo(30), _limiter.UsedBytes));
        }

        Assert.Equal((true, 30), (permit.TryGrowTo(30), _limiter.UsedBytes));
    }

    [Fact]
    public async Task Owner_WithoutProgressWhileOthersWait_IsEvicted()
    {
        (Connection stalled, Connection unwanted) = (Holding("a", 150), Holding("a", 10));
        Task<MemoryLimiter.Permit?> waiting = _limiter.AcquireAsync("other", 100, Long, default).AsTask();

        _time.Advance(TimeSpan.FromSeconds(3));
        Assert.False(stalled.IsEvicted);
        _time.Advance(TimeSpan.FromSeconds(0.5));

        Assert.Equal((true, false), (stalled.IsEvicted, unwanted.IsEvicted));
        Assert.NotNull(await waiting);
    }

    [Theory]
    [InlineData("greedy", false)]
    [InlineData("new", true)]
    public void Client_Refused_EvictsOnlyStalledOwnersOfClientsThatHoldAsMuch(string refused, bool evictsModest)
    {
        (Connection stalled, Connection reading) = (Holding("greedy", 25), Holding("greedy", 15));
        Connection modest = Holding("modest", 25);
        _ = Holding("third", 25);

        for (int sweep = 0; sweep < 7; sweep++)
        {
            Assert.Null(_limiter.TryAcquire(new Connection(refused), 25));
            reading.SentBytes += 1 << 20;
            _time.Advance(TimeSpan.FromSeconds(0.5));
        }

        Assert.Equal((true, false, evictsModest), (stalled.IsEvicted, reading.IsEvicted, modest.IsEvicted));
    }

    [Fact]
    public async Task Waiter_TimedOutCancelledOrTooLarge_TakesNothing()
    {
        using (_limiter.TryAcquire("a", 175))
        {
            Task<MemoryLimiter.Permit?> waiting = _limiter.AcquireAsync("b", 50, Long, default).AsTask();
            _time.Advance(Long);
            Assert.Null(await waiting);
            Assert.Null(await _limiter.AcquireAsync("b", _limiter.MaxPermitBytes + 1, Long, default));
            await Assert.ThrowsAnyAsync<OperationCanceledException>(async () =>
                await _limiter.AcquireAsync("b", 50, Long, new CancellationToken(true))
            );
        }

        Assert.Equal(0, _limiter.UsedBytes);
    }

    private void TakeAll(object owner)
    {
        while (_limiter.TryAcquire(owner, 5) is not null) { }
    }

    private Connection Holding(string client, long bytes)
    {
        Connection connection = new(client);
        connection.Permit = _limiter.TryAcquire(connection, bytes);
        Assert.NotNull(connection.Permit);
        return connection;
    }

    private sealed class Connection(string client) : IEvictable
    {
        public MemoryLimiter.Permit? Permit { get; set; }

        public long SentBytes { get; set; }

        public object Client => client;

        public bool IsEvicted => Permit!.Bytes == 0;

        public void Evict() => Permit?.Dispose();
    }
}
