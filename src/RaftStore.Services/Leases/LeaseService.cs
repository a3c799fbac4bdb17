using RaftStore.Kv;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;

namespace RaftStore.Services.Leases;

/// <summary>Renews leases for every API. Grants and revocations are ordinary writes of the <see cref="KvService"/>. Thread-safe.</summary>
internal sealed class LeaseService(ReplicaHost host, KvService store, Authorizer permissions)
{
    private readonly LeaseRenewalBatcher _renewals = new(host.Time,
        async ids => await store.WriteAsync(new ServiceCallContext(Caller.Cluster, RequiredPermission.Authenticated), new RenewLeasesCommand(ids)));

    private KvView? View => host.StartedReplica.View;

    /// <summary>Restarts a lease's time to live.</summary>
    public async ValueTask<ChangeOutcome> RenewAsync(ServiceCallContext call, long id)
    {
        if (permissions.Rules is { IsEnabled: true } && (View is not { } view || CheckRenewal(call.Caller, view, id) is not null))
        {
            // Catch up first: this node may not yet know the lease or a newly granted permission.
            Problem? refused = OutcomeMapper.BeforeWrite(await host.StartedReplica.ConfirmReadAsync(store.DeadlineOf(call)))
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
            // Permissions are checked above and not by the state machine, so that one entry can renew the leases of many callers.
            return await _renewals.RenewAsync(id, call.Caller.Connection);
        }

        ChangeOutcome alone = await store.WriteAsync(call with { IsRenewal = true }, new RenewLeasesCommand([id]));
        return alone.Problem is null ? new ChangeOutcome(alone.Result.Parts[0], OutcomeMapper.OfResult(alone.Result.Parts[0])) : alone;
    }

    private Problem? CheckRenewal(in Caller caller, KvView view, long id)
    {
        AccountPermissions granted = caller.PermissionsBy(view.Table<AuthView>(), host.Time);
        return !granted.IsAuthenticated ? Authorizer.LoginEnded()
            : view.Table<LeasesView>().Find(id) is not { } lease ? OutcomeMapper.OfResult(new KvResult(KvStatus.LeaseNotFound, view.Revision, 0, 0, null))
            : lease.MayBeControlledBy(caller.Account, granted, view.Table<LocksView>().NameOf(id)) ? null : Authorizer.Refuse(isAuthenticated: true);
    }
}
