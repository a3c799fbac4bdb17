using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Inspection;
using RaftStore.Services.Keys;
using RaftStore.Services.Overload;
using RaftStore.Services.Status;

namespace RaftStore.Services.Leases;

/// <summary>
/// Renews and revokes leases for every API, and reports their remaining time. Grants are ordinary writes of the
/// <see cref="KvService"/>. Thread-safe.
/// </summary>
/// <remarks>
/// Most renewals stay in the leader's memory (ADR 42). Whatever cannot be confirmed that way at once goes through the
/// log, which also finds the reason for a refusal.
/// </remarks>
internal sealed class LeaseService
{
    /// <summary>
    /// How long a caller waits for the leader before it does without a lease's remaining time or a read index, in
    /// milliseconds.
    /// </summary>
    private const int QueryTimeoutMs = 500;

    private static readonly ServiceCallContext OwnCall = new(Caller.Cluster, RequiredPermission.Authenticated);

    private readonly LocalNode _host;
    private readonly KvService _store;
    private readonly Authorizer _permissions;
    private readonly TrafficSampler _traffic;

    // Each batcher combines one step of many concurrent requests: the read before the permission check, the renewal in
    // memory, the renewal through the log, and the query for the remaining time.
    private readonly LeaseBatcher<Problem?> _catchingUp;
    private readonly LeaseBatcher<KvResult?> _inMemory;
    private readonly LeaseBatcher<ChangeOutcome> _logged;
    private readonly LeaseBatcher<long?> _queries;

    /// <summary>
    /// True while renewals skip the attempt in memory, which would always time out on a distant or lagging node. A late
    /// renewal in memory sets it, and a quick one through the log clears it.
    /// </summary>
    private volatile bool _isTooSlow;

    public LeaseService(LocalNode host, KvService store, Authorizer permissions, TrafficSampler traffic)
    {
        _host = host;
        _store = store;
        _permissions = permissions;
        _traffic = traffic;
        _catchingUp = new LeaseBatcher<Problem?>(host.Supervisor, CatchUpAsync);
        _inMemory = new LeaseBatcher<KvResult?>(host.Supervisor, RenewInMemoryAsync);
        _logged = new LeaseBatcher<ChangeOutcome>(host.Supervisor, RenewInLogAsync);
        _queries = new LeaseBatcher<long?>(host.Supervisor, QueryAsync);
    }

    private KvView? View => _host.StartedReplica.View;

    /// <summary>
    /// Restarts a lease's time to live. It takes at most one try in memory and one through the log. The caller may
    /// continue on the event loop.
    /// </summary>
    public async ValueTask<ChangeOutcome> RenewAsync(ServiceCallContext call, long id)
    {
        call.Audit?.Lease = id;
        long deadlineMs = _store.DeadlineOf(call);
        if (await _host.AdmitAsync(RequestKind.Linearizable, deadlineMs, call.WaitsForLeader) is { } unavailable)
        {
            return new ChangeOutcome(default, unavailable);
        }

        // The permission is checked here and not by the state machine, so that one batch can renew the leases of many
        // callers.
        Problem? refused = await AuthorizeAsync(call, id);

        // A request with an idempotency key is proposed even if the lease is gone. It may be a retry, which must get
        // its original result.
        bool isGuarded = call.Guard is not null && (refused is null || refused.Type == ProblemType.LeaseNotFound);

        // A node that is too slow to catch up can still forward a write, whose permission the state machine checks.
        bool isBehind = refused?.Type == ProblemType.NotProposed;
        if (isGuarded || isBehind)
        {
            return await RenewAloneAsync(call, id);
        }

        if (refused is not null)
        {
            return new ChangeOutcome(default, refused);
        }

        _traffic.Sample(call.Caller, isWrite: true);
        if (CanRenewInMemory(id))
        {
            KvResult? renewed = await _inMemory.AddAsync(id, call.Caller.Connection);
            if (renewed is not null)
            {
                return new ChangeOutcome(renewed.Value, Problem: null);
            }
        }

        return await _logged.AddAsync(id, call.Caller.Connection);
    }

    /// <summary>Ends a lease, and deletes its keys.</summary>
    public ValueTask<ChangeOutcome> RevokeAsync(ServiceCallContext call, long id)
    {
        call.Audit?.Lease = id;
        return EndAsync(call, new RevokeLeaseCommand(id), _ => id);
    }

    /// <summary>
    /// Proposes a command that may end a lease. The command does not name the lease's keys, so they are looked up: for
    /// the audit log, and to find out whether deleting them is long work.
    /// </summary>
    /// <param name="leaseIn">Returns the lease that the command would end in a state; 0 for none.</param>
    public async ValueTask<ChangeOutcome> EndAsync<TCommand>(
        ServiceCallContext call,
        TCommand command,
        Func<KvView, long> leaseIn
    )
        where TCommand : IKvCommand
    {
        if (call.Audit is not null)
        {
            await _permissions.TryCatchUpAsync();
        }

        KvLease? lease = View is { } view ? view.Table<LeasesView>().Find(leaseIn(view)) : null;
        long seats = RequestCost.SeatsOf(lease?.Keys.Count ?? 0);
        ChangeOutcome outcome = await _store.WriteAsync(call with { ExtraSeats = seats }, command);
        if (lease is not null && outcome.Problem is null or { Type.LeavesOutcomeUnknown: true })
        {
            call.Audit?.NoteKeysOf(lease, KeyAccess.Write);
        }

        return outcome;
    }

    /// <summary>How long a lease of a view lives without another renewal, in milliseconds.</summary>
    /// <remarks>
    /// Only the leader knows this for a lease that it renews in memory. If it does not respond, the result is the whole
    /// TTL, which the next leader would give the lease.
    /// </remarks>
    public async Task<long> RemainingMsAsync(ServiceCallContext call, KvView view, KvLease lease)
    {
        if (!lease.IsRenewedInMemory)
        {
            return view.RemainingMsOf(lease);
        }

        long? atLeaderMs = await _queries.AddAsync(lease.Id, call.Caller.Connection);
        return atLeaderMs ?? view.RemainingMsOf(lease);
    }

    /// <summary>
    /// Pairs leases with their <see cref="RemainingMsAsync"/>. It asks for one batch at a time, as the enumeration
    /// reaches it.
    /// </summary>
    public IEnumerable<(KvLease Lease, Task<long> RemainingMs)> WithRemainingTime(
        ServiceCallContext call,
        KvView view,
        IEnumerable<KvLease> leases
    ) =>
        leases
            .Chunk(RenewLeasesCommand.MaxCount)
            .SelectMany(batch => Array.ConvertAll(batch, lease => (lease, RemainingMsAsync(call, view, lease))));

    private static ChangeOutcome OutcomeOf(KvResult renewal) => new(renewal, OutcomeMapper.OfResult(renewal));

    /// <returns>
    /// The result of a renewal that the leader has noted; null if the lease must be renewed through the log.
    /// </returns>
    private static KvResult? Confirm(KvView view, long id, LeaseTime atLeader)
    {
        // If the times differ, the leader may have renewed an earlier lease with the same id.
        if (
            view.Table<LeasesView>().Find(id) is not { IsRenewable: true } lease
            || lease.RenewedMs != atLeader.LoggedMs
        )
        {
            return null;
        }

        return new KvResult(KvStatus.Done, view.Revision) { Lease = new LeaseGrant(id, lease.TtlMs) };
    }

    private ValueTask<RefusalReason> ConfirmReadAsync(long deadlineMs) =>
        _host.StartedReplica.ConfirmReadAsync(deadlineMs, ContinuationThread.EventLoop);

    private bool CanRenewInMemory(long id) =>
        !_isTooSlow && View?.Table<LeasesView>().Find(id) is { IsRenewedInMemory: true, IsRenewable: true };

    /// <returns>For each lease, its result; null if it must be renewed through the log.</returns>
    private async Task<KvResult?[]> RenewInMemoryAsync(long[] ids)
    {
        // The read shows that no newer leader existed when the renewals arrived, and brings every revocation before
        // them to this node.
        long deadlineMs = _host.Clock.NowMs + LeaseReport.ResponseTimeMs;
        Task<LeaseReport?> renewing = _host.StartedReplica.AskAboutLeasesAsync(ids, renews: true, deadlineMs).AsTask();
        bool isConfirmed = await ConfirmReadAsync(deadlineMs) == RefusalReason.None;
        LeaseReport? report = await renewing;
        KvView? view = View;
        bool isLate = _host.Clock.NowMs >= deadlineMs;
        _isTooSlow = isLate;

        // The leader's note counts only if it came in time, and from the term that the read has confirmed.
        if (isLate || !isConfirmed || view is null || report?.Term != _host.StartedReplica.Status.Term)
        {
            return new KvResult?[ids.Length];
        }

        return [.. ids.Zip(report.Leases, (id, atLeader) => Confirm(view, id, atLeader))];
    }

    private async Task<ChangeOutcome[]> RenewInLogAsync(long[] ids)
    {
        long quickUntilMs = _host.Clock.NowMs + LeaseReport.ResponseTimeMs;
        ChangeOutcome outcome = await _store.WriteAsync(OwnCall, new RenewLeasesCommand(ids));
        if (_host.Clock.NowMs < quickUntilMs)
        {
            _isTooSlow = false;
        }

        if (outcome.Problem is not null)
        {
            return Array.ConvertAll(ids, _ => new ChangeOutcome(default, outcome.Problem));
        }

        return [.. outcome.Result.Parts.Select(OutcomeOf)];
    }

    /// <summary>
    /// Renews a lease in an entry of its own, which carries the call's credential, idempotency key and fence.
    /// </summary>
    private async Task<ChangeOutcome> RenewAloneAsync(ServiceCallContext call, long id)
    {
        ChangeOutcome outcome = await _store.WriteAsync(call with { IsRenewal = true }, new RenewLeasesCommand([id]));
        return outcome.Problem is null ? OutcomeOf(outcome.Result.Parts[0]) : outcome;
    }

    private async Task<long?[]> QueryAsync(long[] ids)
    {
        LeaseReport? report = await _host.StartedReplica.AskAboutLeasesAsync(
            ids,
            renews: false,
            _host.Clock.NowMs + QueryTimeoutMs
        );
        if (report is null)
        {
            return new long?[ids.Length];
        }

        return [.. report.Leases.Select(lease => (long?)lease.RemainingMs)];
    }

    /// <returns>Null if the caller may renew the lease.</returns>
    private async ValueTask<Problem?> AuthorizeAsync(ServiceCallContext call, long id)
    {
        // A cluster that never had a user saves the round trip. In any other, authentication may have just been turned
        // on.
        bool hasNoUsers = _host.HasCaughtUp && _permissions.Rules?.Revision == 0;
        if (call.Caller.Account == AuthAccount.ClusterNumber || hasNoUsers)
        {
            return null;
        }

        Problem? unsure = await _catchingUp.AddAsync(id, call.Caller.Connection);
        return unsure ?? CheckRenewal(call.Caller, id);
    }

    private async Task<Problem?[]> CatchUpAsync(long[] ids)
    {
        RefusalReason reason = await ConfirmReadAsync(_host.Clock.NowMs + QueryTimeoutMs);

        // The first wait is short, so that a slow node can forward the renewal instead. Without a leader that would not
        // help, so wait for the election.
        if (reason == RefusalReason.NoLeader)
        {
            reason = await _host.StartedReplica.ConfirmReadAsync(_store.DeadlineOf(OwnCall));
        }

        Problem? unsure = OutcomeMapper.BeforeWrite(reason);
        return Array.ConvertAll(ids, _ => unsure);
    }

    private Problem? CheckRenewal(in Caller caller, long id)
    {
        if (View is not { } view)
        {
            return OutcomeMapper.Loading();
        }

        AccountPermissions granted = caller.PermissionsBy(view.Table<AuthView>(), _host);
        if (!granted.IsAuthenticated)
        {
            return Authorizer.LoginEnded();
        }

        if (view.Table<LeasesView>().Find(id) is not { } lease)
        {
            return OutcomeMapper.OfResult(new KvResult(KvStatus.LeaseNotFound, view.Revision));
        }

        return lease.MayBeControlledBy(caller.Account, granted) ? null : Authorizer.Refuse(isAuthenticated: true);
    }
}
