namespace RaftStore.Client;

/// <summary>
/// Watches all running attempts with one timer. The monitor ends attempts that time out, and triggers probes while an
/// attempt is stalled. If a node fails, attempts that are safe to repeat move to another node. A slow request on a
/// healthy node is not duplicated.
/// </summary>
/// <remarks>Thread-safe. The timer stops while there is nothing to watch.</remarks>
internal sealed class AttemptTimeoutMonitor
{
    /// <summary>The timer's period, which determines the precision of timeouts.</summary>
    public static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// An attempt or probe counts as stalled after this time. The stall time is much longer than a normal write, and
    /// much shorter than an election timeout.
    /// </summary>
    public static readonly TimeSpan StallTime = TimeSpan.FromMilliseconds(150);

    /// <summary>The timer's period while only streams and background probes are running.</summary>
    private static readonly TimeSpan IdleTick = TimeSpan.FromMilliseconds(250);

    /// <summary>How long the nodes are probed more often after a failure or a change of leader.</summary>
    private static readonly TimeSpan SuspicionTime = TimeSpan.FromMilliseconds(500);

    private readonly HashSet<CallAttempt> _running = [];
    private readonly ClientContext _context;
    private readonly EndpointSet _endpoints;
    private readonly ITimer _timer;
    private TimeSpan _period = Timeout.InfiniteTimeSpan;
    private TimeSpan _suspiciousUntil;
    private int _isTicking;

    // Closing ends all calls except those that release locks and sessions. Closed ends those too.
    private volatile bool _isClosing;
    private bool _isClosed;

    public AttemptTimeoutMonitor(ClientContext context, EndpointSet endpoints, HttpTransport transport)
    {
        _context = context;
        _endpoints = endpoints;
        Prober = new NodeProber(context, endpoints, transport, this);
        _timer = context.CreateTimer(OnTick);
    }

    public NodeProber Prober { get; }

    /// <summary>Whether the client is being disposed of.</summary>
    public bool IsClosing => _isClosing;

    /// <summary>Whether this call was cancelled because the client is being disposed of.</summary>
    public bool HasEnded(ClientCall call) => _isClosing && (!call.Request.IsCleanup || Volatile.Read(ref _isClosed));

    /// <summary>
    /// Begins an attempt. If the call was cancelled because the client is being disposed of, the new attempt starts out
    /// cancelled.
    /// </summary>
    /// <param name="node">The node to monitor; null if the attempt only needs a timeout and cancellation.</param>
    /// <param name="limit">The time at which the attempt times out.</param>
    public CallAttempt Begin(ClientCall call, NodeEndpoint? node, TimeSpan limit)
    {
        CallAttempt attempt = new(this, call, node)
        {
            StartedAt = _context.Now,
            Limit = limit,
            Term = _endpoints.LeaderTerm,
        };
        lock (_running)
        {
            if (!HasEnded(call))
            {
                _running.Add(attempt);
                SetPeriod(Tick);
                return attempt;
            }
        }

        attempt.Cancel();
        return attempt;
    }

    public void Remove(CallAttempt attempt)
    {
        lock (_running)
        {
            _running.Remove(attempt);
        }
    }

    /// <summary>Starts probing all nodes, even if no request has stalled yet.</summary>
    public void Suspect()
    {
        lock (_running)
        {
            _suspiciousUntil = _context.Now + SuspicionTime;
            SetPeriod(Tick);
        }
    }

    /// <summary>Cancels all running attempts, and any attempts that begin later.</summary>
    /// <param name="includingCleanup">Whether to also cancel the requests that release locks and sessions.</param>
    public void Close(bool includingCleanup)
    {
        lock (_running)
        {
            _isClosing = true;
            _isClosed = includingCleanup;
            foreach (CallAttempt attempt in _running.Where(attempt => HasEnded(attempt.Call)))
            {
                _ = ClientRuntime.CancelAsync(attempt);
            }

            if (includingCleanup)
            {
                _timer.Dispose();
            }
        }
    }

    private void OnTick()
    {
        if (Interlocked.Exchange(ref _isTicking, 1) == 1)
        {
            return;
        }

        try
        {
            TimeSpan now = _context.Now;
            HashSet<NodeEndpoint> streaming = [];
            bool isStalled = Inspect(now, streaming);
            TimeSpan? wanted = Prober.Run(now, isStalled, streaming) switch
            {
                ProbeUrgency.Urgent => Tick,
                ProbeUrgency.Background => IdleTick,
                _ => null,
            };
            lock (_running)
            {
                // Tick fast while an ordinary attempt may stall. Otherwise tick only as often as probes or streams
                // need.
                bool isBusy = now < _suspiciousUntil || _running.Any(attempt => !IsOpenEnded(attempt));
                TimeSpan idlePeriod = _running.Count > 0 ? IdleTick : Timeout.InfiniteTimeSpan;
                SetPeriod(isBusy ? Tick : wanted ?? idlePeriod);
            }
        }
        finally
        {
            Volatile.Write(ref _isTicking, 0);
        }
    }

    /// <summary>Cancels the attempts that have timed out or should move to another node.</summary>
    /// <param name="streaming">Receives the nodes that are serving a stream or a lock wait.</param>
    /// <returns>True if an attempt is stalled, or if a node recently failed or the leader recently changed.</returns>
    private bool Inspect(TimeSpan now, HashSet<NodeEndpoint> streaming)
    {
        lock (_running)
        {
            bool isStalled = now < _suspiciousUntil;
            foreach (CallAttempt attempt in _running)
            {
                bool isOld = attempt.Node is not null && now - attempt.StartedAt >= StallTime;
                if (isOld && IsOpenEnded(attempt))
                {
                    streaming.Add(attempt.Node!);
                }

                isStalled |= isOld && !IsOpenEnded(attempt);
                if (attempt.IsCancellationRequested)
                {
                    continue;
                }

                bool mustEnd = now >= attempt.Limit;
                if (!mustEnd && isOld)
                {
                    mustEnd = ShouldMove(attempt);
                    attempt.IsMoved = mustEnd;
                }

                if (mustEnd)
                {
                    // CancelAsync runs the cancellation callbacks on the thread pool, not under this lock.
                    _ = ClientRuntime.CancelAsync(attempt);
                }
            }

            return isStalled;
        }
    }

    /// <summary>True for a stream or a lock wait, which may take long without being stalled.</summary>
    private static bool IsOpenEnded(CallAttempt attempt) =>
        attempt.IsStreaming || attempt.Call.Request.Wait > TimeSpan.Zero;

    /// <summary>Whether to cancel a slow or open-ended attempt, so that its call continues on a better node.</summary>
    private bool ShouldMove(CallAttempt attempt)
    {
        ApiRequest request = attempt.Call.Request;
        NodeEndpoint node = attempt.Node!;
        if (
            attempt.Call.MustNotRepeat
            || !_endpoints.HasHealthyNode
            || (attempt.IsStreaming && request.Stream == StreamKind.Snapshot)
        )
        {
            return false;
        }

        // A listing that has begun already has its revision, so its node no longer needs a leader.
        bool needsLeader = request.PrefersLeader && !(attempt.IsStreaming && request.Stream == StreamKind.List);

        // After an election, a follower may still be waiting for the former leader's response to a forwarded request.
        bool predatesLeader = !IsOpenEnded(attempt) && attempt.Term > 0 && attempt.Term < _endpoints.LeaderTerm;
        bool returnsToZone =
            attempt.IsStreaming
            && request.Stream == StreamKind.Watch
            && _endpoints.Nearby.HasBetter(node, attempt.StartedAt);
        return !node.IsReachable || returnsToZone || (needsLeader && (!node.IsHealthy || predatesLeader));
    }

    private void SetPeriod(TimeSpan period)
    {
        if (period != _period && !_isClosed)
        {
            _period = period;
            _timer.Change(period, period);
        }
    }
}
