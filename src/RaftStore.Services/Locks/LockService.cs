using RaftStore.Kv;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Services.Leases;

namespace RaftStore.Services.Locks;

/// <summary>Takes locks and wins elections for the callers of both APIs (ADR 48). Thread-safe.</summary>
/// <remarks>
/// A claim is a key in a lock's queue; the first claim holds the lock. A retry names the same idempotency key or lease
/// as the request that it repeats, and shares its claim. That request may still run on another node. One rule keeps the
/// two from harming each other: a request that gives up deletes the claim only if no later request has asked for it.
/// <para>
/// A ticket is one request's share in a claim. Its request number is 0 if that request created the claim, and otherwise
/// the log index at which it asked. A request joins the queue, waits for its turn, and leaves if it gives up. If the
/// client names no lease, the request gets its own, which this service renews during the wait and revokes on leaving.
/// </para>
/// </remarks>
internal sealed class LockService(
    LocalNode host,
    KvService store,
    LeaseService leases,
    Authorizer permissions,
    ServerSettings settings
)
{
    /// <summary>The pause before a failed step is repeated, in milliseconds.</summary>
    private const int RetryMs = 250;

    /// <summary>
    /// How long a request keeps trying to delete its key, in milliseconds. If it fails, the key ends only with its
    /// lease.
    /// </summary>
    private const int MaxLeavingMs = 60_000;

    /// <summary>Errors with this status or a higher one come from the cluster, not from the request.</summary>
    private const int ServerErrorStatus = 500;

    /// <summary>How often a waiting request renews its own lease within one TTL.</summary>
    private const int RenewalsPerTtl = 3;

    private static readonly Problem ClaimLost = new(
        ProblemType.LockNotHeld,
        "You are no longer in this lock's queue: your key or its lease has ended. Ask again, with a new Idempotency-Key if you sent one."
    );

    private readonly LockWaiters _waiters = new(host, settings.MaxElectionTimeoutMs);

    private KvView? View => host.StartedReplica.View;

    /// <summary>Joins a lock's queue without waiting. The claim stays until its lease ends.</summary>
    public async ValueTask<LockOutcome> JoinAsync(ServiceCallContext call, AcquireLockCommand request)
    {
        ChangeOutcome joined = await store.WriteAsync(call, request);
        if (joined.Problem is { } refused)
        {
            return LockOutcome.Refused(Explain(refused));
        }

        KvResult result = joined.Result;

        // If the claim existed already, the result has one part, with the revision at which this request found it.
        long revision = result.Parts is [var repeated] ? repeated.Revision : result.Revision;
        LockTicket ticket = new(AcquireLockCommand.ClaimOf(result), AcquireLockCommand.RequestOf(result), revision);
        call.Audit?.Lease = ticket.Claim.Lease;

        // A retry gets the remembered result of its first attempt, whose claim may have ended since.
        bool isHolder = AcquireLockCommand.IsHolder(result) && View?.Locks.Find(ticket.Claim) is not null;
        return new LockOutcome(ticket, isHolder);
    }

    /// <summary>
    /// Waits until the claim of an earlier <see cref="JoinAsync"/> holds its lock. If it does not by then, the claim
    /// keeps its place.
    /// </summary>
    /// <param name="waitMs">The longest wait, in milliseconds.</param>
    public async ValueTask<LockOutcome> WaitForTurnAsync(
        ServiceCallContext call,
        byte[] name,
        long lease,
        long waitMs,
        CancellationToken caller
    )
    {
        long endMs = host.Clock.NowMs + waitMs;
        call.Audit?.Lease = lease;
        call.Audit?.Note(LockClaim.RangeOf(name), KeyAccess.Write);
        ReadOutcome read = await store.ReadAsync(call, default);
        if ((read.Problem ?? Authorize(call, name)) is { } refused)
        {
            return LockOutcome.Refused(refused);
        }

        if (read.View!.Locks.Queue(name).FirstOrDefault(queued => queued.Lease == lease) is not { } claim)
        {
            return LockOutcome.Refused(ClaimLost);
        }

        // Request 0 stands for the request that created the claim, so any later request may still delete the claim.
        return await WaitAsync(call, new LockTicket(claim, Request: 0, claim.Token), ttlMs: 0, endMs, caller);
    }

    /// <summary>
    /// Joins a lock's queue, and waits for the lock. A request that does not get it leaves the queue.
    /// </summary>
    /// <param name="request">If it names no lease, the lease that it gets is renewed during the wait.</param>
    /// <param name="waitMs">The longest wait, in milliseconds.</param>
    /// <param name="caller">Cancelled when the caller disconnects.</param>
    /// <returns>The claim that holds the lock, or an error.</returns>
    public async ValueTask<LockOutcome> AcquireAsync(
        ServiceCallContext call,
        AcquireLockCommand request,
        long waitMs,
        CancellationToken caller
    )
    {
        long endMs = host.Clock.NowMs + waitMs;
        bool isIdempotent = call.Guard?.OnceKey is not null;
        LockOutcome outcome = await JoinAsync(call, request);

        // The idempotency key and the fence apply only to the write that joined the queue.
        call = call with { Guard = null };
        if (isIdempotent && outcome.Ticket is not null)
        {
            // The result may be the remembered one of an earlier request, so this request must ask for the claim
            // itself.
            outcome = await RepeatAsync(call, outcome.Ticket.Claim, request.TtlMs);
        }

        while (outcome.Ticket is { } ticket)
        {
            outcome = await WaitOrLeaveAsync(call, request, outcome, endMs, caller);

            // The request joins the queue again if the lease that it renews has expired during an outage, or if another
            // request has deleted its key.
            bool joinsAgain =
                outcome.Problem == ClaimLost && !isIdempotent && (request.Lease == 0 || ticket.IsSuperseded);
            if (!joinsAgain)
            {
                break;
            }

            outcome = await JoinAsync(call, request);
        }

        return outcome;
    }

    /// <summary>Releases a lock.</summary>
    /// <returns>Null on success; otherwise the error.</returns>
    public async ValueTask<Problem?> ReleaseAsync(ServiceCallContext call, byte[] name, long token)
    {
        // A holder with an owner got its lease together with the lock, so the release ends that lease too.
        ChangeOutcome released = await leases.EndAsync(call, new ReleaseLockCommand(name, token), view =>
            view.Locks.Holder(name) is { Owner: not null } holder ? holder.Lease : 0
        );
        if (released.Problem?.Type != ProblemType.FenceFailed)
        {
            return released.Problem;
        }

        if (released.Result.Previous is null)
        {
            return new Problem(ProblemType.LockNotHeld, "Nobody holds this lock. It may have expired.");
        }

        return new Problem(ProblemType.LockHeld, $"The lock's token is not {token}. Only its holder can release it.")
        {
            Owner = released.Problem.Owner,
        };
    }

    private static Problem Explain(Problem refused)
    {
        if (refused.Type == ProblemType.KeyNotFound)
        {
            return ClaimLost;
        }

        if (refused.Type == ProblemType.ConditionFailed)
        {
            return refused with
            {
                Detail =
                    "The key NAME/LEASE of this request exists, but does not have that lease. Delete it, or use another lease.",
            };
        }

        return refused;
    }

    /// <summary>Waits for the lock, and leaves the queue if the wait ends without it.</summary>
    private async Task<LockOutcome> WaitOrLeaveAsync(
        ServiceCallContext call,
        AcquireLockCommand request,
        LockOutcome joined,
        long endMs,
        CancellationToken caller
    )
    {
        LockTicket ticket = joined.Ticket!;
        bool isRepeated = ticket.Request != 0;
        if (joined.IsHolder && (isRepeated || !caller.IsCancellationRequested))
        {
            // A caller who has left gives the lock back below. But a repeated request never does, because the earlier
            // one may have returned the lock to the client.
            return joined;
        }

        ServiceCallContext cleanup = call with { Audit = null };
        bool revokes = request.Lease == 0;
        LockOutcome waited;
        try
        {
            waited = await WaitAsync(call, ticket, request.TtlMs, endMs, caller);
        }
        catch
        {
            // Otherwise the claim would get the lock later, for a caller that never hears of it.
            host.Supervisor.Start(Job.Request, () => KeepLeavingAsync(cleanup, ticket, revokes));
            throw;
        }

        if (waited.IsHolder || waited.Problem == ClaimLost)
        {
            return waited;
        }

        // The write that joined the queue is undone now.
        call.Audit?.WriteOutcome = null;
        if (!await TryLeaveAsync(cleanup, ticket, revokes))
        {
            host.Supervisor.Start(Job.Request, () => KeepLeavingAsync(cleanup, ticket, revokes));
            Problem problem = waited.Problem
                ?? new(
                    ProblemType.Timeout,
                    "The wait is over, but the cluster did not confirm that you have left the queue. You may still get the lock until your ttl expires."
                );
            return LockOutcome.Refused(problem with { IsOutcomeUnknown = true });
        }

        return LockOutcome.Refused(waited.Problem ?? OutcomeMapper.LockHeld(View?.Locks.Holder(request.Name)?.Owner));
    }

    /// <summary>Waits until a claim holds its lock.</summary>
    /// <param name="ttlMs">
    /// The TTL of a lease that this request must renew meanwhile; 0 if the client renews it.
    /// </param>
    /// <returns>After a timeout or a cancellation, the claim that still waits.</returns>
    private async Task<LockOutcome> WaitAsync(
        ServiceCallContext call,
        LockTicket ticket,
        long ttlMs,
        long endMs,
        CancellationToken caller
    )
    {
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(caller, host.Stopping);
        while (!end.IsCancellationRequested)
        {
            long leftMs = endMs - host.Clock.NowMs;
            bool isWoken = await WaitForChangeAsync(
                call.Caller,
                ticket,
                ttlMs > 0 ? Math.Min(leftMs, ttlMs / RenewalsPerTtl) : leftMs,
                end.Token
            );
            if (end.IsCancellationRequested || (!isWoken && host.Clock.NowMs >= endMs))
            {
                break;
            }

            LockOutcome turn = await CheckTurnAsync(call, ticket, ttlMs);
            if (turn.IsHolder && !caller.IsCancellationRequested)
            {
                return turn;
            }

            // A client that renews its own lease can try another node. Otherwise nobody would keep the claim alive, so
            // this request outlasts an outage.
            bool outlasts = ttlMs > 0 && turn.Problem?.Type.Status >= ServerErrorStatus && host.Clock.NowMs < endMs;
            if (turn.Problem is not null && !outlasts)
            {
                return turn;
            }

            if (host.Clock.NowMs >= endMs)
            {
                break;
            }

            if (isWoken)
            {
                // The request was woken, but has not got the lock. The next wait may end at once too, so pause.
                await host.DelayAsync(RetryMs, end.Token).SuppressThrowing();
            }
        }

        Problem? refused = host.Stopping.IsCancellationRequested
            ? OutcomeMapper.ShuttingDown()
            : Authorize(call, ticket.Claim.Name.Span);
        return refused is null ? new LockOutcome(ticket, IsHolder: false) : LockOutcome.Refused(refused);
    }

    /// <summary>
    /// Like <see cref="LockWaiters.WaitAsync"/>, but also wakes a caller who may no longer hold the lock, so that it
    /// leaves the queue.
    /// </summary>
    private async Task<bool> WaitForChangeAsync(
        Caller caller,
        LockTicket ticket,
        long waitMs,
        CancellationToken cancellationToken
    )
    {
        if (!caller.IsAuthenticated)
        {
            return await _waiters.WaitAsync(ticket, waitMs, cancellationToken);
        }

        KvRange keys = LockClaim.RangeOf(ticket.Claim.Name.Span);
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task<bool> turn = _waiters.WaitAsync(ticket, waitMs, end.Token);
        Task first = await Task.WhenAny(
            turn,
            permissions.WhenDeniedAsync(caller, granted => granted.MayWrite(keys), end.Token)
        );
        await end.CancelOnContextAsync();
        bool isDenied = first != turn;
        return isDenied || await turn;
    }

    /// <summary>
    /// Finds out whether a claim holds its lock. This node may be behind, so it catches up first, with a renewal or a
    /// read. The renewal also gives a new holder its whole TTL.
    /// </summary>
    private async Task<LockOutcome> CheckTurnAsync(ServiceCallContext call, LockTicket ticket, long ttlMs)
    {
        LockClaim claim = ticket.Claim;
        if (await CatchUpAsync(call, claim, renews: ttlMs > 0) is { } unsure)
        {
            return LockOutcome.Refused(unsure.Type == ProblemType.LeaseNotFound ? ClaimLost : unsure);
        }

        if (View is not { } view)
        {
            return LockOutcome.Refused(OutcomeMapper.Loading());
        }

        if (Authorize(call, claim.Name.Span) is { } denied)
        {
            return LockOutcome.Refused(denied);
        }

        if (view.Locks.Find(claim) is not { } current)
        {
            return LockOutcome.Refused(ClaimLost);
        }

        bool isHolder = view.Locks.Holder(claim.Name.Span) == current;
        if (isHolder && view.Table<SharedClaimsView>().LastRequestOf(claim) != ticket.Request)
        {
            // A later request would delete the claim if it gave up now.
            return await RepeatAsync(call, claim, ttlMs);
        }

        return new LockOutcome(ticket, isHolder);
    }

    private async Task<Problem?> CatchUpAsync(ServiceCallContext call, LockClaim claim, bool renews)
    {
        ServiceCallContext own = call with { Caller = Caller.Cluster, Audit = null };
        if (renews)
        {
            ChangeOutcome renewed = await leases.RenewAsync(own, claim.Lease);
            return renewed.Problem;
        }

        ReadOutcome read = await store.ReadAsync(own, default);
        return read.Problem;
    }

    /// <summary>Asks for an existing claim again, so that no earlier request can delete it.</summary>
    private ValueTask<LockOutcome> RepeatAsync(ServiceCallContext call, LockClaim claim, long ttlMs) =>
        JoinAsync(
            call,
            new AcquireLockCommand(claim.Name.ToArray(), Owner: "", ttlMs, Waits: true)
            {
                Lease = claim.Lease,
                MustExist = true,
            }
        );

    /// <summary>Deletes a claim's key, unless a later request shares it.</summary>
    /// <param name="revokes">True to revoke the claim's lease too.</param>
    /// <returns>False if the cluster did not respond.</returns>
    private async Task<bool> TryLeaveAsync(ServiceCallContext call, LockTicket ticket, bool revokes)
    {
        // The key must go even if the caller has lost its permission. The lease may have other keys, so its revocation
        // needs the caller's permission.
        LeaveLockCommand leave = new(ticket.Claim.Key, ticket.Claim.Token, ticket.Request);
        ChangeOutcome left = await store.WriteAsync(call with { Caller = Caller.Cluster }, leave);
        if (left.Problem is not null)
        {
            // A failed condition means that the key is not this request's to delete, so nothing is left to do.
            return left.Problem.Type == ProblemType.ConditionFailed;
        }

        if (revokes)
        {
            await store.WriteAsync(call, new RevokeLeaseCommand(ticket.Claim.Lease));
        }

        return true;
    }

    private async Task KeepLeavingAsync(ServiceCallContext call, LockTicket ticket, bool revokes)
    {
        long endMs = host.Clock.NowMs + MaxLeavingMs;
        while (host.Clock.NowMs < endMs && !host.Stopping.IsCancellationRequested)
        {
            await host.DelayAsync(RetryMs, host.Stopping).SuppressThrowing();
            if (await TryLeaveAsync(call, ticket, revokes))
            {
                return;
            }
        }
    }

    /// <summary>
    /// Checks that a caller may hold a lock, according to this node's newest auth rules. They may have changed during
    /// the wait.
    /// </summary>
    private Problem? Authorize(in ServiceCallContext call, ReadOnlySpan<byte> name)
    {
        if (permissions.PermissionsOf(call.Caller).MayWrite(LockClaim.RangeOf(name)))
        {
            return null;
        }

        return permissions.Check(call) ?? Authorizer.Refuse(isAuthenticated: true);
    }
}
