using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// The methods of etcd's v3 API. The methods contain no business logic; they only translate requests into service
/// calls.
/// </summary>
internal sealed class EtcdEndpoints(
    EtcdMethodMapper etcd,
    EtcdKvService keys,
    EtcdTxnService transactions,
    EtcdWatchService watches,
    EtcdLockService locks,
    EtcdElectionService elections,
    EtcdLeaseService leases,
    EtcdClusterService members,
    EtcdMaintenanceService maintenance,
    EtcdSnapshotService snapshots,
    EtcdAuthService auth
)
{
    /// <summary>
    /// The longest gRPC message that a node reads: the longest value, and room for its key and other fields.
    /// </summary>
    public const int MaxMessageBytes = HardLimits.MaxValueBytes + (2 * HardLimits.MaxKeyBytes);

    /// <summary>Registers the classes that implement etcd's services.</summary>
    public static void AddServices(IServiceCollection services)
    {
        services
            .AddSingleton<IErrorFormat, EtcdErrorFormat>()
            .AddSingleton<EtcdInterceptor>()
            .AddSingleton<JsonGateway>()
            .AddSingleton<EtcdMethodMapper>()
            .AddSingleton<MessageMemoryLimiter>()
            .AddSingleton<BoundedGzip>()
            .AddSingleton<GrpcHandler>();
        services
            .AddSingleton<EtcdKvService>()
            .AddSingleton<EtcdTxnService>()
            .AddSingleton<EtcdWatchService>()
            .AddSingleton<EtcdLeaseService>()
            .AddSingleton<EtcdLockService>()
            .AddSingleton<EtcdElectionService>()
            .AddSingleton<EtcdClusterService>()
            .AddSingleton<EtcdMaintenanceService>()
            .AddSingleton<EtcdSnapshotService>()
            .AddSingleton<EtcdAuthService>();
    }

    /// <summary>Maps all methods and <c>/version</c>.</summary>
    public void Map(IEndpointRouteBuilder routes)
    {
        etcd.Unary(EtcdMethods.Range, RequiredPermission.Keys, keys.RangeAsync, "/kv/range");
        etcd.ServerStream(EtcdMethods.RangeStream, RequiredPermission.Keys, keys.RangeStreamAsync)
            .WithPolicy(policy => policy with { IsLongRunning = false });
        etcd.Unary(EtcdMethods.Put, RequiredPermission.Keys, keys.PutAsync, "/kv/put");
        etcd.Unary(EtcdMethods.DeleteRange, RequiredPermission.Keys, keys.DeleteRangeAsync, "/kv/deleterange");
        etcd.Unary(EtcdMethods.Txn, RequiredPermission.Keys, transactions.TxnAsync, "/kv/txn");
        etcd.Unary(EtcdMethods.Compact, RequiredPermission.Settings, keys.CompactAsync, "/kv/compaction");
        etcd.DuplexStream(EtcdMethods.Watch, RequiredPermission.Keys, watches.WatchAsync, "/watch")
            .WithPolicy(policy => policy with { DefersAuthentication = true });

        etcd.Unary(EtcdMethods.Lock, RequiredPermission.Keys, locks.LockAsync, "/lock/lock").AsLongRunning();
        etcd.Unary(EtcdMethods.Unlock, RequiredPermission.Keys, locks.UnlockAsync, "/lock/unlock");
        etcd.Unary(EtcdMethods.Campaign, RequiredPermission.Keys, elections.CampaignAsync, "/election/campaign")
            .AsLongRunning();
        etcd.Unary(EtcdMethods.Proclaim, RequiredPermission.Keys, elections.ProclaimAsync, "/election/proclaim");
        etcd.Unary(EtcdMethods.Leader, RequiredPermission.Keys, elections.LeaderAsync, "/election/leader");
        etcd.ServerStream(EtcdMethods.Observe, RequiredPermission.Keys, elections.ObserveAsync, "/election/observe");
        etcd.Unary(EtcdMethods.Resign, RequiredPermission.Keys, elections.ResignAsync, "/election/resign");

        etcd.Unary(EtcdMethods.LeaseGrant, RequiredPermission.Authenticated, leases.GrantAsync, "/lease/grant");
        etcd.Unary(
            EtcdMethods.LeaseRevoke,
            RequiredPermission.Authenticated,
            leases.RevokeAsync,
            "/lease/revoke",
            "/kv/lease/revoke"
        );
        etcd.DuplexStream(
                EtcdMethods.LeaseKeepAlive,
                RequiredPermission.Authenticated,
                leases.KeepAliveAsync,
                "/lease/keepalive"
            )
            .WithPolicy(policy => policy with { IsKeepAlive = true });
        etcd.Unary(
            EtcdMethods.LeaseTimeToLive,
            RequiredPermission.Authenticated,
            leases.TimeToLiveAsync,
            "/lease/timetolive",
            "/kv/lease/timetolive"
        );
        etcd.Unary(
            EtcdMethods.LeaseLeases,
            RequiredPermission.Authenticated,
            leases.LeasesAsync,
            "/lease/leases",
            "/kv/lease/leases"
        );

        etcd.Unary(EtcdMethods.MemberList, RequiredPermission.Authenticated, members.ListAsync, "/cluster/member/list")
            .Needs(RequestKind.ClusterStatus);
        etcd.Unary(EtcdMethods.MemberAdd, RequiredPermission.Members, members.AddAsync, "/cluster/member/add");
        etcd.Unary(EtcdMethods.MemberRemove, RequiredPermission.Members, members.RemoveAsync, "/cluster/member/remove");
        etcd.Unary(EtcdMethods.MemberUpdate, RequiredPermission.Members, members.UpdateAsync, "/cluster/member/update");
        etcd.Unary(
            EtcdMethods.MemberPromote,
            RequiredPermission.Members,
            members.PromoteAsync,
            "/cluster/member/promote"
        );

        etcd.Unary(EtcdMethods.Status, RequiredPermission.None, maintenance.StatusAsync, "/maintenance/status")
            .Needs(RequestKind.ClusterStatus);
        etcd.Unary(EtcdMethods.Alarm, RequiredPermission.Authenticated, maintenance.AlarmAsync, "/maintenance/alarm")
            .Needs(RequestKind.ClusterStatus);
        etcd.Unary(
            EtcdMethods.Defragment,
            RequiredPermission.Settings,
            maintenance.DefragmentAsync,
            "/maintenance/defragment"
        );
        etcd.Unary(EtcdMethods.Hash, RequiredPermission.Snapshot, maintenance.HashAsync, "/maintenance/hash");
        etcd.Unary(EtcdMethods.HashKv, RequiredPermission.Snapshot, maintenance.HashKvAsync, "/maintenance/hashkv");
        etcd.ServerStream(
            EtcdMethods.Snapshot,
            RequiredPermission.Snapshot,
            snapshots.SnapshotAsync,
            "/maintenance/snapshot"
        );
        etcd.Unary(
            EtcdMethods.MoveLeader,
            RequiredPermission.Members,
            maintenance.MoveLeaderAsync,
            "/maintenance/transfer-leadership"
        );
        etcd.Unary(
            EtcdMethods.Downgrade,
            RequiredPermission.Settings,
            EtcdMaintenanceService.DowngradeAsync,
            "/maintenance/downgrade"
        );
        etcd.Unary(EtcdMethods.HealthCheck, RequiredPermission.None, maintenance.CheckHealthAsync).Needs(kind: null);

        AddAuthMethods();
        etcd.MapAll(routes);
        routes
            .MapGet("/version", maintenance.VersionAsync)
            .RequirePermission(RequiredPermission.None)
            .WithMetricName("etcd")
            .AsProbe(isOnMetricsPort: false);
    }

    private void AddAuthMethods()
    {
        etcd.Unary(EtcdMethods.Authenticate, RequiredPermission.None, auth.AuthenticateAsync, "/auth/authenticate");
        etcd.Unary(EtcdMethods.AuthStatus, RequiredPermission.None, auth.StatusAsync, "/auth/status");
        etcd.Unary(EtcdMethods.AuthEnable, RequiredPermission.Auth, auth.EnableAsync, "/auth/enable");
        etcd.Unary(EtcdMethods.AuthDisable, RequiredPermission.Auth, auth.DisableAsync, "/auth/disable");
        etcd.Unary(EtcdMethods.UserAdd, RequiredPermission.Auth, auth.AddUserAsync, "/auth/user/add");
        etcd.Unary(EtcdMethods.UserGet, RequiredPermission.Authenticated, auth.GetUserAsync, "/auth/user/get");
        etcd.Unary(EtcdMethods.UserList, RequiredPermission.Auth, auth.ListUsersAsync, "/auth/user/list");
        etcd.Unary(EtcdMethods.UserDelete, RequiredPermission.Auth, auth.DeleteUserAsync, "/auth/user/delete");
        etcd.Unary(
            EtcdMethods.UserChangePassword,
            RequiredPermission.Auth | RequiredPermission.OrSelf,
            auth.ChangePasswordAsync,
            "/auth/user/changepw"
        );
        etcd.Unary(EtcdMethods.UserGrantRole, RequiredPermission.Auth, auth.GrantRoleAsync, "/auth/user/grant");
        etcd.Unary(EtcdMethods.UserRevokeRole, RequiredPermission.Auth, auth.RevokeRoleAsync, "/auth/user/revoke");
        etcd.Unary(EtcdMethods.RoleAdd, RequiredPermission.Auth, auth.AddRoleAsync, "/auth/role/add");
        etcd.Unary(EtcdMethods.RoleGet, RequiredPermission.Authenticated, auth.GetRoleAsync, "/auth/role/get");
        etcd.Unary(EtcdMethods.RoleList, RequiredPermission.Auth, auth.ListRolesAsync, "/auth/role/list");
        etcd.Unary(EtcdMethods.RoleDelete, RequiredPermission.Auth, auth.DeleteRoleAsync, "/auth/role/delete");
        etcd.Unary(
            EtcdMethods.RoleGrantPermission,
            RequiredPermission.Auth,
            auth.GrantPermissionAsync,
            "/auth/role/grant"
        );
        etcd.Unary(
            EtcdMethods.RoleRevokePermission,
            RequiredPermission.Auth,
            auth.RevokePermissionAsync,
            "/auth/role/revoke"
        );
    }
}
