using RaftStore.Cluster.Overload;
using static RaftStore.Server.Tests.Support.Budgets;

namespace RaftStore.Cluster.Tests.Overload;

/// <summary>Who gets seats, who is rejected, and that nothing is lost.</summary>
public sealed class PriorityLevelTests
{
    private const long Second = 1_000_000;

    [Fact]
    public void Level_RandomLoad_EndsEachRequestOnceAndKeepsItsBounds()
    {
        HashSet<bool> outcomes = [];
        for (int seed = 1; seed <= 20; seed++)
        {
            outcomes.UnionWith(RunRandomLoad(seed));
        }

        Assert.Equal([false, true], outcomes.Order());
    }

    [Theory]
    [InlineData(1, 100, 1)]
    [InlineData(300, 1, 1)]
    [InlineData(300, 100, 1)]
    [InlineData(1, 1, 50)]
    public void Shares_OfTwoBackloggedClients_AreEqualInCost(int greedyConnections, int greedyCost, int modestCost)
    {
        LevelHarness harness = new(AdaptiveLimit.Fixed(1));
        Dictionary<string, long> served = new() { ["greedy"] = 0, ["modest"] = 0 };
        for (int i = 0; i < 310; i++)
        {
            Loop(
                i < 300
                    ? new RequestFlowId(Account("greedy"), i % greedyConnections)
                    : new RequestFlowId(Account("modest"), 1000),
                i < 300 ? greedyCost : modestCost
            );
        }

        harness.RunFor(greedyCost * 4000L);
        served["greedy"] = served["modest"] = 0;
        harness.RunFor(Math.Max(greedyCost * 3000L, 20_000));

        Assert.InRange((double)served["modest"] / served["greedy"], 0.75, 1.33);

        void Loop(RequestFlowId flow, int cost) =>
            LevelHarness.Send(new QueuedRequest(harness.Level, flow, cost), seats => harness.After(cost, () =>
                {
                    served[flow.Client.Name!] += cost;
                    seats.Release(isSample: false);
                    Loop(flow, cost);
                }));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(300)]
    public void SmallRequest_BesideAFloodOfTheSameClient_IsServedNext(int greedyConnections)
    {
        LevelHarness harness = new(AdaptiveLimit.Fixed(1));
        for (int i = 0; i < 300; i++)
        {
            Loop(new RequestFlowId(Account("shared"), i % greedyConnections));
        }

        for (int connection = 1000; connection < 1100; connection++)
        {
            bool isServed = false;
            LevelHarness.Send(
                new QueuedRequest(harness.Level, new RequestFlowId(Account("shared"), connection), cost: 1),
                seats =>
                {
                    isServed = true;
                    seats.Release(isSample: false);
                }
            );

            // While the flood's queues fill, its weights are still low. Afterwards, a small request waits for the
            // running request and at most one more.
            harness.RunFor(connection == 1000 ? Second : 2000);
            Assert.True(isServed, $"connection {connection} still waits");
        }

        void Loop(RequestFlowId flow) =>
            LevelHarness.Send(new QueuedRequest(harness.Level, flow, cost: 100), seats => harness.After(1000, () =>
                {
                    seats.Release(isSample: false);
                    Loop(flow);
                }));
    }

    [Fact]
    public void SmallRequests_AllSeatsTakenByAFlood_StartOnTheReserveUntilItIsFull()
    {
        LevelHarness harness = new(AdaptiveLimit.Fixed(80));
        List<ConcurrencyPermit> running = [];
        for (int i = 0; i < 10; i++)
        {
            LevelHarness.Send(new QueuedRequest(harness.Level, new RequestFlowId(Account("greedy"), 0), cost: 100), _ =>
            { });
        }

        for (int i = 1; i <= 11; i++)
        {
            LevelHarness.Send(
                new QueuedRequest(harness.Level, new RequestFlowId(Account($"modest {i}"), i), cost: 1),
                running.Add
            );
        }

        harness.RunFor(1);
        Assert.Equal((10, 110), (running.Count, harness.Level.Load.UsedSeats));

        // The flood does not get the reserve when it is free again.
        running.ForEach(seats => seats.Release(isSample: false));
        Assert.Equal((100, 10), (harness.Level.Load.UsedSeats, harness.Level.Load.Waiting));
    }

    [Fact]
    public void Cost_KnownOnlyAfterwards_DelaysTheSameFlow()
    {
        LevelHarness harness = new(AdaptiveLimit.Fixed(1));
        long[] servedUs = [0, 0];
        for (int i = 0; i < 20; i++)
        {
            Loop(client: i % 2, durationUs: i % 2 == 0 ? 10 : 500);
        }

        harness.RunFor(Second / 5);

        Assert.InRange((double)servedUs[0] / servedUs[1], 0.8, 1.25);

        void Loop(int client, long durationUs) =>
            LevelHarness.Send(
                new QueuedRequest(harness.Level, new RequestFlowId(Account($"{client}"), client), cost: 1),
                seats => harness.After(durationUs, () =>
                    {
                        servedUs[client] += durationUs;
                        seats.Release(isSample: false, extraCost: durationUs - 1);
                        Loop(client, durationUs);
                    })
            );
    }

    [Fact]
    public void Wait_ConnectionCloses_EndsWithTheNextSweep()
    {
        LevelHarness harness = new(AdaptiveLimit.Fixed(1));
        Assert.True(harness.Level.TryTake(cost: 1, out _));
        ConnectionMemory connection = new(Create(), Account("client"));
        QueuedRequest request = new(harness.Level, new(connection.Client, 1), cost: 1) { Memory = connection };
        LevelHarness.Send(request, _ => Assert.Fail("No seat is free."), () => { });

        connection.Close();
        harness.RunFor(50_000);

        Assert.True(request.IsRejected);
    }

    [Fact]
    public void Wait_NoSeatIsEverReleased_EndsOnTime()
    {
        LevelHarness harness = new(AdaptiveLimit.Fixed(1));
        Assert.True(harness.Level.TryTake(cost: 1, out _));
        QueuedRequest request = new(harness.Level, new RequestFlowId(Account("client"), 1), cost: 1)
        {
            MaxWaitMs = 500,
        };
        LevelHarness.Send(request, _ => Assert.Fail("No seat is free."), () => { });

        harness.RunFor(499_000);
        Assert.False(request.IsRejected);
        harness.RunFor(51_000);
        Assert.True(request.IsRejected);
    }

    [Theory]
    [InlineData(5_000, false)]
    [InlineData(100_000, true)]
    public void Level_RequestMissesTheTarget_IsSlowForASecond(long writeUs, bool isSlow)
    {
        LevelHarness harness = new(new AdaptiveLimit(256, 256, TimeSpan.FromMilliseconds(20), () => 0));
        foreach (long durationUs in (long[])[1000, writeUs])
        {
            Assert.True(harness.Level.TryTake(cost: 1, out ConcurrencyPermit seats));
            harness.RunFor(durationUs);
            seats.Release(isSample: true);
        }

        harness.RunFor(Second - 1);
        Assert.Equal(isSlow, harness.Level.IsSlow);
        harness.RunFor(1);
        Assert.False(harness.Level.IsSlow);
    }

    [Fact]
    public void Seats_NobodyWaits_AllocateNothing()
    {
        LevelHarness harness = new(new AdaptiveLimit(256, 1000, TimeSpan.FromMilliseconds(20), () => 0));
        UseSeats();
        long before = GC.GetAllocatedBytesForCurrentThread();
        UseSeats();

        Assert.Equal(before, GC.GetAllocatedBytesForCurrentThread());

        void UseSeats()
        {
            Assert.True(harness.Level.TryTake(cost: 1, out ConcurrencyPermit seats));
            seats.Release(isSample: true);
        }
    }

    private static IEnumerable<bool> RunRandomLoad(int seed)
    {
        Random random = new(seed);
        int limit = random.Next(1, 50);
        LevelHarness harness = new(AdaptiveLimit.Fixed(limit));
        (Dictionary<QueuedRequest, int> ends, HashSet<QueuedRequest> admitted) = ([], []);
        for (int i = 0; i < 300; i++)
        {
            harness.After(random.Next(200_000), Arrive);
        }

        harness.RunFor(10 * Second);
        Assert.True(ends.Values.All(count => count == 1), $"seed {seed}: a request ended twice, or never");
        Assert.DoesNotContain(admitted, request => request.IsRejected);
        Assert.Equal(
            (0, 0, ends.Count - admitted.Count),
            (harness.Level.Load.UsedSeats, harness.Level.Load.Waiting, harness.Level.Totals.Rejected)
        );
        Assert.Empty(harness.Level.WaitingClients());
        return ends.Keys.Select(request => request.IsRejected);

        void Arrive()
        {
            QueuedRequest request = new(
                harness.Level,
                new RequestFlowId(Account($"{random.Next(3)}"), random.Next(20)),
                random.Next(1, 20)
            )
            {
                MaxWaitMs = random.Next(1, 300),
            };
            (ends[request], long arrivedUs) = (0, harness.NowUs);
            LevelHarness.Send(request, seats => Run(request, seats, arrivedUs), () => ends[request]++);
            PriorityLevelStats load = harness.Level.Load;
            Assert.True(load.UsedSeats < limit + (limit / 8) + 20, $"seed {seed}: a bound is exceeded: {load}");
            Assert.True(
                load.Waiting == 0 || load.UsedSeats >= limit,
                $"seed {seed}: a request waits although a seat is free"
            );
        }

        void Run(QueuedRequest request, ConcurrencyPermit seats, long arrivedUs)
        {
            Assert.True(
                harness.NowUs - arrivedUs < request.MaxWaitMs * 1000,
                $"seed {seed}: a request started after its maximum wait"
            );
            ends[request]++;
            admitted.Add(request);
            harness.After(random.Next(10_000), () => seats.Release(isSample: true, extraCost: random.Next(50)));
        }
    }
}
