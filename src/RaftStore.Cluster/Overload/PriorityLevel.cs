namespace RaftStore.Cluster.Overload;

/// <summary>The load of a <see cref="PriorityLevel"/>.</summary>
/// <param name="Seats">The current limit.</param>
/// <param name="UsedSeats">The seats in use, including reserve seats.</param>
/// <param name="Waiting">The number of queued requests.</param>
internal readonly record struct PriorityLevelStats(long Seats, long UsedSeats, int Waiting, QueueTotals Totals);

/// <summary>What a level has queued so far. All clients' levels of one kind share one of these.</summary>
internal sealed class QueueTotals
{
    public long Queued;
    public long Rejected;
    public long WaitedUs;
}

/// <summary>
/// Limits the concurrency of one kind of work. The limit is counted in seats (concurrency slots), and each running
/// request holds one or more seats. Requests over the limit wait in a <see cref="FairQueue"/>. A request can start as
/// soon as one seat is free, even if the request needs several seats. While the queue is empty, starting and finishing
/// a request needs no lock and no allocation. The queue has no limit, because each request in it pays for its stream or
/// its connection. Thread-safe.
/// </summary>
/// <remarks>
/// Writes release their seats all at once when their group commit completes, so even the first queued request could
/// wait almost a whole commit. To avoid that wait, a cheap request at the head of the queue may use a small reserve of
/// seats above the concurrency limit. The FQ-CoDel packet scheduler (RFC 8290) gives a similar priority to senders with
/// little traffic. A level for long work belongs to one client (<see cref="Owner"/>). It has no reserve, and starts
/// nothing while that client must wait for its debt.
/// </remarks>
internal sealed class PriorityLevel
{
    /// <summary>How often waiting requests are checked for timeouts, and for debt that is paid off.</summary>
    private static readonly TimeSpan SweepInterval = TimeSpan.FromMilliseconds(50);

    private readonly Lock _gate = new();
    private readonly FairQueue _fairQueue = new();
    private readonly AdaptiveLimit _limit;
    private readonly long _offsetUs;

    // The seats in use within the limit, and in the reserve above it.
    private long _usedSeats;
    private long _usedReserve;

    // A copy of the queue's length that can be read without the lock.
    private int _waiting;
    private ITimer? _sweeper;
    private long _slowUntilUs;

    /// <summary>Creates an idle level.</summary>
    /// <param name="name">The name in metrics and messages.</param>
    /// <param name="limit">The number of seats.</param>
    /// <param name="supervisor">Runs the timers. Its clock affects only scheduling, never correctness.</param>
    public PriorityLevel(string name, AdaptiveLimit limit, Supervisor supervisor)
    {
        Name = name;
        Supervisor = supervisor;
        _limit = limit;
        _offsetUs = (supervisor.Time.GetUtcNow().ToUnixTimeMilliseconds() * 1000) - NowUs;
    }

    /// <summary>The name in metrics and messages.</summary>
    public string Name { get; }

    public QueueTotals Totals { get; init; } = new();

    /// <summary>The client whose long work this level runs; null if all clients share the level.</summary>
    public ClientLoad? Owner { get; init; }

    /// <summary>True if a request has missed the latency target within the last second.</summary>
    public bool IsSlow => NowUs < Volatile.Read(ref _slowUntilUs);

    /// <summary>The number of seats.</summary>
    public long Limit => _limit.Seats;

    /// <summary>The number of extra seats for cheap requests: an eighth of the concurrency limit.</summary>
    public long ReserveSeats => Owner is null ? Limit / 8 : 0;

    /// <summary>The current load, and the totals since the start.</summary>
    public PriorityLevelStats Load
    {
        get
        {
            lock (_gate)
            {
                return new(Limit, _usedSeats + _usedReserve, _fairQueue.Count, Totals);
            }
        }
    }

    public Supervisor Supervisor { get; }

    public bool IsIdle => Volatile.Read(ref _usedSeats) == 0 && Volatile.Read(ref _waiting) == 0;

    /// <summary>Resumes a dispatched or rejected request.</summary>
    public Action<QueuedRequest> Resume { get; init; } = static request => request.Schedule();

    /// <summary>The current time on a monotonic clock, in microseconds since approximately 1970.</summary>
    public long NowUs => _offsetUs + (Supervisor.Time.GetElapsedTime(0).Ticks / TimeSpan.TicksPerMicrosecond);

    private bool MayStart => Volatile.Read(ref _usedSeats) < Limit && (Owner is null || Owner.Wait == TimeSpan.Zero);

    /// <summary>
    /// Takes seats without waiting. If no seat is free, the caller should await a <see cref="QueuedRequest"/> instead.
    /// </summary>
    /// <remarks>
    /// Concurrent calls may all succeed and together exceed the concurrency limit. A small excess is harmless, because
    /// the concurrency limit is approximate.
    /// </remarks>
    public bool TryTake(long cost, out ConcurrencyPermit seats)
    {
        bool isFree = Volatile.Read(ref _waiting) == 0 && MayStart;
        seats = isFree ? Take(cost, NowUs) : default;
        return isFree;
    }

    /// <summary>How many requests of each client are waiting.</summary>
    public KeyValuePair<ClientId, int>[] WaitingClients()
    {
        lock (_gate)
        {
            return [.. _fairQueue.ActiveQueues.SelectMany(queue => queue.Requests).CountBy(one => one.Flow.Client)];
        }
    }

    public void Enqueue(QueuedRequest request)
    {
        lock (_gate)
        {
            request.ArrivedUs = NowUs;
            _fairQueue.Enqueue(request);
            Interlocked.Increment(ref Totals.Queued);

            // A request that would be served next, and is cheap enough to fit in the reserve, starts at once.
            if (_fairQueue.Next == request && Volatile.Read(ref _usedReserve) + request.Cost <= ReserveSeats)
            {
                Start(_fairQueue.Dequeue(), request.ArrivedUs, isReserve: true);
            }

            // Interlocked.Exchange is a full memory barrier, which prevents a lost wake-up. Either a concurrent Release
            // sees this request waiting, or the Dispatch call below sees the released seats.
            Interlocked.Exchange(ref _waiting, _fairQueue.Count);
            _sweeper ??= Supervisor.StartTimer(Job.QueueSweep, Sweep, SweepInterval, SweepInterval);
            Dispatch(request.ArrivedUs);
        }
    }

    public void Release(in ConcurrencyPermit seats, bool isSample, long extraCost)
    {
        Interlocked.Add(ref seats.IsReserve ? ref _usedReserve : ref _usedSeats, -seats.Count);
        bool hasWaiters = Volatile.Read(ref _waiting) > 0;

        // The sample adapts the limit. If it was too slow, long work must also give way.
        bool wasSlow = isSample && _limit.Record(seats.Count, seats.GrantedUs, NowUs, hasWaiters);
        if (wasSlow)
        {
            Volatile.Write(ref _slowUntilUs, NowUs + AdaptiveLimit.PeriodUs);
        }

        if (hasWaiters || (extraCost > 0 && seats.Queue is not null))
        {
            lock (_gate)
            {
                seats.Queue?.Charge(extraCost);
                Dispatch(NowUs);
            }
        }
    }

    private ConcurrencyPermit Take(long cost, long nowUs, FairQueue.FlowQueue? queue = null, bool isReserve = false)
    {
        Interlocked.Add(ref isReserve ? ref _usedReserve : ref _usedSeats, cost);
        return new ConcurrencyPermit(this, cost, nowUs, queue, isReserve);
    }

    private void Start(QueuedRequest request, long nowUs, bool isReserve)
    {
        if (request.HasExpired(nowUs))
        {
            Reject(request, nowUs);
            return;
        }

        request.Seats = Take(request.Cost, nowUs, request.Queue, isReserve);
        EndWait(request, nowUs);
    }

    private void Dispatch(long nowUs)
    {
        while (_fairQueue.Count > 0 && MayStart)
        {
            Start(_fairQueue.Dequeue(), nowUs, isReserve: false);
        }

        Volatile.Write(ref _waiting, _fairQueue.Count);
    }

    private void Reject(QueuedRequest request, long nowUs)
    {
        request.IsRejected = true;
        Interlocked.Increment(ref Totals.Rejected);
        EndWait(request, nowUs);
    }

    private void EndWait(QueuedRequest request, long nowUs)
    {
        Interlocked.Add(ref Totals.WaitedUs, nowUs - request.ArrivedUs);
        Resume(request);
    }

    /// <summary>
    /// Runs periodically, because time matters even while no request finishes: requests time out, and debt is paid off.
    /// </summary>
    private void Sweep()
    {
        lock (_gate)
        {
            long nowUs = NowUs;
            foreach (
                FairQueue.FlowQueue queue in _fairQueue
                    .ActiveQueues.Where(queue => queue.First.HasExpired(nowUs))
                    .ToArray()
            )
            {
                while (queue.Requests.Count > 0 && queue.First.HasExpired(nowUs))
                {
                    Reject(_fairQueue.DropFirst(queue), nowUs);
                }
            }

            Dispatch(nowUs);
            _fairQueue.Trim();
            if (_fairQueue.Count == 0)
            {
                _sweeper?.Dispose();
                _sweeper = null;
            }
        }
    }
}
