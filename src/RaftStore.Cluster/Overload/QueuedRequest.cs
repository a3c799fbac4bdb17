using System.Runtime.CompilerServices;

namespace RaftStore.Cluster.Overload;

/// <summary>
/// Identifies a request's sender for fair queuing. Each client gets an equal share, which is split among its
/// connections.
/// </summary>
/// <param name="Client">The client.</param>
/// <param name="Connection">A hash of the connection's identity.</param>
internal readonly record struct RequestFlowId(ClientId Client, int Connection);

/// <summary>
/// A request that must wait because the concurrency limit is reached. Await this object only once, because awaiting
/// queues the request. The caller resumes on the thread pool, or on its own <see cref="SynchronizationContext"/>. The
/// result is true if the request has its <see cref="ConcurrencyPermit"/>, and false if it was rejected.
/// </summary>
/// <param name="level">The priority level that the request waits in.</param>
/// <param name="flow">The sender.</param>
/// <param name="cost">The number of seats; at least 1.</param>
internal sealed class QueuedRequest(PriorityLevel level, RequestFlowId flow, long cost)
    : ICriticalNotifyCompletion,
        IThreadPoolWorkItem
{
    private Action? _continuation;
    private SynchronizationContext? _context;

    /// <summary>The priority level that the request waits in.</summary>
    public PriorityLevel Level => level;

    /// <summary>The sender.</summary>
    public RequestFlowId Flow => flow;

    /// <summary>The number of seats.</summary>
    public long Cost => cost;

    /// <summary>
    /// How long the request may wait, in milliseconds. A request without a maximum wait is never rejected.
    /// </summary>
    public long? MaxWaitMs { get; init; }

    /// <summary>
    /// The permit that allows the request to run. The caller must release it, unless the request is a time slice.
    /// </summary>
    public ConcurrencyPermit Seats { get; set; }

    /// <summary>
    /// If this connection closes, the request leaves the queue, because it keeps the connection in memory.
    /// </summary>
    public ConnectionMemory? Memory { get; set; }

    /// <summary>True if the request has exceeded its maximum wait, or has lost its connection.</summary>
    public bool IsRejected { get; set; }

    /// <summary>
    /// Used by <c>await</c>. This property is false until the request is queued, so <c>await</c> never completes
    /// synchronously.
    /// </summary>
    public bool IsCompleted => _continuation is not null;

    /// <summary>
    /// For a time slice, gets the slice's duration when the caller next waits, and releases the permit. Otherwise null.
    /// </summary>
    public Action<QueuedRequest, TimeSpan>? SliceEnded { get; init; }

    public long ArrivedUs { get; set; }

    public FairQueue.FlowQueue? Queue { get; set; }

    /// <summary>Used by <c>await</c>.</summary>
    public QueuedRequest GetAwaiter() => this;

    /// <summary>Used by <c>await</c>.</summary>
    public bool GetResult() => !IsRejected;

    /// <inheritdoc/>
    public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

    /// <inheritdoc/>
    public void UnsafeOnCompleted(Action continuation)
    {
        _continuation = continuation;
        _context = SynchronizationContext.Current;

        // The runtime does not give an exception from here to the caller of "await", but throws it on the thread pool.
        level.Supervisor.TryRun(Job.Request, () => level.Enqueue(this), _ => RejectUnlessQueued());
    }

    /// <summary>Runs the caller's continuation. Called by the thread pool.</summary>
    public void Execute()
    {
        long startedUs = SliceEnded is null ? 0 : level.NowUs;
        _continuation!();
        if (SliceEnded is not null && !IsRejected)
        {
            TimeSpan duration = TimeSpan.FromMicroseconds(level.NowUs - startedUs);
            level.Supervisor.TryRun(Job.Request, () => SliceEnded(this, duration));
        }
    }

    /// <summary>
    /// Schedules <see cref="Execute"/>. Uses the thread pool's global queue, so that the request does not overtake
    /// other work.
    /// </summary>
    public void Schedule() => Offload.Resume(this, _context);

    // Without a maximum wait, the comparison is false.
    public bool HasExpired(long nowUs) => (nowUs - ArrivedUs) / 1000 >= MaxWaitMs || Memory is { IsClosed: true };

    // Enqueue has thrown. If the request is not in a queue, nothing else would ever resume its caller.
    private void RejectUnlessQueued()
    {
        if (Queue is null)
        {
            IsRejected = true;
            level.Resume(this);
        }
    }
}

/// <summary>The seats of one running request. A default instance holds no seats.</summary>
/// <param name="IsReserve">True if the permit uses the extra capacity that is reserved for cheap requests.</param>
internal readonly record struct ConcurrencyPermit(
    PriorityLevel? Level,
    long Count,
    long GrantedUs,
    FairQueue.FlowQueue? Queue,
    bool IsReserve
) : IDisposable
{
    /// <summary>Gives the seats back. Call this exactly once.</summary>
    /// <param name="isSample">
    /// True if the request's latency reflects the cluster's load, and should be used to adapt the limit.
    /// </param>
    /// <param name="extraCost">
    /// How much more the request cost than was first estimated. The extra cost delays later requests in the same queue.
    /// </param>
    public void Release(bool isSample, long extraCost = 0) => Level?.Release(this, isSample, extraCost);

    /// <summary>Like <see cref="Release"/>, without a sample.</summary>
    public void Dispose() => Release(isSample: false);
}
