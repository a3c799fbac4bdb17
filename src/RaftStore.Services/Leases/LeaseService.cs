using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;

namespace RaftStore.Services.Leases;

/// <summary>Renews leases for every API, and reports their remaining time. Grants and revocations are ordinary writes of the <see cref="KvService"/>.
/// Thread-safe.</summary>
/// <remarks>Most renewals stay in the leader's memory (ADR 42). Whatever cannot be confirmed that way at once goes through the log, which also finds the reason
/// for a refusal.</remarks>
internal sealed class LeaseService
{
    /// <summary>How long a caller waits for the leader to tell a lease's remaining time, in milliseconds.</summary>
    private const int QueryTimeoutMs = 500;

    private readonly ReplicaHost _host;
    private readonly KvService _store;
    private readonly Authorizer _permissions;
    private readonly LeaseBatcher<KvResult?> _inMemory;
    private readonly LeaseBatcher<ChangeOutcome> _logged;
    private readonly LeaseBatcher<long?> _queries;

    /// <summary>True from a renewal in memory that took too long until a quick one through the log. A distant or lagging node would fail every time.</summary>
    private volatile bool _isTooSlow;

    public LeaseService(ReplicaHost host, KvService store, Authorizer permissions)
    {
        (_host, _store, _permissions) = (host, store, permissions);
        _inMemory = new(host.Time, gathers: true, RenewInMemoryAsync);
        _logged = new(host.Time, gathers: false, RenewInLogAsync);
        _queries = new(host.Time, gathers: false, QueryAsync);
    }

    private KvView? View => _host.StartedReplica.View;

    /// <summary>Restarts a lease's time to live.</summary>
    public async ValueTask<ChangeOutcome> RenewAsync(ServiceCallContext call, long id)
    {
        if (_permissions.Rules is { IsEnabled: true } && (View is not { } view || CheckRenewal(call.Caller, view, id) is not null))
        {
            // Catch up first: this node may not yet know the lease or a newly granted permission.
            Problem? refused = OutcomeMapper.BeforeWrite(await _host.StartedReplica.ConfirmReadAsync(_store.DeadlineOf(call)))
                ?? (View is { } newest ? CheckRenewal(call.Caller, newest, id) : OutcomeMapper.Loading());

            // If the request has an idempotency key or a fencing token, propose it even if the lease is gone. The request may be a retry, which must get its
            // original result.
            if (refused is not null && (refused.Type != ProblemType.LeaseNotFound || call.Guard is null))
            {
                return new ChangeOutcome(default, refused);
            }
        }

        if (call.Guard is null)
        {
            // Permissions are checked above and not by the state machine, so that one batch can renew the leases of many callers.
            // The node itself renews a lease when it hands a lock to its waiter.
            (int connection, bool isUrgent) = (call.Caller.Connection, call.Caller.Account == AuthAccount.ClusterNumber);
            bool triesMemory = !_isTooSlow && View?.Table<LeasesView>().Find(id) is { IsRenewedInMemory: true };
            return triesMemory && await _inMemory.AddAsync(id, connection, isUrgent) is { } renewed
                ? new ChangeOutcome(renewed, null) : await _logged.AddAsync(id, connection);
        }

        ChangeOutcome alone = await _store.WriteAsync(call with { IsRenewal = true }, new RenewLeasesCommand([id]));
        return alone.Problem is null ? new ChangeOutcome(alone.Result.Parts[0], OutcomeMapper.OfResult(alone.Result.Parts[0])) : alone;
    }

    /// <summary>How long a lease of a view lives without another renewal, in milliseconds.</summary>
    /// <remarks>Only the leader knows this for a lease that it renews in memory. If it does not respond, the result is the whole TTL, which the next leader
    /// would give the lease.</remarks>
    public async Task<long> RemainingMsAsync(ServiceCallContext call, KvView view, KvLease lease) =>
        (lease.IsRenewedInMemory ? await _queries.AddAsync(lease.Id, call.Caller.Connection) : null) ?? view.RemainingMsOf(lease);

    /// <summary>Pairs leases with their <see cref="RemainingMsAsync"/>. It asks for one batch at a time, as the enumeration reaches it.</summary>
    public IEnumerable<(KvLease Lease, Task<long> RemainingMs)> WithRemainingTime(ServiceCallContext call, KvView view, IEnumerable<KvLease> leases) =>
        leases.Chunk(RenewLeasesCommand.MaxCount).SelectMany(batch => Array.ConvertAll(batch, lease => (lease, RemainingMsAsync(call, view, lease))));

    /// <returns>For each lease, its result; null if it must be renewed through the log.</returns>
    private async Task<KvResult?[]> RenewInMemoryAsync(long[] ids)
    {
        // The read shows that no newer leader existed when the renewals arrived, and brings every revocation before them to this node.
        long deadlineMs = _host.Clock.NowMs + LeaseReport.ResponseTimeMs;
        Task<LeaseReport?> renewing = _host.StartedReplica.AskAboutLeasesAsync(ids, renews: true, deadlineMs).AsTask();
        bool isConfirmed = await _host.StartedReplica.ConfirmReadAsync(deadlineMs) == RefusalReason.None;
        LeaseReport? report = await renewing;
        KvView? view = View;
        _isTooSlow = _host.Clock.NowMs >= deadlineMs;
        if (!isConfirmed || view is null || report?.Term != _host.StartedReplica.Status.Term || _host.Clock.NowMs > deadlineMs)
        {
            return new KvResult?[ids.Length];
        }

        // If the times differ, the leader may have renewed an earlier lease with the same id.
        return [.. ids.Zip(report.Leases, (id, atLeader) => view.Table<LeasesView>().Find(id) is { } lease && lease.RenewedMs == atLeader.LoggedMs
            ? new KvResult(KvStatus.Done, view.Revision, 0, 0, null) { Lease = new LeaseGrant(id, lease.TtlMs) } : (KvResult?)null)];
    }

    private async Task<ChangeOutcome[]> RenewInLogAsync(long[] ids)
    {
        long slowMs = _host.Clock.NowMs + LeaseReport.ResponseTimeMs;
        ChangeOutcome outcome = await _store.WriteAsync(new ServiceCallContext(Caller.Cluster, RequiredPermission.Authenticated), new RenewLeasesCommand(ids));
        _isTooSlow &= _host.Clock.NowMs >= slowMs;
        return outcome.Problem is not null
            ? Array.ConvertAll(ids, _ => new ChangeOutcome(default, outcome.Problem))
            : [.. outcome.Result.Parts.Select(part => new ChangeOutcome(part, OutcomeMapper.OfResult(part)))];
    }

    private async Task<long?[]> QueryAsync(long[] ids) =>
        await _host.StartedReplica.AskAboutLeasesAsync(ids, renews: false, _host.Clock.NowMs + QueryTimeoutMs) is { } report
            ? [.. report.Leases.Select(lease => (long?)lease.RemainingMs)] : new long?[ids.Length];

    private Problem? CheckRenewal(in Caller caller, KvView view, long id)
    {
        AccountPermissions granted = caller.PermissionsBy(view.Table<AuthView>(), _host.Time);
        return !granted.IsAuthenticated ? Authorizer.LoginEnded()
            : view.Table<LeasesView>().Find(id) is not { } lease ? OutcomeMapper.OfResult(new KvResult(KvStatus.LeaseNotFound, view.Revision, 0, 0, null))
            : lease.MayBeControlledBy(caller.Account, granted, view.Table<LocksView>().NameOf(id)) ? null : Authorizer.Refuse(isAuthenticated: true);
    }
}
