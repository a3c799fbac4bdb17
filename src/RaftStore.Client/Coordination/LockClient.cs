namespace RaftStore.Client;

/// <summary>
/// Acquires a lock in two steps. The first step creates a claim: a lease that holds either the lock or a place in the
/// lock's queue. The client keeps renewing the lease, and revokes it to release the lock or leave the queue. The second
/// step waits for the lock, using a read that any node can serve.
/// </summary>
internal sealed class LockClient(ClientContext context, RequestRunner runner, LeaseKeeper keeper) : ILockClient
{
    /// <summary>
    /// How long one request waits for the lock. Each request ends before a typical proxy would close the idle
    /// connection.
    /// </summary>
    private static readonly TimeSpan PollTime = TimeSpan.FromSeconds(20);

    public async Task<ILockHandle?> TryAcquireAsync(
        string name,
        TimeSpan wait,
        LockOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        options ??= new LockOptions();
        if (wait == Timeout.InfiniteTimeSpan || wait > RaftStoreClientOptions.MaxTime)
        {
            wait = TimeSpan.MaxValue;
        }

        ArgumentOutOfRangeException.ThrowIfLessThan(wait, TimeSpan.Zero);

        TimeSpan startedAt = context.Now;
        TimeSpan Left() => wait - (context.Now - startedAt);

        // After an error, the same request is sent again, so that the server returns the claim if it has created one.
        ApiRequest? request = null;
        while (true)
        {
            request ??= ClaimRequest(name, wait, options);
            try
            {
                (HeldLease? claim, long token) = await keeper
                    .CreateAsync(request, options.Ttl, ReadClaim, cancellationToken)
                    .ConfigureAwait(false);

                // The next lock request is no retry of this one.
                request = null;
                if (
                    claim is not null
                    && await HoldAsync(name, claim, token, Left(), cancellationToken).ConfigureAwait(false) is { } held
                )
                {
                    return held;
                }

                if (Left() <= TimeSpan.Zero)
                {
                    return null;
                }

                // Try again: either the waiter's lease expired during an outage, or the lock's queue is full.
            }
            catch (RaftStoreException e) when (ShouldRetry(e) && Left() > TimeSpan.Zero)
            {
                ClientLog.BackgroundFailed(context.Log, "lock", e);
            }

            await runner.PauseAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Creates a lock request. The server recognizes a retry by its idempotency key, and returns the existing lease. A
    /// retry with another key is safe too: it gets a claim of its own, and nobody renews the first one.
    /// </summary>
    private ApiRequest ClaimRequest(string name, TimeSpan wait, LockOptions options)
    {
        // Containers may share a host name and a process id, and under rules version 19 two claims with one owner would
        // share the lock. So the random part has 64 bits.
        string unique = $"{ClientRuntime.HostAndProcess}:{ClientRuntime.UniqueHex(digits: 16)}";
        string owner =
            options.Owner is { } label && label != ClientRuntime.HostAndProcess ? $"{label} ({unique})" : unique;

        // A detached request gets its response at once. The server only checks whether the wait is above zero: if so,
        // the claim joins the queue of a held lock. So any positive duration will do.
        string serverWait = wait > TimeSpan.Zero ? "1s" : "0s";
        AcquireLockRequest body = new(
            ApiDuration.Format(options.Ttl),
            serverWait,
            owner,
            Detached: true,
            options.Value?.ToArray()
        );
        ApiRequest request = ApiRequest
            .Write(HttpMethod.Post, Target(name), "lock")
            .WithJson(body, ApiJson.Default.AcquireLockRequest);

        // Even a client without a session needs a key, or a retry would wait behind its own first attempt.
        string? key = context.Options.ExactlyOnce ? null : FreshKey.Create();
        return request with { IsRepeatable = true, UsesSession = true, IdempotencyKey = key };
    }

    private static string Target(string name) =>
        name is "." or ".."
            ? throw new ArgumentException("A lock cannot be named '.' or '..'.", nameof(name))
            : "/v1/locks/" + Uri.EscapeDataString(name);

    /// <returns>
    /// The lease is 0 if no claim was created. The fencing token is 0 until the claim holds the lock.
    /// </returns>
    private static (long Lease, long Token) ReadClaim(ApiResponse response)
    {
        if (response.Problem.Type == ErrorTypes.LockHeld)
        {
            return (Lease: 0, Token: 0);
        }

        LockInfo claim = response.Read(ApiJson.Default.LockInfo);
        return (claim.Lease, claim.Token);
    }

    /// <summary>
    /// True if the client should ask for a claim again after this error. A caller that has set
    /// <see cref="RaftStoreClientOptions.UnreachableRounds"/> wants to fail early if no node can be reached, and a
    /// retry here would defeat that. Once the claim exists, the wait for the lock retries every transient error.
    /// </summary>
    private bool ShouldRetry(RaftStoreException error) =>
        error.IsTransient
        && (error.Code != RaftStoreErrorCode.Unreachable || context.Options.UnreachableRounds is null);

    /// <summary>Waits until the lock is granted. Revokes the waiter's lease if the lock is not acquired.</summary>
    /// <returns>Null if the wait timed out, or the waiter's lease has ended.</returns>
    private async Task<HeldLock?> HoldAsync(
        string name,
        HeldLease claim,
        long token,
        TimeSpan wait,
        CancellationToken caller
    )
    {
        HeldLock? held = null;
        try
        {
            if (token == 0 && wait > TimeSpan.Zero)
            {
                token = await WaitAsync(name, claim, wait, caller).ConfigureAwait(false);
            }

            if (token > 0 && await claim.TryActivateAsync(caller).ConfigureAwait(false))
            {
                held = new HeldLock(new Fence(name, token), claim);
            }
        }
        finally
        {
            if (held is null)
            {
                await LeaseKeeper.AbandonAsync(claim.DisposeAsync().AsTask()).ConfigureAwait(false);
            }
        }

        if (held is null)
        {
            // Cancellation and disposal end the wait like a timeout, but they must throw.
            runner.ThrowIfInterrupted(caller);
        }

        return held;
    }

    /// <returns>
    /// The fencing token; 0 if the wait timed out or was cancelled, or the waiter's key or lease has ended.
    /// </returns>
    private async Task<long> WaitAsync(string name, HeldLease claim, TimeSpan wait, CancellationToken caller)
    {
        using CancellationTokenSource end = new(
            wait > RaftStoreClientOptions.MaxTime ? Timeout.InfiniteTimeSpan : wait,
            context.Options.TimeProvider
        );
        using CancellationTokenSource any = CancellationTokenSource.CreateLinkedTokenSource(
            caller,
            claim.Lost,
            end.Token
        );
        string target = string.Create(
            CultureInfo.InvariantCulture,
            $"{Target(name)}?lease={claim.Id}&wait={ApiDuration.Format(PollTime)}"
        );
        ApiRequest request = ApiRequest.Get(target, "lock-wait") with { Wait = PollTime };
        bool hasFailed = false;
        while (true)
        {
            try
            {
                // Pause after a failure, to avoid a busy loop: some errors, such as a credential provider's, are
                // immediate.
                if (hasFailed)
                {
                    await runner.PauseAsync(any.Token).ConfigureAwait(false);
                }

                hasFailed = false;
                ApiResponse response = await runner.RunAsync(request, any.Token).ConfigureAwait(false);
                if (response.Problem.Type == ErrorTypes.LockNotHeld)
                {
                    return 0;
                }

                long token = response.Read(ApiJson.Default.LockInfo).Token;
                if (token > 0)
                {
                    return token;
                }
            }
            catch (RaftStoreException e) when (e.IsTransient)
            {
                ClientLog.BackgroundFailed(context.Log, request.Operation, e);
                hasFailed = true;
            }
            catch (OperationCanceledException)
            {
                return 0;
            }
        }
    }

    private sealed class HeldLock(Fence fence, HeldLease lease) : ILockHandle, ILeaseBackedHandle
    {
        public Fence Fence => fence;

        public long Lease => lease.Id;

        public CancellationToken Lost => lease.Lost;

        public void Abandon() => lease.Abandon();

        public ValueTask DisposeAsync() => lease.DisposeAsync();
    }
}
