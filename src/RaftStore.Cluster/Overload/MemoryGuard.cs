namespace RaftStore.Cluster.Overload;

/// <summary>
/// The last resort if the process outgrows its budget all the same. The pools charge a stream only while it has a
/// handler or an unsent response, but the web server may keep it longer. So the connections that opened most streams
/// lately are closed. See ADR 50. Thread-safe.
/// </summary>
/// <remarks>New streams check the memory themselves, because a timer would come too late for a burst.</remarks>
/// <param name="measure">Returns the process's resident memory, in bytes.</param>
/// <param name="collectGarbage">Returns the memory of all garbage to the operating system.</param>
internal sealed class MemoryGuard(MemoryBudget budget, Func<long> measure, Action collectGarbage)
{
    /// <summary>Measuring is slow, so it is repeated only after this many bytes have been allocated.</summary>
    private const long CheckBytes = 2 << 20;

    /// <summary>The most memory beside the store and the pools that is plausible on a node of any size.</summary>
    private const long UnexplainedBytes = 512 << 20;

    /// <summary>The requests of closed connections get this many rounds to end, which outlasts their timeout.</summary>
    private const int MaxRounds = 100;

    /// <summary>The pause after each round of closing connections.</summary>
    private static readonly TimeSpan ClosingTime = TimeSpan.FromMilliseconds(50);

    private readonly Lock _gate = new();
    private volatile Task _relief = Task.CompletedTask;
    private long _checkedAtAllocatedBytes;

    /// <summary>The memory that was left when there was nothing more to close. Only growth beyond it counts.</summary>
    private long _keptBytes;

    private Supervisor Supervisor => budget.Clients.Supervisor;

    private long NowMs => (long)Supervisor.Time.GetElapsedTime(0).TotalMilliseconds;

    /// <summary>How far memory must fall below its limit, so that the next collection is not due at once.</summary>
    private long MarginBytes => Math.Min(budget.TotalBytes / 16, UnexplainedBytes / 4);

    /// <summary>The resident memory above which the process is short, in bytes.</summary>
    public static long LimitBytes(MemoryShares shares, long pooledBytes)
    {
        // A container has four thirds of the budget. Closing connections does not help against a store that is too
        // large.
        long byContainer = (shares.TotalBytes / 8 * 9) + Math.Max(0, shares.StoreBytes - shares.MaxStore);

        // In a container, the runtime limits the heap to the budget. Most of the store lies outside the heap.
        long byRuntime = (shares.TotalBytes / 8 * 7) + MemoryShares.Program + shares.StoreBytes;

        // On a large node, a collection near the other two limits would take seconds.
        long byNeed = UnexplainedBytes + (2 * (pooledBytes + shares.StoreBytes));
        return Math.Min(Math.Min(byContainer, byRuntime), byNeed);
    }

    /// <summary>Counts new streams before the web server gets them.</summary>
    /// <returns>Completes at once, unless memory is being freed. The connection may be evicted afterwards.</returns>
    public Task AdmitAsync(ConnectionMemory connection, int streams)
    {
        connection.RecentStreams.Add(streams, NowMs);
        if (_relief.IsCompleted && GC.GetTotalAllocatedBytes() - _checkedAtAllocatedBytes >= CheckBytes)
        {
            Check();
        }

        return _relief.WaitAsync(CancellationToken.None);
    }

    private void Check()
    {
        lock (_gate)
        {
            _checkedAtAllocatedBytes = GC.GetTotalAllocatedBytes();
            long residentBytes = measure();
            _keptBytes = Math.Min(_keptBytes, residentBytes);
            long pooledBytes = budget.Resident.UsedBytes + budget.Transfers.UsedBytes;
            long limitBytes = Math.Max(LimitBytes(budget.Shares, pooledBytes), _keptBytes + (2 * MarginBytes));
            if (residentBytes > limitBytes && _relief.IsCompleted)
            {
                _relief = Supervisor.RunAsync(Job.Connection, () => RelieveAsync(limitBytes - MarginBytes));
            }
        }
    }

    /// <summary>
    /// Closes connections in rounds, each time those of half the remaining streams. The last eighth stays, because
    /// modest clients are among it.
    /// </summary>
    private async Task RelieveAsync(long targetBytes)
    {
        // Leave the caller's thread, which serves other connections too.
        await Task.Yield();
        collectGarbage();
        Queue<(ConnectionMemory Connection, long Streams)> busy = new(FindBusiest());
        long leftStreams = busy.Sum(one => one.Streams);
        long sparedStreams = leftStreams / 8;
        for (int round = 0; measure() > targetBytes; round++)
        {
            if (leftStreams <= sparedStreams && (budget.Transfers.EvictedBytes == 0 || round >= MaxRounds))
            {
                _keptBytes = measure();
                return;
            }

            long keptStreams = Math.Max(leftStreams / 2, sparedStreams);
            while (leftStreams > keptStreams)
            {
                leftStreams -= busy.Peek().Streams;
                busy.Dequeue().Connection.Evict();
            }

            await Task.Delay(ClosingTime, Supervisor.Time);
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
