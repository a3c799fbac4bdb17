using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>
/// Sends a request, and retries it if that is safe. Reads may always be retried, and so may writes that are idempotent
/// or have an idempotency key. A write that is unsafe to repeat is retried only if the node reported "not applied", or
/// if nothing was sent.
/// </summary>
/// <remarks>
/// <para>
/// Thread-safe. A call is one request with all its attempts. It waits in the queue of its <see cref="CallLane"/>, gets
/// its credentials and idempotency key, and is then sent to one node at a time. The key normally comes from the
/// client's <see cref="WriteSession"/>.
/// </para>
/// <para>
/// Each attempt has the same steps. <see cref="TryPrepare"/> or <see cref="PrepareAsync"/> gets what the call still
/// lacks. The transport sends it, and <see cref="Observe"/> updates the node's health. The call ends if the response is
/// final (<see cref="IsFinal"/>), unless new credentials or a new session may help (<see cref="TryRenew"/>). Otherwise
/// <see cref="RetryAsync"/> chooses the next node and waits, or gives up.
/// </para>
/// <para>
/// Waits are registered with the <see cref="AttemptTimeoutMonitor"/> as attempts without a node. The monitor then ends
/// them at the deadline, on cancellation, or on disposal.
/// </para>
/// </remarks>
internal sealed class RequestRunner : IAsyncDisposable
{
    /// <summary>
    /// The slowest expected upload rate. Each attempt gets enough extra time to upload its body at that rate.
    /// </summary>
    private const double BodyBytesPerSecond = 256 << 10;

    /// <summary>An attempt's timeout doubles after each of the call's timeouts, at most this many times.</summary>
    private const int MaxTimeoutDoublings = 10;

    /// <summary>
    /// A call repeats a failed shared request for a session only if more than 1/8 of the timeout is left.
    /// </summary>
    private const int SessionRetryDivisor = 8;

    /// <summary>
    /// How long the first call waits for the member list if only one endpoint is configured. The member list lets later
    /// calls fail over to other nodes.
    /// </summary>
    private static readonly TimeSpan DiscoveryWait = TimeSpan.FromMilliseconds(300);

    /// <summary>
    /// How long watches and lock waits pause between attempts with refused credentials. A node asks its leader about
    /// each refusal.
    /// </summary>
    private static readonly TimeSpan RefusalDelay = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How many calls of each lane run at a time. The lanes that share a connection must fit into the 512 streams that
    /// every node allows. Writes get the most, because they take longest, and concurrent gets share requests.
    /// </summary>
    private static readonly (CallLane Lane, int Count)[] MaxCalls =
    [
        (CallLane.Writes, 256),
        (CallLane.Reads, 96),
        (CallLane.StaleReads, 64),
        (CallLane.Housekeeping, 64),
        (CallLane.Watches, 64),
        (CallLane.Heartbeats, 64),
    ];

    private readonly ClientContext _context;
    private readonly HttpTransport _transport;
    private readonly AttemptTimeoutMonitor _monitor;
    private readonly ClusterIdGuard _cluster;
    private readonly CredentialSource _credentials;
    private readonly WriteSessionProvider _sessions;
    private readonly MemberDiscovery? _discovery;
    private readonly Dictionary<CallLane, CallQueue> _queues;
    private readonly RetryBudget _budget;
    private readonly object _gate = new();

    /// <summary>New writes wait for this task; see <see cref="HoldWritesUntil"/>. It never fails.</summary>
    private volatile Task _writeBarrier = Task.CompletedTask;

    private volatile bool _hasStartedDiscovery;

    public RequestRunner(ClientContext context)
    {
        _context = context;
        Endpoints = new EndpointSet(context);
        _transport = new HttpTransport(context);
        _monitor = new AttemptTimeoutMonitor(context, Endpoints, _transport);
        Restores = new RestoreFollower(context, _transport, Endpoints, _monitor);
        _monitor.Prober.Responded += Restores.Observe;
        _cluster = new ClusterIdGuard(context, _transport, Endpoints, _monitor, Restores);
        _credentials = new CredentialSource(context);
        _sessions = new WriteSessionProvider(context, this);
        _discovery =
            context.Options.DiscoverMembers || context.Options.Zone is not null
                ? new MemberDiscovery(context, this)
                : null;
        _hasStartedDiscovery = _discovery is null;
        _queues = MaxCalls.ToDictionary(limit => limit.Lane, limit => new CallQueue(context, _monitor, limit.Count));
        _budget = new RetryBudget(context);

        // A restore ends the session. A failure or an election is a reason to probe, and to refresh the member list.
        Restores.Superseded += _sessions.Reset;
        Endpoints.Disturbed += _monitor.Suspect;
        Endpoints.Disturbed += () => _discovery?.Hurry();
    }

    public EndpointSet Endpoints { get; }

    public RestoreFollower Restores { get; }

    /// <summary>Ends all running and later calls, except those that release locks and sessions.</summary>
    public void EndCalls()
    {
        _monitor.Close(includingCleanup: false);
        _discovery?.Dispose();
    }

    public async ValueTask DisposeAsync()
    {
        await _sessions.CloseAsync().ConfigureAwait(false);
        _monitor.Close(includingCleanup: true);
        _transport.Dispose();
    }

    /// <summary>
    /// Updates the member list and the members' advertised addresses. Triggers probes if there is a new address, or if
    /// the nearby members have changed.
    /// </summary>
    public void Advertise(IReadOnlyCollection<Uri> addresses, IEnumerable<ClusterMember> members)
    {
        bool hasNewAddress = _context.Options.DiscoverMembers && Endpoints.SetAdvertised(addresses);
        if (Endpoints.SetMembers(members) || hasNewAddress)
        {
            _monitor.Suspect();
        }
    }

    /// <summary>Delays all new writes until the given task succeeds or fails.</summary>
    public void HoldWritesUntil(Task task)
    {
        lock (_gate)
        {
            // The continuation observes the task's exception, and succeeds either way.
            _writeBarrier = Task.WhenAll(_writeBarrier, ClientRuntime.After(task, static ended => ended.Exception));
        }
    }

    /// <summary>
    /// Throws with the outcome "not applied" if the caller has cancelled or the client is being disposed of.
    /// </summary>
    public void ThrowIfInterrupted(CancellationToken caller)
    {
        if (caller.IsCancellationRequested || _monitor.IsClosing)
        {
            throw Interrupted(WriteOutcome.NotApplied, caller);
        }
    }

    /// <summary>
    /// Waits before an operation is repeated. The wait ends early if the caller cancels or the client is disposed of.
    /// </summary>
    public Task PauseAsync(CancellationToken caller) =>
        DelayAsync(
            new ClientCall(ApiRequest.Get(""), TimeSpan.MaxValue, caller),
            _credentials.AwaitsRenewal ? RefusalDelay : _context.Options.RetryDelay
        );

    /// <summary>Runs a request, and parses the JSON of a successful response.</summary>
    /// <exception cref="RaftStoreException">
    /// The request failed or was refused, or its response is malformed.
    /// </exception>
    public async Task<T> RunAsync<T>(ApiRequest request, JsonTypeInfo<T> type, CancellationToken caller) =>
        (await RunAsync(request, caller).ConfigureAwait(false)).Read(type);

    /// <summary>
    /// Retries until a node gives a final response: a success, or a refusal that a retry would not change.
    /// </summary>
    /// <exception cref="RaftStoreException">
    /// There was no final response in time, or the outcome of a write is unknown.
    /// </exception>
    /// <exception cref="RaftStoreCanceledException">The <paramref name="caller"/> token was cancelled.</exception>
    /// <exception cref="RaftStoreDisposedException">The client was disposed of.</exception>
    public ValueTask<ApiResponse> RunAsync(ApiRequest request, CancellationToken caller) =>
        RunAsync(request, TimeSpan.MaxValue, caller);

    /// <summary>
    /// Runs a request like the overload above, but with a timeout that may be shorter than
    /// <see cref="RaftStoreClientOptions.Timeout"/>.
    /// </summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<ApiResponse> RunAsync(ApiRequest request, TimeSpan timeout, CancellationToken caller)
    {
        TimeSpan startedAt = _context.Now;
        ClientCall call = new(
            request,
            startedAt + ClientContext.Min(_context.Options.Timeout, timeout) + request.Wait,
            caller
        );
        using Activity? activity = RaftStoreTelemetry.Start(request);
        ApiResponse? response = null;
        string? error = null;
        CallQueue? entered = null;
        try
        {
            if (
                _queues.TryGetValue(request.Lane, out CallQueue? queue)
                && !await queue.EnterAsync(call).ConfigureAwait(false)
            )
            {
                ThrowIfInterrupted(call);
                throw queue.TimedOut();
            }

            entered = queue;
            RetrySchedule? retries = null;
            NodeEndpoint? next = null;
            while (true)
            {
                ThrowIfInterrupted(call);
                if (!TryPrepare(call))
                {
                    await PrepareAsync(call).ConfigureAwait(false);
                }

                Restores.Bind(call);

                // A direct request goes to the address that the caller named, and does not affect any node's health.
                bool isDirect = request.OnlyEndpoint is not null;
                NodeEndpoint node = isDirect
                    ? new NodeEndpoint(request.OnlyEndpoint!, isSeed: true)
                    : next ?? Endpoints.First(request);
                call.Node = node;
                CallAttempt attempt = _monitor.Begin(call, isDirect ? null : node, AttemptDeadline(call, retries));
                call.Attempts++;
                AttemptResult result = await _transport.SendAsync(node, attempt).ConfigureAwait(false);
                Observe(attempt, result);
                if (result.Response is { } final && IsFinal(call, final) && !TryRenew(call, final, retries))
                {
                    if (retries is { HasUsedBudget: true })
                    {
                        _budget.Reward();
                    }

                    _credentials.Observe(call, final);
                    response = final;
                    error = final.IsConclusive ? null : final.Code.ToString();
                    return final;
                }

                retries ??= new RetrySchedule(_context, Endpoints, _budget, call);
                next = await RetryAsync(attempt, result, retries).ConfigureAwait(false);
            }
        }
        catch (Exception e)
        {
            error = e is RaftStoreException failure ? failure.Code.ToString() : e.GetType().Name;
            if (request.OnlyEndpoint is null && BlameCertificate(e) is { } explained)
            {
                throw explained;
            }

            throw;
        }
        finally
        {
            // However the call has ended, the session may now acknowledge its write.
            if (call.SessionWrite is { } write)
            {
                bool isConfirmed = response is { IsConclusive: true };
                if (isConfirmed)
                {
                    write.Session.RenewedAt = startedAt;
                }

                write.Session.End(write, isConfirmed);
            }

            entered?.Leave(call, response);
            RaftStoreTelemetry.End(activity, call, _context.Now - startedAt, error);
        }
    }

    private static Exception Interrupted(WriteOutcome outcome, CancellationToken caller) =>
        caller.IsCancellationRequested
            ? new RaftStoreCanceledException(outcome, caller)
            : new RaftStoreDisposedException(outcome);

    /// <summary>
    /// Whether a retry is useless or unsafe. Status 507 (disk full) is retried if the write's outcome is unknown. A
    /// node with a full disk refuses a retry without looking up the earlier attempt's result, but another node may
    /// return that result.
    /// </summary>
    private static bool IsFinal(ClientCall call, ApiResponse response)
    {
        if (response.IsSuccess)
        {
            return true;
        }

        if (call.MustNotRepeat)
        {
            bool isSafeToRetry =
                (response.Status is 429 or 503 || response.IsOfAnotherCluster)
                && response.Problem.Outcome == "not-applied";
            return !isSafeToRetry;
        }

        bool isWorthRetrying =
            response.Status is 408 or 429 or (>= 500 and not 507)
            || response.IsOfAnotherCluster
            || (response.Status == 507 && call.Outcome == WriteOutcome.Unknown);
        return !isWorthRetrying;
    }

    /// <summary>
    /// Whether to retry with new credentials or a new session. The server does not recognize a retried write that has
    /// other credentials or another session. Such a retry is therefore allowed only if the write is idempotent or was
    /// certainly not applied.
    /// </summary>
    private bool TryRenew(ClientCall call, ApiResponse response, RetrySchedule? retries) =>
        response.Code switch
        {
            RaftStoreErrorCode.Unauthenticated or RaftStoreErrorCode.Forbidden => !call.Request.IsAnonymous
                && retries?.HasRefreshedCredentials != true
                && (call.Outcome == WriteOutcome.NotApplied || call.Request.IsRepeatable)
                && _credentials.TryRenew(call, response),
            RaftStoreErrorCode.SessionExpired => call.SessionWrite is not null
                && retries?.HasReplacedSession != true
                && call.Outcome == WriteOutcome.NotApplied,
            _ => false,
        };

    /// <summary>
    /// Blames an outage on a certificate, which the call's own attempts may not show; null if no certificate is the
    /// cause.
    /// </summary>
    private RaftStoreException? BlameCertificate(Exception error)
    {
        if (
            error
                is not RaftStoreException
                {
                    Code: RaftStoreErrorCode.Timeout or RaftStoreErrorCode.Unreachable,
                    Status: null,
                    Detail: not null
                } e
            || Endpoints.CertificateProblem is not { } problem
        )
        {
            return null;
        }

        return new RaftStoreException(RaftStoreErrorCode.Unreachable, e.Outcome, problem, e.InnerException)
        {
            Detail = problem,
            Endpoint = e.Endpoint,
            Attempts = e.Attempts,
        };
    }

    private void ThrowIfInterrupted(ClientCall call)
    {
        if (call.Caller.IsCancellationRequested || _monitor.HasEnded(call))
        {
            throw Interrupted(call.Outcome, call.Caller);
        }
    }

    /// <summary>
    /// The barrier task that a write must await before its first attempt. Logins skip the write barrier, because the
    /// barrier task may itself be waiting for a login.
    /// </summary>
    private Task BarrierOf(ClientCall call) =>
        call is { Attempts: 0, Request: { IsWrite: true, IsAnonymous: false } } ? _writeBarrier : Task.CompletedTask;

    private bool NeedsIdempotencyKey(ClientCall call) =>
        call is { IdempotencyKey: null, Request: { IsWrite: true, UsesSession: true } } && _context.Options.ExactlyOnce;

    /// <summary>Sets a call's credentials and idempotency key, if both are available without waiting.</summary>
    private bool TryPrepare(ClientCall call)
    {
        ApiRequest request = call.Request;
        if (!request.IsAnonymous)
        {
            call.Credentials ??= _credentials.GetAsync();
            if (call.Credentials is not { IsCompletedSuccessfully: true } credentials)
            {
                return false;
            }

            call.Authorization = credentials.Result?.Authorization;
        }

        bool mustWaitForCluster =
            request.OnlyEndpoint is null && (!_cluster.IsVerified || !_hasStartedDiscovery || Restores.IsSwitching);
        if (mustWaitForCluster || !BarrierOf(call).IsCompleted)
        {
            return false;
        }

        if (NeedsIdempotencyKey(call) && _sessions.Current is { } session)
        {
            SessionWrite write = session.Begin();
            call.SessionWrite = write;
            call.IdempotencyKey = write.Key;
        }

        return !NeedsIdempotencyKey(call);
    }

    /// <summary>
    /// The slow path of <see cref="TryPrepare"/>: waits for what the call still needs, such as credentials or a
    /// session.
    /// </summary>
    private async Task PrepareAsync(ClientCall call)
    {
        Task barrier = BarrierOf(call);

        // This call may be waiting for another request that times out at the same moment. Wait slightly past this
        // call's deadline, to report the other request's more specific error.
        bool awaitsOtherRequest = NeedsIdempotencyKey(call) || !barrier.IsCompleted;
        TimeSpan grace = awaitsOtherRequest ? 2 * AttemptTimeoutMonitor.Tick : TimeSpan.Zero;
        CallAttempt wait = _monitor.Begin(call, node: null, call.Deadline + grace);
        try
        {
            call.Authorization = call.Credentials is { } credentials
                ? (await credentials.WaitAsync(wait.Token).ConfigureAwait(false))?.Authorization
                : null;
            if (call.Request.OnlyEndpoint is null)
            {
                await _cluster.VerifyAsync(call, wait.Token).ConfigureAwait(false);
                await Restores.WaitAsync(call, wait.Token).ConfigureAwait(false);
                await StartDiscoveryAsync(call, wait.Token).ConfigureAwait(false);
            }

            await barrier.WaitAsync(wait.Token).ConfigureAwait(false);
            if (NeedsIdempotencyKey(call))
            {
                call.SessionWrite = (await OpenSessionAsync(call, wait.Token).ConfigureAwait(false))?.Begin();
                call.IdempotencyKey = call.SessionWrite?.Key ?? _sessions.TakeSpareKey();
            }
        }
        catch (OperationCanceledException e)
        {
            ThrowIfInterrupted(call);
            string detail =
                $"{string.Join(", ", Endpoints.All.Select(node => node.Address.Authority))} could not be reached in time";
            throw call.Failures?.GiveUp(call)
                ?? new RaftStoreException(RaftStoreErrorCode.Timeout, call.Outcome, detail, e) { Detail = detail };
        }
        catch (RaftStoreException e) when (call.Outcome != e.Outcome)
        {
            // The error is about a helper request. The caller needs the outcome of its own call.
            throw new RaftStoreException(e.Code, call.Outcome, e.Message, e);
        }
        finally
        {
            wait.End();
        }
    }

    private async Task StartDiscoveryAsync(ClientCall call, CancellationToken cancellationToken)
    {
        // A login must not start member discovery. The login and the discovery could deadlock, because discovery may
        // need the login's credentials.
        if (!_hasStartedDiscovery && !call.Request.IsAnonymous)
        {
            _hasStartedDiscovery = true;
            Task first = _discovery!.StartAsync();
            if (Endpoints.All.Length == 1)
            {
                await first
                    .WaitAsync(DiscoveryWait, ClientRuntime.SystemClock, cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task<WriteSession?> OpenSessionAsync(ClientCall call, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task<WriteSession?> opening = _sessions.OpenAsync(out bool isShared);
            try
            {
                return await opening.WaitAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (RaftStoreException e)
                when (isShared
                    && e.IsTransient
                    && call.Deadline - _context.Now > _context.Options.Timeout / SessionRetryDivisor
                )
            {
                // This call shared an earlier call's request for a session, and that request failed. This call has
                // enough time left to request a session itself.
            }
        }
    }

    /// <summary>
    /// Returns the deadline of an attempt. <see cref="CallAttempt.BeginSending"/> extends it for a write that must not
    /// be repeated.
    /// </summary>
    private TimeSpan AttemptDeadline(ClientCall call, RetrySchedule? retries)
    {
        ApiRequest request = call.Request;
        TimeSpan firstTimeout = ClientContext.Min(_context.Options.AttemptTimeout, request.AttemptTimeout);
        int growth = 1 << Math.Min(retries?.Timeouts ?? 0, MaxTimeoutDoublings);
        TimeSpan uploadTime = TimeSpan.FromSeconds(request.Body.Length / BodyBytesPerSecond);
        TimeSpan timeout = (firstTimeout * growth) + uploadTime + request.Wait;
        return ClientContext.Min(_context.Now + timeout, call.Deadline);
    }

    /// <summary>
    /// Updates the node's circuit breaker. Cancelled calls count too, so that the client switches to another node even
    /// if its callers have short deadlines.
    /// </summary>
    private void Observe(CallAttempt attempt, AttemptResult result)
    {
        if (attempt.Node is not { } node || _monitor.HasEnded(attempt.Call))
        {
            return;
        }

        if (result.Response is { IsOfAnotherCluster: false, IsFromFailedProxy: false } response)
        {
            Endpoints.Observe(node, response);
            if (_context.Cluster.Id is null)
            {
                _context.Cluster.Learn(response.ClusterId);
            }

            if (response.Status < 500)
            {
                Endpoints.Served(node);
            }
        }
        else if (result.Response is not null || AttemptResult.NeverConnected(result.Error, result.TimedOut))
        {
            Endpoints.Failed(node, result.Describe(), result.IsAboutCertificate);
        }
        else if (!(attempt.Call.Request.IsLongRunning && attempt.Call.Caller.IsCancellationRequested))
        {
            // The node may only be slow, so let probes decide. A cancelled watch or lock wait is no sign of trouble,
            // because that is how they normally end.
            _monitor.Suspect();
        }

        if (result.Response is not null)
        {
            Restores.Observe(result.Response);
        }
    }

    /// <summary>Records a failed attempt, and waits until the next one may begin.</summary>
    /// <returns>The next node to try, or null to select a node from scratch.</returns>
    private async Task<NodeEndpoint?> RetryAsync(CallAttempt attempt, AttemptResult result, RetrySchedule retries)
    {
        ClientCall call = attempt.Call;
        FailedAttempts failures = call.Failures ??= new FailedAttempts();
        failures.Add(call.Node!.Address, result);
        ThrowIfInterrupted(call);
        ClientLog.AttemptFailed(
            _context.Log,
            call.Attempts,
            call.Request.Operation,
            call.Node.Origin,
            result.Describe()
        );
        _queues
            .GetValueOrDefault(call.Request.Lane)
            ?.NoteFailure($"{call.Node.Address.Authority} {result.Response?.Problem.Detail ?? result.Describe()}");
        if (call.MustNotRepeat && result.Response is null && result.MayHaveBeenSent)
        {
            throw failures.GiveUp(call);
        }

        // The first two cases get here only if TryRenew has allowed the retry. They need no pause.
        switch (result.Response?.Code)
        {
            case RaftStoreErrorCode.Unauthenticated or RaftStoreErrorCode.Forbidden:
                call.Credentials = _credentials.GetAsync(refused: call.Credentials);
                retries.HasRefreshedCredentials = true;
                failures.ForgetRefusal();
                return null;
            case RaftStoreErrorCode.SessionExpired when call.SessionWrite is { } write:
                _sessions.Forget(write.Session);
                write.Session.End(write, isConfirmed: false);
                call.SessionWrite = null;
                call.IdempotencyKey = null;
                retries.HasReplacedSession = true;
                return null;
            case null when result.Error is InvalidDataException:
                // The response is too large, and would be just as large from any other node.
                throw failures.GiveUp(call);
            case null when result.TimedOut && !attempt.IsMoved:
                retries.Timeouts++;
                Endpoints.TimedOut(call.Node);
                break;
        }

        (NodeEndpoint? next, TimeSpan delay) = retries.Next(failures, attempt.IsMoved);
        await DelayAsync(call, delay).ConfigureAwait(false);

        // A call that moves to a better node takes load off the old one, so it does not use the retry budget.
        while (!attempt.IsMoved && retries.Throttle(failures) is { } pause)
        {
            await DelayAsync(call, pause).ConfigureAwait(false);
        }

        return next is not null && Endpoints.IsUsable(next, call.Request) ? next : null;
    }

    private async Task DelayAsync(ClientCall call, TimeSpan delay)
    {
        if (delay > TimeSpan.Zero)
        {
            CallAttempt wait = _monitor.Begin(call, node: null, call.Deadline);
            await ClientRuntime
                .Delay(delay, _context.Options.TimeProvider, wait.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            wait.End();
        }

        ThrowIfInterrupted(call);
    }
}
