using Grpc.AspNetCore.Server.Model;
using RaftStore.Cluster.Settings;
using RaftStore.Etcd;
using RaftStore.Server.Api.Etcd.Backups;
using RaftStore.Server.Api.Http;
using RaftStore.Server.Middleware;
using RaftStore.Services.Accounts;
using RaftStore.Services.Auth;
using RaftStore.Services.Backup;
using RaftStore.Services.Keys;
using RaftStore.Services.Leases;
using RaftStore.Services.Members;
using RaftStore.Services.Status;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Api.Etcd;

/// <summary>The API of etcd 3, for its clients. It has no rules of its own: it translates requests for <see cref="KvService"/>.</summary>
internal sealed class EtcdApi : IServiceMethodProvider<EtcdApi>
{
    private readonly CallGuard _guard;
    private readonly EtcdMethod[] _methods;

    /// <summary>Serves the node that <paramref name="host"/> runs.</summary>
    public EtcdApi(NodeService host, KvService store, MemberService membership, AuthService auth, BackupService backups, Passwords passwords,
        WatchService watches, LeaseService leases, BodyReader bodies, ServerSettings settings)
    {
        _guard = new CallGuard(host, settings);
        if (!settings.ServesEtcd)
        {
            (_methods, Routes) = ([], []);
            return;
        }

        EtcdMaintenanceService maintenance = new(host, store, membership, settings);
        _methods =
        [
            .. Data(host, store, watches, _guard, settings), .. Leases(host, store, leases, settings), .. Members(host, store, membership, settings),
            .. Maintenance(maintenance, new SnapshotCall(host, backups, maintenance.ClusterVersion)), .. Auth(new EtcdAuthService(host, auth, passwords)),
        ];
        JsonGateway gateway = new(store, bodies, _guard);
        Routes =
        [
            .. _methods.SelectMany(method => method.ToRoutes(gateway)),
            new ApiRoute("etcd", "/version", "GET", Needs.Nothing, RequiredPermission.None, maintenance.VersionAsync) { IsProbe = true },
        ];
    }

    /// <summary>Its routes.</summary>
    public IReadOnlyList<ApiRoute> Routes { get; }

    /// <summary>Called when a gRPC call begins to arrive.</summary>
    public void Begin(HttpContext context, in ApiRequest request)
        => _guard.Memory.Watch(context, isPublic: request.Route.Permission == RequiredPermission.None || request.Caller.Refusal is not null);

    /// <inheritdoc/>
    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<EtcdApi> context)
    {
        foreach (EtcdMethod method in _methods)
        {
            method.AddTo(context, _guard);
        }
    }

    private static EtcdMethod[] Data(NodeService host, KvService store, WatchService watching, CallGuard guard, ServerSettings settings)
    {
        EtcdKvService keys = new(host, store);
        EtcdTxnService transactions = new(host, store);
        QueueCalls queues = new(host, store, watching, keys, transactions, guard.Stopping);
        EtcdWatchService watches = new(host, store, watching, guard.Memory, TimeSpan.FromMilliseconds(settings.EtcdProgressMs));
        return
        [
            new UnaryMethod<RangeRequest, RangeResponse>(EtcdMethods.Range, RequiredPermission.Keys, keys.RangeAsync, "/kv/range"),
            new StreamMethod<RangeRequest, RangeStreamResponse>(EtcdMethods.RangeStream, RequiredPermission.Keys, keys.RangeStreamAsync) { IsLongRunning = false },
            new UnaryMethod<PutRequest, PutResponse>(EtcdMethods.Put, RequiredPermission.Keys, keys.PutAsync, "/kv/put"),
            new UnaryMethod<DeleteRangeRequest, DeleteRangeResponse>(EtcdMethods.DeleteRange, RequiredPermission.Keys, keys.DeleteRangeAsync, "/kv/deleterange"),
            new UnaryMethod<TxnRequest, TxnResponse>(EtcdMethods.Txn, RequiredPermission.Keys, transactions.TxnAsync, "/kv/txn"),
            new UnaryMethod<CompactionRequest, CompactionResponse>(EtcdMethods.Compact, RequiredPermission.Settings, keys.CompactAsync, "/kv/compaction"),
            new StreamMethod<WatchRequest, WatchResponse>(EtcdMethods.Watch, RequiredPermission.Keys, watches.WatchAsync, "/watch") { AdmitsStrangers = true },
            new UnaryMethod<LockRequest, LockResponse>(EtcdMethods.Lock, RequiredPermission.Keys, queues.LockAsync, "/lock/lock") { IsLongRunning = true },
            new UnaryMethod<UnlockRequest, HeaderResponse>(EtcdMethods.Unlock, RequiredPermission.Keys, queues.UnlockAsync, "/lock/unlock"),
            new UnaryMethod<CampaignRequest, CampaignResponse>(EtcdMethods.Campaign, RequiredPermission.Keys, queues.CampaignAsync, "/election/campaign")
            {
                IsLongRunning = true,
            },
            new UnaryMethod<ProclaimRequest, HeaderResponse>(EtcdMethods.Proclaim, RequiredPermission.Keys, queues.ProclaimAsync, "/election/proclaim"),
            new UnaryMethod<LeaderRequest, LeaderResponse>(EtcdMethods.Leader, RequiredPermission.Keys, queues.LeaderAsync, "/election/leader"),
            new StreamMethod<LeaderRequest, LeaderResponse>(EtcdMethods.Observe, RequiredPermission.Keys, queues.ObserveAsync, "/election/observe"),
            new UnaryMethod<ResignRequest, HeaderResponse>(EtcdMethods.Resign, RequiredPermission.Keys, queues.ResignAsync, "/election/resign"),
        ];
    }

    private static EtcdMethod[] Leases(NodeService host, KvService store, LeaseService renewals, ServerSettings settings)
    {
        EtcdLeaseService leases = new(host, store, renewals, settings);
        return
        [
            new UnaryMethod<LeaseGrantRequest, LeaseGrantResponse>(EtcdMethods.LeaseGrant, RequiredPermission.Authenticated, leases.GrantAsync, "/lease/grant"),
            new UnaryMethod<LeaseRevokeRequest, LeaseRevokeResponse>(
                EtcdMethods.LeaseRevoke, RequiredPermission.Authenticated, leases.RevokeAsync, "/lease/revoke", "/kv/lease/revoke"),
            new StreamMethod<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(EtcdMethods.LeaseKeepAlive, RequiredPermission.Authenticated, leases.KeepAliveAsync, "/lease/keepalive"),
            new UnaryMethod<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>(
                EtcdMethods.LeaseTimeToLive, RequiredPermission.Authenticated, leases.TimeToLiveAsync, "/lease/timetolive", "/kv/lease/timetolive"),
            new UnaryMethod<LeaseLeasesRequest, LeaseLeasesResponse>(
                EtcdMethods.LeaseLeases, RequiredPermission.Authenticated, leases.LeasesAsync, "/lease/leases", "/kv/lease/leases"),
        ];
    }

    private static EtcdMethod[] Members(NodeService host, KvService store, MemberService membership, ServerSettings settings)
    {
        EtcdClusterService members = new(host, store, membership, usesTls: settings.PeerTls is not null);
        return
        [
            new UnaryMethod<MemberListRequest, MembersResponse>(EtcdMethods.MemberList, RequiredPermission.Authenticated, members.ListAsync, "/cluster/member/list"),
            new UnaryMethod<MemberAddRequest, MemberAddResponse>(EtcdMethods.MemberAdd, RequiredPermission.Members, members.AddAsync, "/cluster/member/add"),
            new UnaryMethod<MemberIdRequest, MembersResponse>(EtcdMethods.MemberRemove, RequiredPermission.Members, members.RemoveAsync, "/cluster/member/remove"),
            new UnaryMethod<MemberUpdateRequest, MembersResponse>(EtcdMethods.MemberUpdate, RequiredPermission.Members, members.UpdateAsync, "/cluster/member/update"),
            new UnaryMethod<MemberIdRequest, MembersResponse>(EtcdMethods.MemberPromote, RequiredPermission.Members, members.PromoteAsync, "/cluster/member/promote"),
        ];
    }

    private static EtcdMethod[] Maintenance(EtcdMaintenanceService maintenance, SnapshotCall snapshots)
    {
        return
        [
            new UnaryMethod<EmptyRequest, StatusResponse>(
                EtcdMethods.Status, RequiredPermission.None, maintenance.StatusAsync, "/maintenance/status") { Needs = Needs.Cluster },
            new UnaryMethod<AlarmRequest, AlarmResponse>(
                EtcdMethods.Alarm, RequiredPermission.Authenticated, maintenance.AlarmAsync, "/maintenance/alarm") { Needs = Needs.Cluster },
            new UnaryMethod<EmptyRequest, HeaderResponse>(EtcdMethods.Defragment, RequiredPermission.Settings, maintenance.DefragmentAsync, "/maintenance/defragment"),
            new UnaryMethod<EmptyRequest, HashResponse>(EtcdMethods.Hash, RequiredPermission.Snapshot, maintenance.HashAsync, "/maintenance/hash"),
            new UnaryMethod<HashKvRequest, HashResponse>(EtcdMethods.HashKv, RequiredPermission.Snapshot, maintenance.HashKvAsync, "/maintenance/hashkv"),
            new StreamMethod<EmptyRequest, SnapshotResponse>(EtcdMethods.Snapshot, RequiredPermission.Snapshot, snapshots.SnapshotAsync, "/maintenance/snapshot"),
            new UnaryMethod<MoveLeaderRequest, HeaderResponse>(
                EtcdMethods.MoveLeader, RequiredPermission.Members, maintenance.MoveLeaderAsync, "/maintenance/transfer-leadership"),
            new UnaryMethod<DowngradeRequest, HeaderResponse>(EtcdMethods.Downgrade, RequiredPermission.Settings, EtcdMaintenanceService.DowngradeAsync, "/maintenance/downgrade"),
            new UnaryMethod<HealthCheckRequest, HealthCheckResponse>(
                EtcdMethods.HealthCheck, RequiredPermission.None, maintenance.CheckHealthAsync) { Needs = Needs.Nothing },
        ];
    }

    private static EtcdMethod[] Auth(EtcdAuthService auth) =>
    [
        new UnaryMethod<AuthenticateRequest, AuthenticateResponse>(EtcdMethods.Authenticate, RequiredPermission.None, auth.AuthenticateAsync, "/auth/authenticate"),
        new UnaryMethod<EmptyRequest, AuthStatusResponse>(EtcdMethods.AuthStatus, RequiredPermission.None, auth.StatusAsync, "/auth/status"),
        new UnaryMethod<EmptyRequest, HeaderResponse>(EtcdMethods.AuthEnable, RequiredPermission.Auth, auth.EnableAsync, "/auth/enable"),
        new UnaryMethod<EmptyRequest, HeaderResponse>(EtcdMethods.AuthDisable, RequiredPermission.Auth, auth.DisableAsync, "/auth/disable"),
        new UnaryMethod<AuthNameRequest, HeaderResponse>(EtcdMethods.UserAdd, RequiredPermission.Auth, auth.AddUserAsync, "/auth/user/add"),
        new UnaryMethod<AuthNameRequest, AuthRolesResponse>(EtcdMethods.UserGet, RequiredPermission.Authenticated, auth.GetUserAsync, "/auth/user/get"),
        new UnaryMethod<EmptyRequest, AuthUsersResponse>(EtcdMethods.UserList, RequiredPermission.Auth, auth.ListUsersAsync, "/auth/user/list"),
        new UnaryMethod<AuthNameRequest, HeaderResponse>(EtcdMethods.UserDelete, RequiredPermission.Auth, auth.DeleteUserAsync, "/auth/user/delete"),
        new UnaryMethod<UserChangePasswordRequest, HeaderResponse>(
            EtcdMethods.UserChangePassword, RequiredPermission.Auth | RequiredPermission.OrSelf, auth.ChangePasswordAsync, "/auth/user/changepw"),
        new UnaryMethod<UserGrantRoleRequest, HeaderResponse>(EtcdMethods.UserGrantRole, RequiredPermission.Auth, auth.GrantRoleAsync, "/auth/user/grant"),
        new UnaryMethod<UserRevokeRoleRequest, HeaderResponse>(EtcdMethods.UserRevokeRole, RequiredPermission.Auth, auth.RevokeRoleAsync, "/auth/user/revoke"),
        new UnaryMethod<AuthNameRequest, HeaderResponse>(EtcdMethods.RoleAdd, RequiredPermission.Auth, auth.AddRoleAsync, "/auth/role/add"),
        new UnaryMethod<AuthRoleRequest, AuthRoleGetResponse>(EtcdMethods.RoleGet, RequiredPermission.Authenticated, auth.GetRoleAsync, "/auth/role/get"),
        new UnaryMethod<EmptyRequest, AuthRolesResponse>(EtcdMethods.RoleList, RequiredPermission.Auth, auth.ListRolesAsync, "/auth/role/list"),
        new UnaryMethod<AuthRoleRequest, HeaderResponse>(EtcdMethods.RoleDelete, RequiredPermission.Auth, auth.DeleteRoleAsync, "/auth/role/delete"),
        new UnaryMethod<RoleGrantPermissionRequest, HeaderResponse>(EtcdMethods.RoleGrantPermission, RequiredPermission.Auth, auth.GrantPermissionAsync, "/auth/role/grant"),
        new UnaryMethod<AuthRoleRequest, HeaderResponse>(EtcdMethods.RoleRevokePermission, RequiredPermission.Auth, auth.RevokePermissionAsync, "/auth/role/revoke"),
    ];
}
