using System.Runtime.CompilerServices;
using RaftStore.Cluster.Limits;
using RaftStore.Kv;
using RaftStore.Node.Fairness;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Fairness;

/// <summary>
/// Assigns the requests of all APIs to priority levels. Each priority level has a concurrency limit, measured in seats;
/// a small request takes one seat. Thread-safe.
/// </summary>
/// <remarks>
/// The levels are for operators (admin requests and lease renewals), writes, reads, and scans. A scan is a long read,
/// which runs in time slices and queues for each. Costly transactions are also limited to a rate per client. See
/// <c>docs/overload.md</c> and ADR 35.
/// </remarks>
internal sealed partial class FairQueuing : IDisposable
{
    /// <summary>
    /// The lowest concurrency limit, in seats (a small request takes one seat). This limit admits enough small requests
    /// to fill one group commit, which takes a few milliseconds to apply.
    /// </summary>
    private const long MinSeats = 256;

    /// <summary>
    /// The highest concurrency limit, in seats (a small request takes one seat). This concurrency limit allows 150,000
    /// small requests per second at a commit latency of 200 ms.
    /// </summary>
    private const long MaxSeats = 32 << 10;

    /// <summary>A scan is charged one unit of cost for this much CPU time.</summary>
    private static readonly TimeSpan ScanTimePerCost = TimeSpan.FromMicroseconds(50);

    private readonly ReplicaHost _host;
    private readonly ServerSettings _settings;
    private readonly bool _isEnabled;
    private readonly PriorityLevel _operators;
    private readonly PriorityLevel _writes;
    private readonly PriorityLevel _reads;
    private readonly PriorityLevel _scans;
    private readonly CostThrottle _throttle;
    private readonly ILogger _log;
    private readonly LogThrottle _warnings = new(intervalMs: 10_000);

    public FairQueuing(ReplicaHost host, ServerSettings settings, ILoggerFactory loggers)
    {
        _host = host;
        _settings = settings;
        _isEnabled = !settings.DisablesFairQueuing;
        _log = loggers.CreateLogger("RaftStore.Http");
        _scans = new PriorityLevel(
            "scans",
            AdaptiveLimit.Fixed(_isEnabled ? host.ProcessorCount : int.MaxValue),
            host.Supervisor
        );
        _operators = Adaptive("operators");
        _writes = Adaptive("writes");
        _reads = Adaptive("reads");
        Levels = [_operators, _writes, _reads, _scans];
        _throttle = new CostThrottle(host.Time);

        long ApplyTimeUs() => host.StartedReplica.Counters.ApplyTimeUs;

        PriorityLevel Adaptive(string name) =>
            new(
                name,
                new AdaptiveLimit(
                    MinSeats,
                    MaxSeats,
                    TimeSpan.FromMilliseconds(settings.QueueDelayTargetMs),
                    ApplyTimeUs
                ),
                host.Supervisor
            )
            {
                MaxWaitingBytes = host.Budget.FairQueueBytes,
                Background = _scans,
            };
    }

    /// <summary>All levels.</summary>
    public IReadOnlyList<PriorityLevel> Levels { get; }

    /// <summary>
    /// The metered cost that this node's clients may put into the log in a second. The default is about a tenth of a
    /// core.
    /// </summary>
    private long CostPerSecond =>
        Math.Max(KvLimits.Default.MaxRequestCost, _host.StartedReplica.View?.Limits.MaxRequestCost ?? 0);

    /// <summary>
    /// Admits a write, or the ReadIndex of a linearizable read. The request starts at once if the concurrency limit
    /// allows it, and is queued otherwise.
    /// </summary>
    /// <param name="cost">See <see cref="RequestCost"/>.</param>
    /// <param name="bytes">
    /// The length of the command; 0 for a read. The queue counts only the bytes that need no permit of the memory
    /// budget.
    /// </param>
    public AdmissionTicket Admit(in ServiceCallContext call, long cost, int bytes)
    {
        // The node's own writes are exempt from queuing. The node itself writes only to renew leases, or to clean up
        // after a request that was already admitted.
        if (!_isEnabled || call.Caller.Account == AuthAccount.ClusterNumber)
        {
            return default;
        }

        bool isUrgent =
            call.IsRenewal || (call.Permission & (RequiredPermission)AdminPermissions.All) != RequiredPermission.None;
        PriorityLevel ordinary = bytes > 0 ? _writes : _reads;
        PriorityLevel level = isUrgent ? _operators : ordinary;

        // A longer command holds a permit of the memory budget, which already counts it.
        int queuedBytes = Math.Min(bytes, MemoryBudget.FreeBytes);

        // A costly request takes all seats, and pays the rest afterwards. If it had to pay in advance, it would never
        // get its turn on a busy node.
        long seats = Math.Min(cost, level.Limit);
        return new AdmissionTicket(
            level.TryTake(seats, out ConcurrencyPermit permit)
                ? null
                : new QueuedRequest(level, FlowOf(call.Caller), seats)
                {
                    Bytes = queuedBytes,
                    MaxWaitMs = MaxWaitMs(call),
                },
            permit,
            cost - seats
        );
    }

    /// <summary>
    /// Admits a transaction with ranges, once its client's earlier writes are within the client's share of
    /// <see cref="CostPerSecond"/>.
    /// </summary>
    /// <remarks>
    /// Every node repeats such a write's comparisons, while the node that receives it has almost no other work with it.
    /// At that node's own pace, a node that also serves clients would fall ever further behind.
    /// </remarks>
    /// <param name="call">A call with a fixed deadline.</param>
    /// <returns>A ticket that has its seats, or the error to respond with.</returns>
    public async ValueTask<(AdmissionTicket Ticket, Problem? Problem)> AdmitAtRateAsync(
        ServiceCallContext call,
        long cost,
        int bytes
    )
    {
        string client = FlowOf(call.Caller).Client;
        long giveUpMs = _host.Clock.NowMs + MaxWaitMs(call);
        while (true)
        {
            int waitMs = (int)Math.Ceiling(_throttle.WaitOf(client).TotalMilliseconds);
            if (waitMs > 0 && _host.Clock.NowMs + waitMs > giveUpMs)
            {
                return (default, OverRate(client, waitMs));
            }

            if (waitMs > 0)
            {
                await _host.DelayAsync(waitMs);
            }

            AdmissionTicket ticket = Admit(call, cost, bytes);
            if (ticket.Queued is not null && !await ticket.Queued)
            {
                return (default, Explain(ticket.Queued));
            }

            // The client's other writes may have used up its share meanwhile.
            if (_throttle.WaitOf(client) == TimeSpan.Zero)
            {
                return (ticket.Awaited(), null);
            }

            ticket.Cancel();
        }
    }

    /// <summary>
    /// Counts a write's <see cref="KvResult.Cost"/> against its client's rate. Call this before the write's ticket
    /// ends.
    /// </summary>
    public void Charge(in Caller caller, long cost)
    {
        if (_isEnabled && cost > 0)
        {
            _throttle.Charge(FlowOf(caller).Client, TimeSpan.FromSeconds((double)cost / CostPerSecond));
        }
    }

    /// <summary>
    /// Waits until a long read may run its next time slice on the thread pool. The time slice ends when the caller next
    /// waits, so waiting for a slow client does not count against the concurrency limit.
    /// </summary>
    public ScanTimeSlice NextTimeSlice(in Caller caller) => new(IsPoolIdle() ? null : Scan(caller, maxWaitMs: null));

    /// <inheritdoc cref="NextTimeSlice(in Caller)"/>
    /// <exception cref="OperationCanceledException">The client has left.</exception>
    public ScanTimeSlice NextTimeSlice(in ServiceCallContext call)
    {
        call.Aborted.ThrowIfCancellationRequested();
        return NextTimeSlice(call.Caller);
    }

    /// <summary>
    /// Waits for a long read's first time slice. Unlike a later one, it may be refused. Call this method only before
    /// the response has begun.
    /// </summary>
    /// <returns>Null, or the error to respond with.</returns>
    public async ValueTask<Problem?> FirstTimeSliceAsync(ServiceCallContext call)
    {
        QueuedRequest? queued = IsPoolIdle() ? null : Scan(call.Caller, _isEnabled ? MaxWaitMs(call) : null);
        return queued is null || await queued ? null : Explain(queued);
    }

    /// <summary>Builds the error for a rejected request, and logs the rejection at a limited rate.</summary>
    public Problem Explain(QueuedRequest rejected)
    {
        string client = rejected.Flow.Client;
        string level = rejected.Level.Name;
        if (_warnings.TryPass(_host.Clock.NowMs, out _))
        {
            LogRejected(_log, client, level, rejected.Level.Load.Rejected);
        }

        string why =
            rejected.Rejection == QueueRejection.QueueFull
                ? $"its queue for {level} is full, and {client} has more than its share of it"
                : $"the request waited {rejected.BacklogMs} ms for the share of {client} in the queue for {level}";
        return new Problem(
            ProblemType.RateLimited,
            $"This node is overloaded: {why}. This request changed nothing. Send fewer requests at once."
        )
        {
            // Assume that draining the queue takes as long as its oldest request has waited.
            RetryAfterSeconds = 1 + (int)(rejected.BacklogMs / 1000),
        };
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        foreach (PriorityLevel level in Levels)
        {
            level.Dispose();
        }
    }

    private static RequestFlowId FlowOf(in Caller caller) =>
        new(caller.IsAuthenticated ? $"account {caller.Name}" : $"address {caller.From}", caller.Connection);

    [LoggerMessage(
        1110,
        LogLevel.Warning,
        "This node is overloaded, and rejects requests of {Client} in the queue for {Level}, {Rejected} so far. kvctl top shows who is waiting"
    )]
    private static partial void LogRejected(ILogger logger, string client, string level, long rejected);

    private Problem OverRate(string client, int waitMs) =>
        new(
            ProblemType.RateLimited,
            $"Writes through this node may cost {CostPerSecond} a second, and {client} has used up its share. This request changed nothing. "
                + "Compare smaller ranges, or raise the setting requestCostMax."
        )
        {
            RetryAfterSeconds = 1 + (waitMs / 1000),
        };

    /// <summary>
    /// A request may wait in the queue for 3/4 of the time until its deadline. Without this margin, a write could be
    /// proposed just before its deadline, and then time out with an unknown outcome.
    /// </summary>
    private long MaxWaitMs(in ServiceCallContext call) =>
        (call.DeadlineFrom(_host.Clock.NowMs, _settings) - _host.Clock.NowMs) * 3 / 4;

    /// <summary>
    /// True if the caller may continue on its pool thread without queuing, because no other work is waiting for a
    /// thread.
    /// </summary>
    private bool IsPoolIdle() =>
        SynchronizationContext.Current is null
        && Thread.CurrentThread.IsThreadPoolThread
        && (!_isEnabled || (_scans.HasFreeSeat && ThreadPool.PendingWorkItemCount == 0));

    private QueuedRequest Scan(in Caller caller, long? maxWaitMs) =>
        new(_scans, FlowOf(caller), cost: 1) { MaxWaitMs = maxWaitMs, TimePerCost = ScanTimePerCost };
}

/// <summary>
/// The result of <see cref="FairQueuing.Admit"/>. The default value represents a call that is exempt from queuing.
/// </summary>
/// <param name="unpaidCost">The part of the estimated cost that exceeds the seats.</param>
internal readonly struct AdmissionTicket(QueuedRequest? queued, ConcurrencyPermit seats, long unpaidCost)
{
    /// <summary>
    /// The queued request, which the caller must await; null if the call was admitted at once. See
    /// <see cref="FairQueuing.Explain"/> for a rejection.
    /// </summary>
    public QueuedRequest? Queued => queued;

    private ConcurrencyPermit Seats => queued?.Seats ?? seats;

    /// <summary>The same ticket, after <see cref="Queued"/> has got its seats.</summary>
    public AdmissionTicket Awaited() => new(queued: null, Seats, unpaidCost);

    /// <summary>Releases the call's seats. Call this exactly once.</summary>
    /// <param name="hasSucceeded">True if the write was applied or the read was confirmed.</param>
    /// <param name="extraCost">See <see cref="RequestCost.SeatsOf"/>.</param>
    public void End(bool hasSucceeded, long extraCost = 0) =>
        Seats.Release(hasSucceeded, Math.Max(unpaidCost, extraCost));

    /// <summary>Releases the seats of a call that has done nothing, in place of <see cref="End"/>.</summary>
    public void Cancel() => Seats.Release(isSample: false);
}

/// <summary>
/// The result of <see cref="FairQueuing.NextTimeSlice(in Caller)"/>. Await it once. A <c>default</c> instance is
/// already completed.
/// </summary>
internal readonly struct ScanTimeSlice(QueuedRequest? queued) : ICriticalNotifyCompletion
{
    /// <summary>Used by <c>await</c>.</summary>
    public bool IsCompleted => queued is null;

    /// <summary>Used by <c>await</c>.</summary>
    public ScanTimeSlice GetAwaiter() => this;

    /// <summary>Used by <c>await</c>.</summary>
    public void GetResult() => queued?.GetResult();

    /// <inheritdoc/>
    public void OnCompleted(Action continuation) => queued!.OnCompleted(continuation);

    /// <inheritdoc/>
    public void UnsafeOnCompleted(Action continuation) => queued!.UnsafeOnCompleted(continuation);
}
