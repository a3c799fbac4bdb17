using Grpc.Core;

namespace RaftStore.Etcd;

/// <summary>The methods of etcd's API, for its servers and clients.</summary>
internal static class EtcdMethods
{
    public static readonly Method<RangeRequest, RangeResponse> Range = Unary<RangeRequest, RangeResponse>("KV", "Range");
    public static readonly Method<RangeRequest, RangeStreamResponse> RangeStream =
        Of<RangeRequest, RangeStreamResponse>(MethodType.ServerStreaming, "KV", "RangeStream");
    public static readonly Method<PutRequest, PutResponse> Put = Unary<PutRequest, PutResponse>("KV", "Put");
    public static readonly Method<DeleteRangeRequest, DeleteRangeResponse> DeleteRange = Unary<DeleteRangeRequest, DeleteRangeResponse>("KV", "DeleteRange");
    public static readonly Method<TxnRequest, TxnResponse> Txn = Unary<TxnRequest, TxnResponse>("KV", "Txn");
    public static readonly Method<CompactionRequest, CompactionResponse> Compact = Unary<CompactionRequest, CompactionResponse>("KV", "Compact");

    public static readonly Method<WatchRequest, WatchResponse> Watch = Of<WatchRequest, WatchResponse>(MethodType.DuplexStreaming, "Watch", "Watch");

    public static readonly Method<LeaseGrantRequest, LeaseGrantResponse> LeaseGrant = Unary<LeaseGrantRequest, LeaseGrantResponse>("Lease", "LeaseGrant");
    public static readonly Method<LeaseRevokeRequest, LeaseRevokeResponse> LeaseRevoke = Unary<LeaseRevokeRequest, LeaseRevokeResponse>("Lease", "LeaseRevoke");
    public static readonly Method<LeaseKeepAliveRequest, LeaseKeepAliveResponse> LeaseKeepAlive =
        Of<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(MethodType.DuplexStreaming, "Lease", "LeaseKeepAlive");
    public static readonly Method<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse> LeaseTimeToLive =
        Unary<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>("Lease", "LeaseTimeToLive");
    public static readonly Method<LeaseLeasesRequest, LeaseLeasesResponse> LeaseLeases = Unary<LeaseLeasesRequest, LeaseLeasesResponse>("Lease", "LeaseLeases");

    public static readonly Method<MemberAddRequest, MemberAddResponse> MemberAdd = Unary<MemberAddRequest, MemberAddResponse>("Cluster", "MemberAdd");
    public static readonly Method<MemberIdRequest, MembersResponse> MemberRemove = Unary<MemberIdRequest, MembersResponse>("Cluster", "MemberRemove");
    public static readonly Method<MemberUpdateRequest, MembersResponse> MemberUpdate = Unary<MemberUpdateRequest, MembersResponse>("Cluster", "MemberUpdate");
    public static readonly Method<MemberListRequest, MembersResponse> MemberList = Unary<MemberListRequest, MembersResponse>("Cluster", "MemberList");
    public static readonly Method<MemberIdRequest, MembersResponse> MemberPromote = Unary<MemberIdRequest, MembersResponse>("Cluster", "MemberPromote");

    public static readonly Method<AlarmRequest, AlarmResponse> Alarm = Unary<AlarmRequest, AlarmResponse>("Maintenance", "Alarm");
    public static readonly Method<EmptyRequest, StatusResponse> Status = Unary<EmptyRequest, StatusResponse>("Maintenance", "Status");
    public static readonly Method<EmptyRequest, HeaderResponse> Defragment = Unary<EmptyRequest, HeaderResponse>("Maintenance", "Defragment");
    public static readonly Method<EmptyRequest, HashResponse> Hash = Unary<EmptyRequest, HashResponse>("Maintenance", "Hash");
    public static readonly Method<HashKvRequest, HashResponse> HashKv = Unary<HashKvRequest, HashResponse>("Maintenance", "HashKV");
    public static readonly Method<EmptyRequest, SnapshotResponse> Snapshot =
        Of<EmptyRequest, SnapshotResponse>(MethodType.ServerStreaming, "Maintenance", "Snapshot");
    public static readonly Method<MoveLeaderRequest, HeaderResponse> MoveLeader = Unary<MoveLeaderRequest, HeaderResponse>("Maintenance", "MoveLeader");
    public static readonly Method<DowngradeRequest, HeaderResponse> Downgrade = Unary<DowngradeRequest, HeaderResponse>("Maintenance", "Downgrade");

    public static readonly Method<LockRequest, LockResponse> Lock = Unary<LockRequest, LockResponse>("v3lockpb.Lock", "Lock");
    public static readonly Method<UnlockRequest, HeaderResponse> Unlock = Unary<UnlockRequest, HeaderResponse>("v3lockpb.Lock", "Unlock");

    public static readonly Method<CampaignRequest, CampaignResponse> Campaign = Unary<CampaignRequest, CampaignResponse>("v3electionpb.Election", "Campaign");
    public static readonly Method<ProclaimRequest, HeaderResponse> Proclaim = Unary<ProclaimRequest, HeaderResponse>("v3electionpb.Election", "Proclaim");
    public static readonly Method<LeaderRequest, LeaderResponse> Leader = Unary<LeaderRequest, LeaderResponse>("v3electionpb.Election", "Leader");
    public static readonly Method<LeaderRequest, LeaderResponse> Observe =
        Of<LeaderRequest, LeaderResponse>(MethodType.ServerStreaming, "v3electionpb.Election", "Observe");
    public static readonly Method<ResignRequest, HeaderResponse> Resign = Unary<ResignRequest, HeaderResponse>("v3electionpb.Election", "Resign");

    public static readonly Method<HealthCheckRequest, HealthCheckResponse> HealthCheck =
        Unary<HealthCheckRequest, HealthCheckResponse>("grpc.health.v1.Health", "Check");

    public static readonly Method<AuthenticateRequest, AuthenticateResponse> Authenticate =
        Unary<AuthenticateRequest, AuthenticateResponse>("Auth", "Authenticate");
    public static readonly Method<EmptyRequest, AuthStatusResponse> AuthStatus = Unary<EmptyRequest, AuthStatusResponse>("Auth", "AuthStatus");
    public static readonly Method<EmptyRequest, HeaderResponse> AuthEnable = Unary<EmptyRequest, HeaderResponse>("Auth", "AuthEnable");
    public static readonly Method<EmptyRequest, HeaderResponse> AuthDisable = Unary<EmptyRequest, HeaderResponse>("Auth", "AuthDisable");
    public static readonly Method<AuthNameRequest, HeaderResponse> UserAdd = Unary<AuthNameRequest, HeaderResponse>("Auth", "UserAdd");
    public static readonly Method<AuthNameRequest, AuthRolesResponse> UserGet = Unary<AuthNameRequest, AuthRolesResponse>("Auth", "UserGet");
    public static readonly Method<EmptyRequest, AuthUsersResponse> UserList = Unary<EmptyRequest, AuthUsersResponse>("Auth", "UserList");
    public static readonly Method<AuthNameRequest, HeaderResponse> UserDelete = Unary<AuthNameRequest, HeaderResponse>("Auth", "UserDelete");
    public static readonly Method<UserChangePasswordRequest, HeaderResponse> UserChangePassword =
        Unary<UserChangePasswordRequest, HeaderResponse>("Auth", "UserChangePassword");
    public static readonly Method<UserGrantRoleRequest, HeaderResponse> UserGrantRole = Unary<UserGrantRoleRequest, HeaderResponse>("Auth", "UserGrantRole");
    public static readonly Method<UserRevokeRoleRequest, HeaderResponse> UserRevokeRole =
        Unary<UserRevokeRoleRequest, HeaderResponse>("Auth", "UserRevokeRole");
    public static readonly Method<AuthNameRequest, HeaderResponse> RoleAdd = Unary<AuthNameRequest, HeaderResponse>("Auth", "RoleAdd");
    public static readonly Method<AuthRoleRequest, AuthRoleGetResponse> RoleGet = Unary<AuthRoleRequest, AuthRoleGetResponse>("Auth", "RoleGet");
    public static readonly Method<EmptyRequest, AuthRolesResponse> RoleList = Unary<EmptyRequest, AuthRolesResponse>("Auth", "RoleList");
    public static readonly Method<AuthRoleRequest, HeaderResponse> RoleDelete = Unary<AuthRoleRequest, HeaderResponse>("Auth", "RoleDelete");
    public static readonly Method<RoleGrantPermissionRequest, HeaderResponse> RoleGrantPermission =
        Unary<RoleGrantPermissionRequest, HeaderResponse>("Auth", "RoleGrantPermission");
    public static readonly Method<AuthRoleRequest, HeaderResponse> RoleRevokePermission =
        Unary<AuthRoleRequest, HeaderResponse>("Auth", "RoleRevokePermission");

    private static Method<TRequest, TResponse> Unary<TRequest, TResponse>(string service, string name)
        where TRequest : class, new()
        where TResponse : class, new()
        => Of<TRequest, TResponse>(MethodType.Unary, service, name);

    /// <summary>Describes a gRPC method.</summary>
    /// <param name="service">The service name, prefixed with its package unless the package is <c>etcdserverpb</c>.</param>
    private static Method<TRequest, TResponse> Of<TRequest, TResponse>(MethodType type, string service, string name)
        where TRequest : class, new()
        where TResponse : class, new()
        => new(type, service.Contains('.') ? service : $"etcdserverpb.{service}", name, EtcdMarshaller<TRequest>.Instance, EtcdMarshaller<TResponse>.Instance);
}
