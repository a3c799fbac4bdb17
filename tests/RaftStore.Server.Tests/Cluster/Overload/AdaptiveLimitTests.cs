using RaftStore.Cluster.Overload;
using static RaftStore.Server.Tests.Support.Budgets;

namespace RaftStore.Cluster.Tests.Overload;

/// <summary>
/// The limit in front of a model of the cluster: one FIFO queue that all nodes share, and a network delay.
/// </summary>
public sealed class AdaptiveLimitTests
{
    private const long Second = 1_000_000;

    /// <summary>The model applies 50,000 keys per second.</summary>
    private const long UsPerSeat = 20;

    private readonly LevelHarness _harness;
    private long _delayUs = 1000;
    private long _busyUntilUs;
    private long _maxBacklogUs;
    private long _servedSeats;
    private long _applyTimeUs;

    public AdaptiveLimitTests() => _harness = new LevelHarness(NewLimit());

    [Theory]
    [InlineData(1, 1000)]
    [InlineData(3, 1000)]
    [InlineData(3, 100_000)]
    public void Backlog_NodesStartFloodsOneAfterAnother_StaysShortWhileTheClusterStaysBusy(int nodes, long delayUs)
    {
        _delayUs = delayUs;
        for (int node = 0; node < nodes; node++)
        {
            Flood(_harness.AddLevel(NewLimit()), requests: 1000, cost: 100);
            _harness.RunFor(3_300_000);
        }

        _harness.RunFor(5 * Second);
        (_maxBacklogUs, _servedSeats) = (0, 0);
        _harness.RunFor(10 * Second);

        // Without a limit, each node would add a backlog of two seconds. A latecomer's base latency includes up to 25
        // ms for the minimum seats of all nodes.
        Assert.InRange(_maxBacklogUs, 0, 2 * (delayUs + 40_000));
        Assert.InRange(_servedSeats * UsPerSeat, 8 * Second, 11 * Second);
    }

    [Fact]
    public void Burst_Of20000PutsToADistantLeader_EndsWithoutRejections()
    {
        _delayUs = 100_000;
        for (int i = 0; i < 20_000; i++)
        {
            Send(
                new QueuedRequest(_harness.Level, new RequestFlowId(Account("client"), 1), cost: 1)
                {
                    MaxWaitMs = 3750,
                },
                () => { }
            );
        }

        _harness.RunFor(1_200_000);

        Assert.Equal(20_000, _servedSeats);
    }

    [Fact]
    public void Throughput_LeaderMovesFarAway_RecoversWithinSeconds()
    {
        Flood(_harness.Level, requests: 1000, cost: 10);
        _harness.RunFor(2 * Second);
        _delayUs = 100_000;
        _harness.RunFor(3 * Second);
        _servedSeats = 0;
        _harness.RunFor(2 * Second);

        Assert.InRange(_servedSeats * UsPerSeat, 1_600_000, 2_100_000);
    }

    [Fact]
    public void Backlog_OfAnotherNode_IsDrainedSoThatALatecomerSeesTheBaseLatency()
    {
        _delayUs = 100_000;
        Flood(_harness.Level, requests: 1000, cost: 100);
        _harness.RunFor(5 * Second);
        long minBacklogUs = long.MaxValue;
        for (int i = 0; i < 300; i++)
        {
            _harness.RunFor(10_000);
            minBacklogUs = Math.Min(minBacklogUs, Math.Max(0, _busyUntilUs - _harness.NowUs));
        }

        Assert.InRange(_maxBacklogUs, 100_000, Second);
        Assert.InRange(minBacklogUs, 0, 10_000);
    }

    [Fact]
    public void Limit_NobodyWaits_DoesNotGrow()
    {
        Flood(_harness.Level, requests: 10, cost: 1);
        _harness.RunFor(Second);

        Assert.Equal((256, 0), (_harness.Level.Load.Seats, _harness.Level.Totals.Queued));
    }

    private AdaptiveLimit NewLimit() => new(256, 32 << 10, TimeSpan.FromMilliseconds(20), () => _applyTimeUs);

    private void Flood(PriorityLevel level, int requests, int cost)
    {
        for (int i = 0; i < requests; i++)
        {
            Loop();
        }

        void Loop() => Send(new QueuedRequest(level, new RequestFlowId(Account("greedy"), 1), cost), Loop);
    }

    private void Send(QueuedRequest request, Action done) => LevelHarness.Send(request, seats =>
        {
            _maxBacklogUs = Math.Max(_maxBacklogUs, _busyUntilUs - _harness.NowUs);
            _busyUntilUs = Math.Max(_busyUntilUs, _harness.NowUs) + (request.Cost * UsPerSeat);
            _harness.After(_busyUntilUs - _harness.NowUs + _delayUs, () =>
            {
                _servedSeats += request.Cost;
                _applyTimeUs += request.Cost * UsPerSeat;
                seats.Release(isSample: true);
                done();
            });
        });
}
