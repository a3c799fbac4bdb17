using System.Net;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Overload;
using RaftStore.Server.Tests.Support;
using static RaftStore.Server.Tests.Support.Budgets;

namespace RaftStore.Cluster.Tests.Overload;

/// <summary>Who gets memory, and who gives way.</summary>
public sealed class MemoryPoolTests
{
    private const int Capacity = 1600;

    private static readonly TimeSpan Long = TimeSpan.FromMinutes(1);

    /// <summary>Two sweeps.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromMilliseconds(400);

    private readonly FakeTimeProvider _time = new();
    private readonly MemoryBudget _budget;

    public MemoryPoolTests()
    {
        _budget = Create(time: _time);
        _budget.Resident.Resize(Capacity, limitBytes: Capacity, maxPermitBytes: Capacity);
        _budget.Transfers.Resize(Capacity, limitBytes: Capacity * 3 / 2, maxPermitBytes: Capacity * 3 / 4);
    }

    [Fact]
    public void Client_WithManyConnections_LeavesASixteenth()
    {
        for (int i = 0; i < 100; i++)
        {
            TakeAll(Connect("greedy"), MemoryUse.Watch);
        }

        Assert.InRange(_budget.Resident.UsedBytes, Capacity * 7 / 8, Capacity * 15 / 16);
    }

    [Fact]
    public void Connection_ThatTakesAll_LeavesRoomForItsClientsNextOne()
    {
        TakeAll(Connect("shared"), MemoryUse.Watch);

        Assert.NotNull(Connect("shared").TryAcquire(MemoryUse.Watch, Capacity / 8));
    }

    [Fact]
    public void Requests_OfOneConnection_LeaveRoomForTheirResponses()
    {
        ConnectionMemory busy = Connect("busy");
        TakeAll(busy, MemoryUse.Request);

        Assert.NotNull(busy.TryAcquire(MemoryUse.Response, Capacity / 4));
    }

    [Fact]
    public void Responses_OfOneConnection_LeaveRoomForItsClientsRequests()
    {
        TakeAll(Connect("shared"), MemoryUse.Response);

        Assert.NotNull(Connect("shared").TryAcquire(MemoryUse.Request, Capacity / 8));
    }

    [Fact]
    public void ModestClient_DoesNotFit_TakesFromTheLargestConnectionOfTheLargestClient()
    {
        ConnectionMemory largest = Holding("second", 550);
        ConnectionMemory[] first = [Holding("first", 200), Holding("first", 400), Holding("first", 300)];

        Assert.Null(Connect("modest").TryAcquire(MemoryUse.Watch, 200, mayEvict: false));
        Assert.NotNull(Connect("modest").TryAcquire(MemoryUse.Watch, 200));

        Assert.Equal([false, false, true, false], [largest.IsEvicted, .. first.Select(one => one.IsEvicted)]);
    }

    [Fact]
    public void Clients_OfAboutEqualSize_EvictNobody()
    {
        ConnectionMemory[] both = [Holding("a", 900), Holding("b", 500)];

        Array.ForEach(both, connection => TakeAll(connection, MemoryUse.Watch));

        Assert.DoesNotContain(both, connection => connection.IsEvicted);
    }

    [Fact]
    public void ClientsWithoutALogin_GiveWayFirstButKeepASixteenth()
    {
        ConnectionMemory[] strangers = [.. Enumerable.Range(1, 30).Select(address => Stranger(address, 25))];
        ConnectionMemory large = Holding("large", 800);

        TakeAll(large, MemoryUse.Watch);

        Assert.False(large.IsEvicted);
        Assert.Equal(Capacity / 16 / 25, strangers.Count(stranger => !stranger.IsEvicted));
    }

    [Fact]
    public void Strangers_FromManyAddresses_TakeOnlyASixteenthFromAccounts()
    {
        ConnectionMemory[] fleet = [.. Enumerable.Range(0, 64).Select(_ => Holding("fleet", 25))];

        for (int address = 1; address <= 200; address++)
        {
            Stranger(address, 25);
        }

        Assert.Equal(Capacity / 16 / 25, fleet.Count(agent => agent.IsEvicted));
    }

    [Fact]
    public void Connection_AfterALogin_CountsForItsAccountForGood()
    {
        ConnectionMemory connection = Stranger(1, 500);
        ClientId address = connection.Client;

        connection.NoteClient(Account("ada"));
        connection.NoteClient(address);

        Assert.Equal(500, _budget.Resident.HeldBy(Account("ada")));
        Assert.Null(_budget.Clients.Find(address));
    }

    [Fact]
    public void Pool_Shrinks_ClosesTheLargestUntilTheRestFits()
    {
        ConnectionMemory[] all = [Holding("a", 300), Holding("b", 700), Holding("c", 400)];

        _budget.Resident.Resize(500, limitBytes: 500, maxPermitBytes: 500);

        Assert.Equal([false, true, true], all.Select(connection => connection.IsEvicted));
    }

    [Fact]
    public void Buffers_BeyondTheLimit_CloseTheLargestHolder()
    {
        const int Step = ConnectionMemory.StepBytes;
        _budget.Transfers.Resize(4 * Step, limitBytes: 6 * Step, maxPermitBytes: Step);
        ConnectionMemory greedy = Connect("greedy");
        ConnectionMemory modest = Connect("modest");
        greedy.AddBuffer(6 * Step);
        Assert.False(greedy.IsEvicted);
        Assert.False(greedy.TryAddWork(Step));

        modest.AddBuffer(Step);

        Assert.Equal((true, false), (greedy.IsEvicted, modest.IsEvicted));
    }

    [Fact]
    public void Buffers_WithAReservation_AreNotChargedTwice()
    {
        const int Step = ConnectionMemory.StepBytes;
        _budget.Transfers.Resize(100 * Step);
        ConnectionMemory connection = Connect("client");
        MemoryPermit reservation = connection.TryAcquire(MemoryUse.Response, 3 * Step)!;

        connection.AddBuffer(2 * Step);
        Assert.Equal(3 * Step, _budget.Transfers.UsedBytes);
        reservation.Dispose();
        Assert.Equal(2 * Step, _budget.Transfers.UsedBytes);
        connection.Close();
        Assert.Equal(0, _budget.Transfers.UsedBytes);
    }

    // Defect: each refused stream began a step, in which the next five were admitted.
    [Fact]
    public void Work_AfterARefusal_IsStillRefused()
    {
        _budget.Transfers.Resize(4 * ConnectionMemory.StepBytes);
        ConnectionMemory greedy = Connect("greedy");
        while (greedy.TryAddWork(12 << 10)) { }

        greedy.AddWork(12 << 10);

        Assert.False(greedy.TryAddWork(12 << 10));
    }

    // Defect: a client that read long responses as fast as it could had its further requests refused.
    [Fact]
    public void Work_BesideItsConnectionsOwnResponses_IsAdmitted()
    {
        _budget.Transfers.Resize(100 * ConnectionMemory.StepBytes);
        ConnectionMemory busy = Connect("busy");
        while (busy.TryAcquire(MemoryUse.Response, 10 * ConnectionMemory.StepBytes) is not null) { }

        Assert.True(busy.TryAddWork(10 * ConnectionMemory.StepBytes));
    }

    [Fact]
    public void Pool_Overdrawn_PausesOnlyThoseWhoHoldAPart()
    {
        _budget.Transfers.Resize(ConnectionMemory.StepBytes);
        ConnectionMemory busy = Connect("shared");

        busy.AddWork(3 * ConnectionMemory.StepBytes);

        Assert.Equal((true, false), (busy.MustPause, Connect("shared").MustPause));
    }

    [Fact]
    public void Client_WhoseEvictedConnectionStillHoldsMuch_PausesAlone()
    {
        ConnectionMemory evicted = Connect("greedy");
        MemoryPermit queuedWrite = evicted.TryAcquire(MemoryUse.Request, Capacity / 2)!;

        evicted.Evict();

        Assert.Equal((true, false), (Connect("greedy").MustPause, Connect("modest").MustPause));
        queuedWrite.Dispose();
        Assert.False(Connect("greedy").MustPause);
    }

    [Fact]
    public void Work_OfAClosedConnection_StillCountsForItsClient()
    {
        const int Step = ConnectionMemory.StepBytes;
        _budget.Transfers.Resize(10 * Step);
        int admitted = 0;
        for (int connections = 0; connections < 100; connections++)
        {
            ConnectionMemory connection = Connect("leaves");
            admitted += connection.TryAddWork(Step) ? 1 : 0;
            connection.Close();
        }

        Assert.InRange(admitted, 1, 10);
    }

    [Fact]
    public void EvictedConnections_ThatStillHoldTheirMemory_CannotMultiplyThePool()
    {
        for (int round = 1; round <= 100; round++)
        {
            TakeAll(Connect($"client {round}"), MemoryUse.Request);
        }

        Assert.InRange(_budget.Transfers.UsedBytes, Capacity, Capacity * 3 / 2);
    }

    [Fact]
    public async Task Waiter_BesideAClientThatReads_IsServedWithoutAnEviction()
    {
        ConnectionMemory reading = Connect("reading");
        MemoryPermit earlier = reading.TryAcquire(MemoryUse.Response, 1200)!;
        Task<MemoryPermit?> waiting = WaitAsync(Connect("modest"), 500);
        _time.Advance(Patience / 2);

        earlier.Dispose();

        Assert.NotNull(await waiting);
        Assert.False(reading.IsEvicted);
    }

    [Fact]
    public async Task Waiter_BesideAClientThatDoesNotRead_GoesBeforeThatClientsOwnWaiters()
    {
        ConnectionMemory stalled = Connect("greedy");
        Assert.NotNull(stalled.TryAcquire(MemoryUse.Response, 1200));
        Task<MemoryPermit?> greedy = WaitAsync(Connect("greedy"), 1200);
        Task<MemoryPermit?> modest = WaitAsync(Connect("modest"), 500);

        _time.Advance(Patience);

        Assert.NotNull(await modest);
        Assert.Equal((true, false), (stalled.IsEvicted, greedy.IsCompleted));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Connection_GivesWayToItsOwnClient_OnlyIfItStandsStill(bool moves)
    {
        ConnectionMemory large = Connect("shared");
        MemoryPermit held = large.TryAcquire(MemoryUse.Response, 1200)!;
        Task waiting = WaitAsync(Connect("shared"), 500);

        for (int sweep = 0; sweep < 20; sweep++)
        {
            held.ShrinkTo(held.Bytes - (moves ? 1 : 0));
            _time.Advance(Patience / 2);
        }

        Assert.Equal(!moves, large.IsEvicted);
        Assert.False(moves && waiting.IsCompleted);
    }

    [Fact]
    public async Task Waiter_TimedOutCancelledOrTooLarge_TakesNothing()
    {
        ConnectionMemory asking = Connect("b");
        using (Connect("a").TryAcquire(MemoryUse.Response, 1000))
        {
            Task<MemoryPermit?> timedOut = asking.AcquireAsync(MemoryUse.Response, 700, Patience, default).AsTask();
            _time.Advance(Patience);
            Assert.Null(await timedOut);
            Assert.Null(await WaitAsync(asking, asking.MaxPermitBytes + 1));
            await Assert.ThrowsAnyAsync<OperationCanceledException>(async () =>
                await asking.AcquireAsync(MemoryUse.Response, 700, Long, new CancellationToken(true))
            );
            Task<MemoryPermit?> outgrown = WaitAsync(asking, 700);
            _budget.Transfers.Resize(Capacity, limitBytes: Capacity, maxPermitBytes: 699);
            Assert.Null(await outgrown);
        }

        Assert.Equal(0, _budget.Transfers.UsedBytes);
    }

    [Fact]
    public void Connections_DoingRandomThings_AreCountedExactlyAndLeaveNothingBehind()
    {
        const int Size = 4 << 20;
        Random random = new(1);
        _budget.Resident.Resize(Size, limitBytes: Size, maxPermitBytes: Size);
        _budget.Transfers.Resize(Size, limitBytes: Size * 3 / 2, maxPermitBytes: Size / 2);
        MemoryPool[] pools = [_budget.Resident, _budget.Transfers];
        List<(ConnectionMemory Memory, List<MemoryPermit> Permits)> open = [];
        int evictions = 0;
        for (int step = 0; step < 20_000; step++)
        {
            if (open.Count < 30)
            {
                ConnectionMemory opened = new(_budget, ClientId.OfAddress(new(random.Next(5))), () => evictions++);
                opened.Open(32 << 10);
                open.Add((opened, []));
            }

            Act(random.Next(open.Count));
            foreach (MemoryPool pool in pools)
            {
                MemoryHolding[] holdings = [.. open.Select(one => one.Memory.HoldingIn(pool))];
                long liveBytes = holdings.Where(one => !one.Connection.IsEvicted).Sum(one => one.Bytes);
                Assert.Equal(holdings.Sum(one => one.Bytes), pool.UsedBytes);
                Assert.Equal(liveBytes, _budget.Clients.All.Sum(client => client.HeldBytes[pool.Index]));
                Assert.InRange(liveBytes, 0, pool == _budget.Resident ? Size : Size * 3 / 2);
            }
        }

        while (open.Count > 0)
        {
            Close(0);
        }

        Assert.InRange(evictions, 100, int.MaxValue);
        Assert.Empty(_budget.Clients.All);

        void Act(int position)
        {
            (ConnectionMemory memory, List<MemoryPermit> permits) = open[position];
            switch (random.Next(20))
            {
                case 0:
                    Close(position);
                    break;
                case 1:
                    memory.NoteClient(Account($"{random.Next(5)}"));
                    break;
                case < 6:
                    memory.AddBuffer(random.Next(200_000));
                    break;
                case < 8 when permits.Count > 0:
                    permits[random.Next(permits.Count)].ShrinkTo(random.Next(1000));
                    break;
                default:
                    permits.Add(memory.NewPermit((MemoryUse)random.Next(1, 4)));
                    permits[^1].TryGrowTo(random.Next(200_000), mayEvict: random.Next(2) == 0);
                    break;
            }
        }

        void Close(int position)
        {
            open[position].Memory.Close();
            open[position].Permits.ForEach(permit => permit.Dispose());
            open.RemoveAt(position);
        }
    }

    private static void TakeAll(ConnectionMemory connection, MemoryUse use)
    {
        while (connection.TryAcquire(use, 5) is not null) { }
    }

    private static Task<MemoryPermit?> WaitAsync(ConnectionMemory connection, long bytes) =>
        connection.AcquireAsync(MemoryUse.Response, bytes, Long, CancellationToken.None).AsTask();

    private ConnectionMemory Connect(string account) => new(_budget, Account(account));

    /// <summary>A connection with resident memory.</summary>
    private ConnectionMemory Holding(string account, long bytes)
    {
        ConnectionMemory connection = Connect(account);
        connection.Open(bytes);
        return connection;
    }

    private ConnectionMemory Stranger(int address, long bytes)
    {
        ConnectionMemory connection = new(_budget, ClientId.OfAddress(new IPAddress(address)));
        connection.Open(bytes);
        return connection;
    }
}
