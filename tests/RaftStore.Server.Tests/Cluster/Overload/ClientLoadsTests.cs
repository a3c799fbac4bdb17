using RaftStore.Cluster.Overload;
using static RaftStore.Server.Tests.Support.Budgets;

namespace RaftStore.Cluster.Tests.Overload;

/// <summary>How long work becomes debt, and who waits for it.</summary>
public sealed class ClientLoadsTests
{
    private const long SecondUs = 1_000_000;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly LevelHarness _harness = new(AdaptiveLimit.Fixed(1));
    private readonly ClientLoads _clients;
    private bool _isShortWorkSlow;

    public ClientLoadsTests() =>
        _clients = new ClientLoads(processors: 1, Supervisors.Strict(_harness))
        {
            Resume = request => _harness.After(0, request.Execute),
        };

    [Fact]
    public void Client_AfterALongIdleTime_MayOweOnlyOneSecond()
    {
        _clients.Charge(Account("greedy"), Second);
        _harness.RunFor(60 * SecondUs);

        _clients.Charge(Account("greedy"), Second);
        Assert.Equal(TimeSpan.Zero, _clients.OfWorking(Account("greedy")).Wait);
        _clients.Charge(Account("greedy"), 3 * Second);

        Assert.Equal(3 * Second, _clients.OfWorking(Account("greedy")).Wait);
        Assert.Equal(TimeSpan.Zero, _clients.OfWorking(Account("modest")).Wait);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(20)]
    public void Clients_HoweverMany_ShareOneRateEqually(int clients)
    {
        int[] served = new int[clients];
        for (int client = 0; client < clients; client++)
        {
            Loop(client);
        }

        _harness.RunFor(60 * SecondUs);

        Assert.All(served, count => Assert.InRange(count, 6000 / clients, 6600 / clients));

        void Loop(int client) => Write($"{client}", durationUs: 1000, cost: Second / 100, () =>
            {
                served[client]++;
                Loop(client);
            });
    }

    [Fact]
    public void Writes_OfOneClient_RunAFewAtATimeAndHoldUpNeitherItsScansNorOtherClients()
    {
        for (int i = 0; i < 100; i++)
        {
            Write("greedy", durationUs: SecondUs, TimeSpan.Zero, () => { });
        }

        List<string> done = [];
        Write("modest", durationUs: 1, TimeSpan.Zero, () => done.Add("write"));
        Slice("greedy", connection: 1, () => done.Add("slice"));
        _harness.RunFor(1);

        PriorityLevelStats greedy = _clients.OfWorking(Account("greedy")).Writes.Load;
        Assert.Equal((ClientLoad.WriteSeats, 100 - ClientLoad.WriteSeats), (greedy.UsedSeats, greedy.Waiting));
        Assert.Equal(["slice", "write"], done.Order());
    }

    [Fact]
    public void Request_OfAClientInDebt_StartsWhenOnlyTheAllowanceIsLeft()
    {
        _clients.Charge(Account("greedy"), ClientLoad.Allowance + TimeSpan.FromMilliseconds(2013));
        List<long> startedUs = [];
        Slice("greedy", connection: 1, () => startedUs.Add(_harness.NowUs));
        Write("greedy", durationUs: 0, TimeSpan.Zero, () => startedUs.Add(_harness.NowUs));

        _harness.RunFor(10 * SecondUs);

        Assert.Equal([2_050_000, 2_050_000], startedUs);
    }

    [Theory]
    [InlineData(false, 2000)]
    [InlineData(true, 550)]
    public void Slices_WithABacklog_GetAQuarterOfTheTimeWhileShortWorkIsSlow(bool isSlow, int expected)
    {
        _isShortWorkSlow = isSlow;
        int slices = 0;
        for (int connection = 0; connection < 10; connection++)
        {
            Scan(connection, durationUs: 5000, () => slices++);
        }

        _harness.RunFor(10 * SecondUs);

        Assert.InRange(slices, expected - 2, expected + 2);
    }

    [Fact]
    public void Slice_ProcessIsPausedMeanwhile_MakesNobodyWait()
    {
        _isShortWorkSlow = true;
        Slice("modest", connection: 1, () => _harness.Spend(60 * SecondUs));

        _harness.RunFor(1);

        Assert.Equal(TimeSpan.Zero, _clients.OfWorking(Account("modest")).Wait);
    }

    [Fact]
    public void Slice_CallerWaitsForSomethingElse_HoldsNoSeat()
    {
        PriorityLevel scans = _clients.OfWorking(Account("client")).Scans;
        List<long> usedInTurn = [];
        for (int connection = 0; connection < 3; connection++)
        {
            Slice("client", connection, () => usedInTurn.Add(scans.Load.UsedSeats));
        }

        _harness.RunFor(1);

        Assert.Equal([1, 1, 1], usedInTurn);
        Assert.Equal(0, scans.Load.UsedSeats);
    }

    [Fact]
    public void ShortScan_BesideOneLongScanOnEachOfManyConnections_IsServedNext()
    {
        const long SliceUs = 5000;
        for (int connection = 0; connection < 100; connection++)
        {
            Scan(connection, SliceUs, () => { });
        }

        // The cost of a scan is known after its first slices.
        _harness.RunFor(3 * 100 * SliceUs);
        int served = 0;
        for (int connection = 1000; connection < 1100; connection++)
        {
            long deadlineUs = _harness.NowUs + (3 * SliceUs);
            Slice("shared", connection, () => served += _harness.NowUs <= deadlineUs ? 1 : 0);
            _harness.RunFor(10 * SliceUs);
        }

        // A few connections share their first queue with a scan.
        Assert.InRange(served, 90, 100);
    }

    [Fact]
    public void Load_Random_EndsEachRequestOnceAndForgetsIdleClientsButNotTheirTotals()
    {
        const int Requests = 3000;
        Random random = new(1);
        int started = 0;
        int rejected = 0;
        for (int i = 0; i < Requests; i++)
        {
            _harness.After(random.Next(60_000_000), Arrive);
        }

        _harness.RunFor(600 * SecondUs);
        _clients.Charge(Account("last"), TimeSpan.Zero);

        Assert.Equal(Requests, started + rejected);
        Assert.InRange(rejected, 100, Requests - 100);
        Assert.Equal(rejected, _clients.ScanTotals.Rejected + _clients.WriteTotals.Rejected);
        Assert.Equal(Account("last"), Assert.Single(_clients.All).Id);

        void Arrive()
        {
            RequestFlowId flow = new(Account($"{random.Next(5)}"), random.Next(20));
            long maxWaitMs = random.Next(1, 1000);
            if (random.Next(2) == 0)
            {
                QueuedRequest slice = _clients.NewTimeSlice(flow, maxWaitMs, _isShortWorkSlow);
                slice.OnCompleted(() =>
                {
                    started += slice.GetResult() ? 1 : 0;
                    rejected += slice.GetResult() ? 0 : 1;
                    _harness.Spend(random.Next(5000));
                });
                return;
            }

            QueuedRequest write = new(_clients.OfWorking(flow.Client).Writes, flow, cost: 1) { MaxWaitMs = maxWaitMs };
            LevelHarness.Send(write, seat => _harness.After(random.Next(500_000), () => End(seat)), () => rejected++);

            void End(ConcurrencyPermit seat)
            {
                started++;
                _clients.Charge(flow.Client, TimeSpan.FromMilliseconds(random.Next(200)));
                seat.Release(isSample: false);
            }
        }
    }

    /// <summary>Runs a long write as the server does.</summary>
    private void Write(string client, long durationUs, TimeSpan cost, Action done)
    {
        QueuedRequest request = new(
            _clients.OfWorking(Account(client)).Writes,
            new RequestFlowId(Account(client), 1),
            cost: 1
        );
        LevelHarness.Send(request, seat => _harness.After(durationUs, () => End(seat)));

        void End(ConcurrencyPermit seat)
        {
            _clients.Charge(Account(client), cost);
            seat.Release(isSample: false);
            done();
        }
    }

    private void Slice(string client, int connection, Action run) =>
        _clients
            .NewTimeSlice(new RequestFlowId(Account(client), connection), maxWaitMs: null, _isShortWorkSlow)
            .OnCompleted(run);

    /// <summary>Starts an endless scan of the client <c>shared</c>.</summary>
    private void Scan(int connection, long durationUs, Action afterSlice) => Slice("shared", connection, () =>
        {
            _harness.Spend(durationUs);
            afterSlice();
            Scan(connection, durationUs, afterSlice);
        });
}
