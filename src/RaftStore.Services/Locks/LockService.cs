using RaftStore.Node;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Services.Leases;

namespace RaftStore.Services.Locks;

/// <summary>Acquires locks on behalf of callers, and waits in a lock's queue if necessary. Thread-safe.</summary>
internal sealed class LockService(ReplicaHost host, KvService store, LeaseService leases, Authorizer permissions)
{
    /// <summary>The wait of a detached claim ends after this many milliseconds without a leader, so that the client can retry on another node.</summary>
    private const int MaxLeaderlessMs = 2000;

    /// <summary>The pause after a failed renewal of a claim that holds its lock, in milliseconds.</summary>
    private const int RetryMs = 250;

    private readonly LockWaiters _waiters = new(host);

    /// <summary>Creates a claim (a place in the lock's queue) that ends only when its lease ends. The claim is created without a ticket (<c>Ticket</c> is 0),
    /// so no <see cref="LeaveLockCommand"/> can remove it. Neither a broken connection nor a delayed duplicate of the request can release the lock.</summary>
    /// <returns>The claim or an error. The claim's fencing token is 0 if it does not hold the lock yet.</returns>
    public async ValueTask<(LockClaim? Claim, Problem? Problem)> ClaimDetachedAsync(ServiceCallContext call, AcquireLockCommand request, bool waits)
    {
        ChangeOutcome asked = await store.WriteAsync(call, request with { Ticket = 0, Waits = waits });
        return asked.Problem is { } refused
            ? (null, refused) : (new LockClaim(request.Name, request.Owner, asked.Result.Lease!.Value.Id, Ticket: 0, asked.Result.Version), null);
    }

    /// <summary>Waits until the lock is granted to a claim that <see cref="ClaimDetachedAsync"/> created. This method writes nothing, and does not renew the
    /// claim's lease.</summary>
    /// <returns>The fencing token or an error. The token is 0 if the wait ended without the lock.</returns>
    public async ValueTask<(long Token, Problem? Problem)> WaitForTurnAsync(
        ServiceCallContext call, string name, long lease, TimeSpan wait, CancellationToken caller)
    {
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(caller, host.Stopping);
        Task<long> waiting = _waiters.WaitAsync(name, lease, (long)wait.TotalMilliseconds, end.Token);
        await Task.WhenAny(waiting, host.WhenLeaderIsLostAsync(MaxLeaderlessMs));
        end.Cancel();
        long token = await waiting;

        // Check the permission after the wait, because a lagging node may have learned of a new permission in the meantime.
        return !MayTakeLock(call.Caller, name) ? (0, permissions.Check(call) ?? Authorizer.Refuse(isAuthenticated: true))
            : token > 0 ? (token, null)
            : host.Stopping.IsCancellationRequested ? (0, OutcomeMapper.ShuttingDown())
            : (0, host.StartedReplica.Status.IsLeaderless ? OutcomeMapper.OfRead(RefusalReason.NoLeader) : null);
    }

    /// <summary>Acquires a lock.</summary>
    /// <param name="request">The lock request. This method fills in the request's <c>Ticket</c> and <c>Waits</c> properties.</param>
    /// <param name="waitMs">How long to wait for the lock.</param>
    /// <param name="caller">Cancelled when the caller disconnects. Cancellation removes the claim from the lock's queue.</param>
    /// <returns>The claim that holds the lock, or the error.</returns>
    public async ValueTask<(LockClaim? Claim, Problem? Problem)> AcquireAsync(
        ServiceCallContext call, AcquireLockCommand request, long waitMs, CancellationToken caller)
    {
        long endMs = host.Clock.NowMs + waitMs;

        bool isOnce = call.Guard?.OnceKey is not null;
        if (isOnce)
        {
            // A retry with the same idempotency key gets the original result, even if the caller no longer holds or waits for the lock.
            ChangeOutcome first = await store.WriteAsync(call, request with { Waits = waitMs > 0 });
            if (first.Problem is { } used)
            {
                return (null, used);
            }

            if (first.Result.Version > 0 && await IsOverAsync(call, request.Name, first.Result.Lease!.Value.Id))
            {
                return (new LockClaim(request.Name, request.Owner, first.Result.Lease!.Value.Id, request.Ticket, first.Result.Version), null);
            }

            call = call with { Guard = null };
        }

        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(caller, host.Stopping);
        while (true)
        {
            request = request with { Ticket = NewTicket(), Waits = waitMs > 0, Exists = isOnce };
            ChangeOutcome asked = await store.WriteAsync(call, request);
            if (asked.Problem is { } refused)
            {
                return (null, isOnce && refused.Type == ProblemType.LeaseNotFound ? new Problem(ProblemType.LeaseNotFound,
                    "The lock or queue entry that you got with this Idempotency-Key has ended. Use a new key to ask again.") : refused);
            }

            LockClaim claim = new(request.Name, request.Owner, asked.Result.Lease!.Value.Id, request.Ticket, asked.Result.Version);

            // Drop the request's idempotency key and fencing token, which apply only to the write that joined the lock's queue.
            call = call with { Guard = null };
            if (claim.Token > 0)
            {
                return caller.IsCancellationRequested ? await LeaveAsync(call, claim, caller) : (claim, null);
            }

            long? waited = await WaitAsync(call, claim, request.TtlMs, endMs, end.Token);
            if (!MayTakeLock(call.Caller, request.Name))
            {
                // The caller lost the permission while it waited.
                await LeaveAsync(call, claim, new CancellationToken(canceled: true));
                return (null, Authorizer.Refuse(isAuthenticated: true));
            }

            if (waited is { } token)
            {
                return token > 0 ? (claim with { Token = token }, null) : await LeaveAsync(call, claim, end.Token);
            }

            // The caller has lost its claim (its place in the lock's queue), so join the queue again. A claim is lost when its lease expires, or when another
            // request with the same owner leaves the queue.
        }
    }

    /// <summary>Releases a lock.</summary>
    /// <returns>Null on success; otherwise the error.</returns>
    public async ValueTask<Problem?> ReleaseAsync(ServiceCallContext call, string name, long token)
    {
        ChangeOutcome released = await store.WriteAsync(call, new ReleaseLockCommand(name, token));
        return released.Problem?.Type != ProblemType.FenceFailed ? released.Problem
            : released.Result.Previous is null ? new Problem(ProblemType.LockNotHeld, "Nobody holds this lock. It may have expired.")
            : new Problem(ProblemType.LockHeld, $"The lock's token is not {token}. Only its holder can release it.")
            {
                Owner = released.Problem.Owner,
            };
    }

    /// <summary>Reads the state that shows who holds a lock, and who waits for it.</summary>
    public ValueTask<ReadOutcome> ReadAsync(ServiceCallContext call, bool isStale) => store.ReadAsync(call, new ReadConstraints(isStale));

    private long NewTicket()
    {
        Span<byte> bytes = stackalloc byte[sizeof(long)];
        host.FillRandom(bytes);
        return (BitConverter.ToInt64(bytes) & long.MaxValue) | 1;
    }

    private async ValueTask<bool> IsOverAsync(ServiceCallContext call, string name, long lease) =>
        await store.ReadAsync(call, default) is { View: { } view, Problem: null } && view.Table<LocksView>().Find(name, lease) is null;

    private Problem Held(string name) => new(ProblemType.LockHeld, "Somebody else holds the lock. Wait for it, or try again later.")
    {
        Owner = host.StartedReplica.View?.Table<LocksView>().Holder(name)?.Owner,
    };

    /// <summary>Leaves the queue after a wait has ended.</summary>
    /// <returns>The claim if the lock was acquired just as the wait ended; otherwise an error.</returns>
    private async ValueTask<(LockClaim? Claim, Problem? Problem)> LeaveAsync(ServiceCallContext call, LockClaim claim, CancellationToken end)
    {
        // Leave the queue even if the caller no longer has permission for the lock.
        ChangeOutcome left = await store.WriteAsync(
            call with { Caller = Caller.Cluster }, new LeaveLockCommand(claim.Lease, claim.Ticket, Releases: end.IsCancellationRequested));
        if (left.Problem is not null)
        {
            return (null, new Problem(ProblemType.Timeout,
                "The wait is over, but the cluster did not confirm that you have left the queue. You may still get the lock until your ttl expires."));
        }

        return left.Result.Version > 0 ? (claim with { Token = left.Result.Version }, null)
            : (null, host.Stopping.IsCancellationRequested ? OutcomeMapper.ShuttingDown() : Held(claim.Name));
    }

    /// <summary>Waits until a claim holds its lock, and renews the claim's lease meanwhile.</summary>
    /// <returns>The fencing token, or 0 on timeout or cancellation. Null if the lock request must be proposed again, because its claim was lost or may be
    /// shared with another request.</returns>
    private async Task<long?> WaitAsync(ServiceCallContext call, LockClaim claim, long ttlMs, long endMs, CancellationToken end)
    {
        long token = 0;
        for (long renewMs = host.Clock.NowMs + (ttlMs / 3); !end.IsCancellationRequested && host.Clock.NowMs < endMs;)
        {
            if (token > 0 || host.Clock.NowMs >= renewMs)
            {
                // A renewal also brings this node up to date, which may not know yet that the claim has ended. Also renew when the lock is acquired, so
                // that the holder starts with a full TTL.
                ChangeOutcome renewed = await leases.RenewAsync(call with { Caller = Caller.Cluster }, claim.Lease);

                // Also check that the caller is still in the lock's queue: if the lease has keys attached, the lease outlives the claim.
                bool isClaimGone = renewed.Problem is null && host.StartedReplica.View?.Table<LocksView>().Find(claim.Name, claim.Lease) is null;
                if (isClaimGone || renewed.Problem?.Type == ProblemType.LeaseNotFound)
                {
                    return null;
                }

                if (renewed.Problem is null && token > 0)
                {
                    // Requests with the same owner share one place in the lock's queue, so cancelling another such request could release the lock. Returning
                    // null makes AcquireAsync propose this request again. After the second proposal, no other request can remove the claim.
                    return claim.Owner.Length > 0 ? null : token;
                }

                renewMs = host.Clock.NowMs + (ttlMs / 3);
                await host.DelayAsync(token > 0 ? RetryMs : 0, end).SuppressThrowing();
            }

            token = await _waiters.WaitAsync(claim.Name, claim.Lease, Math.Min(renewMs, endMs) - host.Clock.NowMs, end);
        }

        return 0;
    }

    /// <summary>Whether a caller may hold a lock, according to this node's newest auth rules.</summary>
    private bool MayTakeLock(Caller caller, string name) => permissions.Rules is not { IsEnabled: true } rules
        || KvCommand.IsAllowed(new ReleaseLockCommand(name, 1).Encode().Span, rules.PermissionsOf(caller.Account));
}
