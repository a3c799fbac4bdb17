using System.Runtime.CompilerServices;
using RaftStore.Cluster.Limits;
using RaftStore.Cluster.Overload;
using RaftStore.Kv;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Overload;

/// <summary>
/// Assigns the requests of all APIs to priority levels. Each priority level has a concurrency limit, measured in seats;
/// a small request takes one seat. Thread-safe.
/// </summary>
/// <remarks>
/// All clients share three levels for short work: operators (admin requests and lease renewals), writes and reads. Long
/// work has a cost that is known only afterwards, so it waits in its client's own <see cref="ClientLoad"/>. That is the
/// time slices of scans, and the writes that may change or compare many keys. See <c>docs/reference/overload.md</c> and
/// ADR 35.
/// </remarks>
internal sealed partial class FairQueuing(LocalNode host, ServerSettings settings, ILoggerFactory loggers)
{
    /// <summary>A long write with this estimate is large: it takes all of its client's seats.</summary>
    public const long LargeWriteSeats = 8192;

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

    /// <summary>How much delay the requests in flight may add to a newcomer's, under overload.</summary>
    private static readonly TimeSpan TargetDelay = TimeSpan.FromMilliseconds(20);

    private readonly PriorityLevel _operators = NewSharedLevel("operators", host);
    private readonly PriorityLevel _writes = NewSharedLevel("writes", host);
    private readonly PriorityLevel _reads = NewSharedLevel("reads", host);
    private readonly ILogger _log = loggers.CreateLogger("RaftStore.Http");
    private readonly LogThrottle _warnings = new(intervalMs: 10_000);

    /// <summary>The long work of each client.</summary>
    public ClientLoads Clients => host.Budget.Clients;

    /// <summary>The shared levels, and those of the clients that have long work now.</summary>
    public IReadOnlyList<PriorityLevel> Levels => [_operators, _writes, _reads, .. Clients.Levels];

    /// <summary>
    /// The load of each kind of level. For long work, it is the sum over all clients, with one's seats.
    /// </summary>
    public IEnumerable<(string Level, PriorityLevelStats Load)> Totals
    {
        get
        {
            // An idle client stands in, so that the levels for long work are reported even while nobody has any.
            ClientLoad idle = new(default, Clients);
            return Levels
                .Concat([idle.Scans, idle.Writes])
                .GroupBy(level => level.Name, level => level.Load)
                .Select(kind =>
                    (
                        kind.Key,
                        kind.First() with
                        {
                            UsedSeats = kind.Sum(one => one.UsedSeats),
                            Waiting = kind.Sum(one => one.Waiting),
                        }
                    )
                );
        }
    }

    /// <summary>
    /// The metered cost that this node's clients may put into the log in a second. The default is about a tenth of a
    /// core.
    /// </summary>
    private long CostPerSecond =>
        Math.Max(KvLimits.Default.MaxRequestCost, host.StartedReplica.View?.Limits.MaxRequestCost ?? 0);

    /// <summary>
    /// Admits a write, or the ReadIndex of a linearizable read. The request starts at once if the concurrency limit
    /// allows it, and is queued otherwise.
    /// </summary>
    /// <param name="cost">See <see cref="RequestCost"/>.</param>
    public AdmissionTicket Admit(in ServiceCallContext call, long cost, bool isWrite)
    {
        // The node's own writes are exempt from queuing. The node itself writes only to renew leases, or to clean up
        // after a request that was already admitted.
        if (call.Caller.Account == AuthAccount.ClusterNumber)
        {
            return default;
        }

        bool isUrgent =
            call.IsRenewal || (call.Permission & (RequiredPermission)AdminPermissions.All) != RequiredPermission.None;
        PriorityLevel ordinary = isWrite ? _writes : _reads;
        return Enter(isUrgent ? _operators : ordinary, call, cost);
    }

    /// <summary>
    /// Admits a long write among its client's long work. Afterwards, it needs <see cref="Admit"/> like any other write.
    /// </summary>
    /// <remarks>
    /// Every node repeats such a write's work, while the node that receives it has almost no other work with it. At
    /// that node's own pace, a node that also serves clients would fall ever further behind.
    /// </remarks>
    /// <param name="seats">The estimate for <see cref="Admit"/>.</param>
    public AdmissionTicket AdmitLongWrite(in ServiceCallContext call, long seats) =>
        Enter(
            Clients.OfWorking(call.Caller.Client).Writes,
            call,
            cost: 1 + (seats * ClientLoad.WriteSeats / LargeWriteSeats)
        );

    /// <summary>Ends a ticket of <see cref="AdmitLongWrite"/>, and adds the write to its client's debt.</summary>
    /// <param name="cost">The write's <see cref="KvResult.Cost"/>.</param>
    /// <param name="durationMs">
    /// How long the write took. It raises the price, because then the nodes are slow, or busy with more such writes.
    /// </param>
    public void EndLongWrite(in Caller caller, in AdmissionTicket ticket, long cost, long durationMs)
    {
        TimeSpan price = TimeSpan.FromMilliseconds(1000 + (2 * durationMs));
        Clients.Charge(caller.Client, price * cost / CostPerSecond);
        ticket.End(hasSucceeded: false, RequestCost.SeatsOf(cost));
    }

    /// <summary>
    /// Waits until a long read may run its next time slice on the thread pool. The time slice ends when the caller next
    /// waits, so waiting for a slow client does not count against the concurrency limit.
    /// </summary>
    public ScanTimeSlice NextTimeSlice(in Caller caller) => new(QueueSlice(caller, maxWaitMs: null));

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
        QueuedRequest? queued = QueueSlice(call.Caller, MaxWaitMs(call));
        queued?.Memory = call.Memory;
        return queued is null || await queued ? null : Explain(queued);
    }

    /// <summary>Builds the error for a rejected request, and logs the rejection at a limited rate.</summary>
    public Problem Explain(QueuedRequest rejected)
    {
        ClientId client = rejected.Flow.Client;
        string level = rejected.Level.Name;
        if (_warnings.TryPass(host.Clock.NowMs, out _))
        {
            LogRejected(_log, client, level, rejected.Level.Totals.Rejected);
        }

        // A client in debt must pay first. Otherwise, assume that draining the queue takes as long as this wait did.
        long waitedMs = rejected.MaxWaitMs ?? 0;
        ClientLoad? own = rejected.Level.Owner;
        string advice = own is null ? "Send fewer requests at once." : "Use fewer or smaller ranges.";
        return new Problem(
            ProblemType.RateLimited,
            $"This node is overloaded: the request waited {waitedMs} ms for the share of {client} in the queue for {level}. "
                + $"This request changed nothing. {advice}"
        )
        {
            RetryAfterSeconds = 1 + (int)(own?.Wait.TotalSeconds ?? waitedMs / 1000),
        };
    }

    private static RequestFlowId FlowOf(in Caller caller) => new(caller.Client, caller.Connection);

    [LoggerMessage(
        1110,
        LogLevel.Warning,
        "This node is overloaded, and rejects requests of {Client} in the queue for {Level}, {Rejected} so far. kvctl top shows who is waiting"
    )]
    private static partial void LogRejected(ILogger logger, ClientId client, string level, long rejected);

    private AdmissionTicket Enter(PriorityLevel level, in ServiceCallContext call, long cost)
    {
        // A costly request takes all seats, and pays the rest afterwards. If it had to pay in advance, it would never
        // get its turn on a busy node.
        long seats = Math.Min(cost, level.Limit);
        QueuedRequest? queued = level.TryTake(seats, out ConcurrencyPermit permit)
            ? null
            : new(level, FlowOf(call.Caller), seats) { MaxWaitMs = MaxWaitMs(call), Memory = call.Memory };
        return new AdmissionTicket(queued, permit, cost - seats);
    }

    private static PriorityLevel NewSharedLevel(string name, LocalNode host)
    {
        AdaptiveLimit limit = new(MinSeats, MaxSeats, TargetDelay, () => host.StartedReplica.Counters.ApplyTimeUs);
        return new PriorityLevel(name, limit, host.Supervisor);
    }

    /// <summary>
    /// A request may wait in the queue for 3/4 of the time until its deadline. Without this margin, a write could be
    /// proposed just before its deadline, and then time out with an unknown outcome.
    /// </summary>
    private long MaxWaitMs(in ServiceCallContext call) =>
        (call.DeadlineFrom(host.Clock.NowMs, settings) - host.Clock.NowMs) * 3 / 4;

    /// <summary>Creates the request for a time slice.</summary>
    /// <returns>
    /// Null if the caller may simply go on. That harms nobody if no other work waits for a thread, and the client has
    /// no other long work and no debt.
    /// </returns>
    private QueuedRequest? QueueSlice(in Caller caller, long? maxWaitMs)
    {
        bool isPoolIdle =
            SynchronizationContext.Current is null
            && Thread.CurrentThread.IsThreadPoolThread
            && ThreadPool.PendingWorkItemCount == 0;
        if (isPoolIdle && Clients.Find(caller.Client) is null or { IsIdle: true })
        {
            return null;
        }

        return Clients.NewTimeSlice(FlowOf(caller), maxWaitMs, isShortWorkSlow: _writes.IsSlow || _reads.IsSlow);
    }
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

    public ConcurrencyPermit Seats => queued?.Seats ?? seats;

    /// <summary>Releases the call's seats. Call this exactly once.</summary>
    /// <param name="hasSucceeded">True if the write was applied or the read was confirmed.</param>
    /// <param name="extraCost">See <see cref="RequestCost.SeatsOf"/>.</param>
    public void End(bool hasSucceeded, long extraCost = 0) =>
        Seats.Release(hasSucceeded, Math.Max(unpaidCost, extraCost));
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
