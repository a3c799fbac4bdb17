namespace RaftStore.Cluster.Overload;

/// <summary>
/// The last resort if the heap outgrows the budget all the same. The pools charge a stream only while it has a handler
/// or an unsent response, but the web server may keep it longer. So the connections that opened most streams lately are
/// closed. See ADR 50. Thread-safe.
/// </summary>
/// <remarks>New streams check the heap themselves, because a timer would come too late for a burst.</remarks>
/// <param name="measureHeap">Returns the size of the heap in bytes, including garbage.</param>
/// <param name="collectGarbage">Returns when the garbage is gone.</param>
internal sealed class HeapGuard(MemoryBudget budget, Func<long> measureHeap, Action collectGarbage)
{
    /// <summary>The heap is measured after this many new streams. With the longest headers, they take 4 MiB.</summary>
    public const int StreamsPerCheck = 32;

    /// <summary>The most memory beside the store and the pools that is plausible on a node of any size.</summary>
    private const long UnexplainedBytes = 512 << 20;

    /// <summary>Closed connections get <see cref="ClosingTime"/> this often while they still have requests.</summary>
    private const int MaxClosingWaits = 20;

    /// <summary>The time that closed connections get to end their requests.</summary>
    private static readonly TimeSpan ClosingTime = TimeSpan.FromMilliseconds(50);

    private readonly Lock _gate = new();
    private volatile Task _relief = Task.CompletedTask;
    private int _uncheckedStreams;

    /// <summary>The heap that was left when there was nothing more to close. Only growth beyond it counts.</summary>
    private long _keptBytes;

    private Supervisor Supervisor => budget.Clients.Supervisor;

    private long NowMs => (long)Supervisor.Time.GetElapsedTime(0).TotalMilliseconds;

    /// <summary>How far the heap must fall below its limit, so that the next collection is not due at once.</summary>
    private long MarginBytes => Math.Min(budget.TotalBytes / 16, UnexplainedBytes / 4);

    /// <summary>The heap's limit in bytes, by the rules in <c>docs/reference/overload.md</c>.</summary>
    public static long LimitBytes(MemoryShares shares, long pooledBytes)
    {
        long storeBytes = Math.Min(shares.StoreBytes, shares.MaxStore);

        // In a container, the runtime's own limit for the heap is the budget.
        long byRuntime = shares.TotalBytes / 8 * 7;

        // The rest of the container is for the program, TLS, the kernel's buffers, and gaps in the heap.
        long byContainer = ((shares.TotalBytes / 3 * 4) - storeBytes) / 5 * 3;

        // On a large node, a collection near the other two limits would take seconds. Leases grow with the store.
        long byNeed = UnexplainedBytes + (2 * pooledBytes) + storeBytes;
        return Math.Min(Math.Min(byRuntime, byContainer), byNeed);
    }

    /// <summary>Counts new streams before the web server gets them.</summary>
    /// <returns>Completes at once, unless memory is being freed. The connection may be evicted afterwards.</returns>
    public Task AdmitAsync(ConnectionMemory connection, int streams)
    {
        connection.RecentStreams.Add(streams, NowMs);
        if (Interlocked.Add(ref _uncheckedStreams, streams) >= StreamsPerCheck)
        {
            Volatile.Write(ref _uncheckedStreams, 0);
            Check();
        }

        return _relief.WaitAsync(CancellationToken.None);
    }

    private void Check()
    {
        lock (_gate)
        {
            if (!_relief.IsCompleted)
            {
                return;
            }

            long heapBytes = measureHeap();
            _keptBytes = Math.Min(_keptBytes, heapBytes);
            long pooledBytes = budget.Resident.UsedBytes + budget.Transfers.UsedBytes;
            long limitBytes = Math.Max(LimitBytes(budget.Shares, pooledBytes), _keptBytes + (2 * MarginBytes));
            if (heapBytes > limitBytes)
            {
                _relief = Supervisor.RunAsync(Job.Connection, () => RelieveAsync(limitBytes - MarginBytes));
            }
        }
    }

    private async Task RelieveAsync(long targetBytes)
    {
        // Leave the caller's thread, which serves other connections too.
        await Task.Yield();
        collectGarbage();

        // Each round closes the connections of half the remaining streams. The last eighth stays, because modest clients
        // are among it.
        Queue<(ConnectionMemory Connection, long Streams)> busy = new(FindBusiest());
        long leftStreams = busy.Sum(one => one.Streams);
        long sparedStreams = leftStreams / 8;
        while (measureHeap() > targetBytes)
        {
            if (leftStreams <= sparedStreams)
            {
                _keptBytes = measureHeap();
                return;
            }

            long half = leftStreams / 2;
            while (leftStreams > half)
            {
                leftStreams -= busy.Peek().Streams;
                busy.Dequeue().Connection.Evict();
            }

            int waits = 0;
            do
            {
                await Task.Delay(ClosingTime, Supervisor.Time);
                waits++;
            } while (budget.Transfers.EvictedBytes > 0 && waits < MaxClosingWaits);

            collectGarbage();
        }
    }

    /// <summary>All connections: those of the client with most recent streams first, and its busiest first.</summary>
    private (ConnectionMemory Connection, long Streams)[] FindBusiest()
    {
        lock (budget.Clients.Gate)
        {
            long nowMs = NowMs;
            return
            [
                .. budget
                    .Clients.All.OrderByDescending(client => client.Connections.Sum(StreamsOf))
                    .SelectMany(client => client.Connections.OrderByDescending(StreamsOf))
                    .Select(connection => (Connection: connection, Streams: StreamsOf(connection)))
                    .Where(one => one.Streams > 0),
            ];

            long StreamsOf(ConnectionMemory connection) => connection.RecentStreams.At(nowMs);
        }
    }
}

/// <summary>A count that halves every ten seconds. One thread adds to it, and any may read it.</summary>
internal sealed class RecentCount
{
    private const int HalfLifeMs = 10_000;

    private long _count;
    private long _period;

    public long At(long nowMs) => _count >> (int)Math.Clamp((nowMs / HalfLifeMs) - _period, 0, 63);

    public void Add(long count, long nowMs)
    {
        _count = At(nowMs) + count;
        _period = nowMs / HalfLifeMs;
    }
}
