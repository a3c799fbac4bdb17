namespace RaftStore.Client;

/// <summary>
/// A lease that this process renews: either a plain lease, or the lease of a lock's holder or waiter.
/// <see cref="TryActivateAsync"/> activates the lease just before it is handed to the caller. From then on, the client
/// tracks the lease's expiry with its own clock. Before activation, only the server can declare the lease expired.
/// </summary>
/// <remarks>
/// <para>
/// A lease starts out inactive, becomes active when it is handed out, and ends once. A timer renews it until it ends.
/// It can end in three ways, and each cancels <see cref="Lost"/>. <see cref="Lose"/> reports that it has expired or was
/// revoked. <see cref="DisposeAsync"/> revokes it. <see cref="Abandon"/> leaves it to expire.
/// </para>
/// <para>
/// Thread-safe. The client starts counting the TTL when it sends a renewal, so its count never starts later than the
/// server's.
/// </para>
/// </remarks>
internal sealed class HeldLease : ILeaseHandle, ILeaseBackedHandle
{
    /// <summary>
    /// How long before its expiry a lease is reported lost, as a fraction of the TTL. Reporting the loss early allows
    /// for clock drift, and gives the lease's holder time to stop.
    /// </summary>
    private const double Margin = 0.05;

    private const int RenewalsPerTtl = 3;

    /// <summary>The timeout of a renewal's first attempt is at most the TTL divided by this.</summary>
    private const int AttemptTimeoutDivisor = 4;

    /// <summary>After a failed renewal, the pause is the TTL divided by this, within fixed bounds.</summary>
    private const int RetryPauseDivisor = 20;

    /// <summary>
    /// How much of its TTL a lease must have left to survive a failover. This time covers the longest election at
    /// default settings, plus the search for the new leader.
    /// </summary>
    private static readonly TimeSpan FailoverTime = TimeSpan.FromSeconds(3);

    // The bounds of the time between two renewals.
    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan MaxInterval = TimeSpan.FromHours(1);

    /// <summary>How long a release waits for the callbacks of <see cref="Lost"/>.</summary>
    private static readonly TimeSpan CallbackTimeout = TimeSpan.FromSeconds(1);

    private readonly object _gate = new();
    private readonly ClientContext _context;
    private readonly RequestRunner _runner;
    private readonly LeaseKeeper _keeper;
    private readonly TimeSpan _ttl;
    private readonly CancellationTokenSource _lost = new();
    private readonly Lazy<Task> _release;
    private readonly ITimer _timer;

    /// <summary>When the last successful renewal, or the request that created the lease, was sent.</summary>
    private TimeSpan _renewedAt;
    private bool _isActive;
    private bool _isRenewing;
    private bool _hasEnded;
    private volatile bool _isAbandoned;
    private volatile string? _lastError;

    /// <param name="sentAt">When the request that created the lease was first sent.</param>
    public HeldLease(
        ClientContext context,
        RequestRunner runner,
        LeaseKeeper keeper,
        long id,
        TimeSpan ttl,
        TimeSpan sentAt
    )
    {
        _context = context;
        _runner = runner;
        _keeper = keeper;
        Id = id;
        _ttl = ttl;
        _renewedAt = sentAt;
        _release = new Lazy<Task>(ReleaseAsync);
        _timer = context.CreateTimer(() => _ = RenewInBackgroundAsync());
        Schedule(TimeSpan.Zero);
    }

    public long Id { get; }

    public CancellationToken Lost
    {
        get
        {
            // After a pause of this process, the LeaseKeeper's thread may not have noticed the expiry yet. The caller
            // must know at once, but cancelling the source here would run its callbacks on the caller's thread, or on a
            // pool that may be starved.
            if (Remaining <= TimeSpan.Zero && !_lost.IsCancellationRequested)
            {
                Expire();
                return new CancellationToken(canceled: true);
            }

            return _lost.Token;
        }
    }

    /// <summary>
    /// The time until the lease is lost; <see cref="TimeSpan.MaxValue"/> if the lease has not been activated yet.
    /// </summary>
    public TimeSpan Remaining
    {
        get
        {
            lock (_gate)
            {
                return _isActive ? _renewedAt + (_ttl * (1 - Margin)) - _context.Now : TimeSpan.MaxValue;
            }
        }
    }

    /// <summary>
    /// Starts tracking the lease's expiry, before the lease is handed to the caller. Renews the lease first if less
    /// than half of its TTL is left.
    /// </summary>
    /// <returns>False if the lease has ended.</returns>
    public async ValueTask<bool> TryActivateAsync(CancellationToken caller)
    {
        TimeSpan deadline = _context.Now + _context.Options.Timeout;
        while (true)
        {
            lock (_gate)
            {
                _isActive = !_hasEnded && _context.Now - _renewedAt <= _ttl / 2;
                if (_isActive || _hasEnded)
                {
                    // Set the timer again, because an active lease may be due for renewal sooner.
                    Schedule(TimeSpan.Zero);
                    return _isActive;
                }
            }

            if (_context.Now >= deadline)
            {
                throw new RaftStoreException(
                    RaftStoreErrorCode.Timeout,
                    WriteOutcome.NotApplied,
                    $"Renewals take too long for a TTL of {_ttl}."
                );
            }

            await RenewAsync(caller).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Stops renewing the lease, and cancels the <see cref="Lost"/> token on a new thread. On their own thread, the
    /// cancellation callbacks can safely block, and do not depend on a thread pool that may be starved.
    /// </summary>
    public void Lose(string reason)
    {
        if (TryEnd(out bool wasActive))
        {
            ClientRuntime.StartThread("raftstore-lost", () => _context.RunCallback(nameof(Lost), _lost.Cancel));
            if (wasActive)
            {
                RaftStoreTelemetry.LeasesLost.Add(1);
                _ = ClientRuntime.Run(() => ClientLog.LeaseLost(_context.Log, Id, reason));
            }
        }
    }

    /// <summary>Loses the lease because its time is up, and names the cause if it is known.</summary>
    public void Expire() =>
        Lose(
            "it could not be renewed in time"
                + ((_runner.Endpoints.OutageCause ?? _lastError) is { } cause ? $" ({cause.TrimEnd('.')})" : "")
        );

    /// <summary>
    /// Cancels <see cref="Lost"/>, and then revokes the lease. If no node responds soon, the revocation continues in
    /// the background.
    /// </summary>
    public async ValueTask DisposeAsync() =>
        await _release
            .Value.WaitAsync(LeaseKeeper.ReleaseTimeout, ClientRuntime.SystemClock)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>Stops renewing the lease and cancels <see cref="Lost"/>, but does not revoke the lease.</summary>
    public void Abandon()
    {
        _isAbandoned = true;
        TryEnd(out _);
        _ = CancelLostAsync();
        _keeper.Remove(this);
    }

    /// <summary>Marks the lease as ended, and stops its renewals.</summary>
    /// <returns>False if the lease had already ended.</returns>
    private bool TryEnd(out bool wasActive)
    {
        lock (_gate)
        {
            bool isFirst = !_hasEnded;
            wasActive = _isActive;
            _hasEnded = true;
            _timer.Dispose();
            return isFirst;
        }
    }

    private async Task ReleaseAsync()
    {
        if (_isAbandoned)
        {
            return;
        }

        TryEnd(out _);
        await CancelLostAsync()
            .WaitAsync(CallbackTimeout, ClientRuntime.SystemClock)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            ApiResponse response = await _runner
                .RunAsync(LeaseClient.Release(Id), CancellationToken.None)
                .ConfigureAwait(false);
            if (response.Code != RaftStoreErrorCode.LeaseNotFound)
            {
                response.EnsureSuccess();
            }
        }
        catch (Exception e)
        {
            ClientLog.RevokeFailed(_context.Log, Id, e);
        }

        _keeper.Remove(this);
    }

    /// <summary>Cancels <see cref="Lost"/> at once, and runs its callbacks on the thread pool.</summary>
    private async Task CancelLostAsync()
    {
        try
        {
            await ClientRuntime.CancelAsync(_lost).ConfigureAwait(false);
        }
        catch (AggregateException e)
        {
            ClientLog.CallbackFailed(_context.Log, nameof(Lost), e);
        }
    }

    /// <summary>Sets the timer for the next renewal. A running renewal sets the timer itself when it is done.</summary>
    /// <param name="atLeast">The shortest delay, even if the renewal is overdue.</param>
    private void Schedule(TimeSpan atLeast)
    {
        lock (_gate)
        {
            if (_hasEnded || _isRenewing)
            {
                return;
            }

            TimeSpan interval = ClientContext.Min(_ttl / RenewalsPerTtl, MaxInterval);
            if (_isActive)
            {
                // Renew a short TTL more often, so that the lease has as much time as possible to survive a failover.
                TimeSpan failoverInterval = ClientContext.Max(_ttl - FailoverTime, MinInterval);
                interval = ClientContext.Min(interval, failoverInterval);
            }

            TimeSpan dueIn = _renewedAt + interval - _context.Now;
            _timer.Change(ClientContext.Max(dueIn, atLeast), Timeout.InfiniteTimeSpan);
        }
    }

    private async Task RenewInBackgroundAsync()
    {
        lock (_gate)
        {
            if (_isRenewing || _hasEnded)
            {
                return;
            }

            _isRenewing = true;
        }

        TimeSpan pause = TimeSpan.Zero;
        try
        {
            await RenewAsync(_lost.Token).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // Retry even if the server refused the renewal, because the credentials or permissions may be fixed before
            // the lease expires.
            pause = ClientContext.Min(ClientContext.Max(_ttl / RetryPauseDivisor, MinInterval), FailoverTime);
            _lastError = e.Message;
            ClientLog.BackgroundFailed(_context.Log, "keepalive", e);
        }

        lock (_gate)
        {
            _isRenewing = false;
            Schedule(pause);
        }
    }

    private async Task RenewAsync(CancellationToken cancellationToken)
    {
        TimeSpan sentAt = _context.Now;
        ApiRequest request = LeaseClient.KeepAlive(Id) with
        {
            IsBackground = true,
            AttemptTimeout = _ttl / AttemptTimeoutDivisor,
        };
        ApiResponse response = await _runner.RunAsync(request, cancellationToken).ConfigureAwait(false);
        if (response.Code == RaftStoreErrorCode.LeaseNotFound)
        {
            Lose("it has expired, or somebody revoked it");
            return;
        }

        // Reading throws unless the response is a valid renewal.
        response.Read(ApiJson.Default.LeaseInfo);
        lock (_gate)
        {
            // A response that comes after the lease's time is up does not revive it, even if nobody has noticed the
            // expiry yet.
            if (Remaining > TimeSpan.Zero)
            {
                // An activation's renewal may overlap the timer's, so the older one may finish last.
                _renewedAt = ClientContext.Max(_renewedAt, sentAt);
                _lastError = null;
                return;
            }
        }

        Expire();
    }
}
