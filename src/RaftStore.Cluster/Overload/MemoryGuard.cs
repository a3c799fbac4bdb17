namespace RaftStore.Cluster.Overload;

/// <summary>
/// The last resort if the process outgrows its budget all the same. The pools charge a stream only while it has a
/// handler or an unsent response, but the web server may keep it longer. So the connections that opened most streams
/// lately are closed. See ADR 50. Thread-safe.
/// </summary>
/// <remarks>New streams start the checks, because a timer would come too late for a burst.</remarks>
/// <param name="measure">Returns the process's resident memory, in bytes.</param>
/// <param name="collectGarbage">Returns the memory of all garbage to the operating system.</param>
internal sealed class MemoryGuard(MemoryBudget budget, Func<long> measure, Action collectGarbage)
{
    /// <summary>What a new stream may come to take, with long headers.</summary>
    private const long StreamBytes = 128 << 10;

    /// <summary>Recent streams below this size explain nothing, so their connections are never closed.</summary>
    private const long HarmlessBytes = 2 << 20;

    /// <summary>The most memory beside the store and the pools that is plausible on a node of any size.</summary>
    private const long UnexplainedBytes = 512 << 20;

    /// <summary>The requests of closed connections get this many rounds to end, which outlasts their timeout.</summary>
    private const int MaxRounds = 100;

    /// <summary>The pause after each round of closing connections.</summary>
    private static readonly TimeSpan ClosingTime = TimeSpan.FromMilliseconds(50);

    private readonly Lock _gate = new();
    private Task _check = Task.CompletedTask;

    /// <summary>How many streams may start before the memory is measured again.</summary>
    private long _allowedStreams;

    /// <summary>The memory that was left when there was nothing more to close. Only growth beyond it counts.</summary>
    private long _keptBytes;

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

    /// <summary>Lets new streams pass. Call this before the web server gets them.</summary>
    /// <param name="streams">How many streams the web server is about to get.</param>
    /// <param name="closed">Ends the wait, because a connection that still waits cannot free its memory.</param>
    /// <returns>Completes at once, unless a check is due.</returns>
    /// <exception cref="OperationCanceledException">The connection was closed while it waited.</exception>
    public async ValueTask AdmitAsync(int streams, CancellationToken closed)
    {
        while (Interlocked.Add(ref _allowedStreams, -streams) + streams <= 0)
        {
            await StartOrJoinCheck().WaitAsync(closed);
        }
    }

    private Task StartOrJoinCheck()
    {
        lock (_gate)
        {
            if (_check.IsCompleted)
            {
                _check = budget.Clients.Supervisor.RunAsync(Job.Connection, CheckAsync);
            }

            return _check;
        }
    }

    /// <summary>Frees memory if the process is short, and allows as many streams as could fit.</summary>
    private async Task CheckAsync()
    {
        // The streams that were admitted wait on the thread pool. Only once they have started do they show in memory.
        await Task.Yield();
        long residentBytes = measure();
        _keptBytes = Math.Min(_keptBytes, residentBytes);
        long pooledBytes = budget.Resident.UsedBytes + budget.Transfers.UsedBytes;
        long limitBytes = Math.Max(LimitBytes(budget.Shares, pooledBytes), _keptBytes + MarginBytes);
        if (residentBytes > limitBytes)
        {
            await RelieveAsync(limitBytes - MarginBytes);
        }

        _allowedStreams = Math.Max(limitBytes - residentBytes, MarginBytes) / StreamBytes;
    }

    /// <summary>
    /// Closes connections in rounds, each time those with half of the remaining recent streams. Modest clients are
    /// among the last eighth, which stays. So do streams that are too few to explain anything.
    /// </summary>
    private async Task RelieveAsync(long targetBytes)
    {
        collectGarbage();
        Queue<(ConnectionMemory Connection, long Bytes)> busy = FindBusiest();
        long leftBytes = busy.Sum(one => one.Bytes);
        long sparedBytes = Math.Max(leftBytes / 8, HarmlessBytes);
        for (int round = 0; measure() > targetBytes; round++)
        {
            if (leftBytes <= sparedBytes && (budget.Transfers.EvictedBytes == 0 || round >= MaxRounds))
            {
                _keptBytes = measure();
                return;
            }

            long half = Math.Max(leftBytes / 2, sparedBytes);
            while (leftBytes > half)
            {
                leftBytes -= busy.Peek().Bytes;
                busy.Dequeue().Connection.Evict();
            }

            await Task.Delay(ClosingTime, budget.Clients.Supervisor.Time);
            collectGarbage();
        }
    }

    /// <summary>All connections: those of the client with most recent streams first, and its busiest first.</summary>
    private Queue<(ConnectionMemory Connection, long Bytes)> FindBusiest()
    {
        lock (budget.Clients.Gate)
        {
            return new(
                budget
                    .Clients.All.OrderByDescending(client => client.Connections.Sum(one => one.RecentStreamBytes))
                    .SelectMany(client => client.Connections.OrderByDescending(one => one.RecentStreamBytes))
                    .Select(one => (one, one.RecentStreamBytes))
            );
        }
    }
}
