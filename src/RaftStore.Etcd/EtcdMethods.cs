using Grpc.Core;

namespace RaftStore.Etcd;

/// <summary>The methods of etcd's API, for its servers and clients.</summary>
internal static class EtcdMethods
{
    public static readonly EtcdRpc<RangeRequest, RangeResponse> Range = new("KV", "Range");
    public static readonly EtcdRpc<RangeRequest, RangeStreamResponse> RangeStream = new(
        "KV",
        "RangeStream",
        MethodType.ServerStreaming
    );
    public static readonly EtcdRpc<PutRequest, PutResponse> Put = new("KV", "Put");
    public static readonly EtcdRpc<DeleteRangeRequest, DeleteRangeResponse> DeleteRange = new("KV", "DeleteRange");
    public static readonly EtcdRpc<TxnRequest, TxnResponse> Txn = new("KV", "Txn");
    public static readonly EtcdRpc<CompactionRequest, CompactionResponse> Compact = new("KV", "Compact");

    public static readonly EtcdRpc<WatchRequest, WatchResponse> Watch = new(
        "Watch",
        "Watch",
        MethodType.DuplexStreaming
    );

    public static readonly EtcdRpc<LeaseGrantRequest, LeaseGrantResponse> LeaseGrant = new("Lease", "LeaseGrant");
    public static readonly EtcdRpc<LeaseRevokeRequest, LeaseRevokeResponse> LeaseRevoke = new("Lease", "LeaseRevoke");
    public static readonly EtcdRpc<LeaseKeepAliveRequest, LeaseKeepAliveResponse> LeaseKeepAlive = new(
        "Lease",
        "LeaseKeepAlive",
        MethodType.DuplexStreaming
    );
    public static readonly EtcdRpc<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse> LeaseTimeToLive = new(
        "Lease",
        "LeaseTimeToLive"
    );
    public static readonly EtcdRpc<LeaseLeasesRequest, LeaseLeasesResponse> LeaseLeases = new("Lease", "LeaseLeases");

    public static readonly EtcdRpc<MemberAddRequest, MemberAddResponse> MemberAdd = new("Cluster", "MemberAdd");
    public static readonly EtcdRpc<MemberIdRequest, MembersResponse> MemberRemove = new("Cluster", "MemberRemove");
    public static readonly EtcdRpc<MemberUpdateRequest, MembersResponse> MemberUpdate = new("Cluster", "MemberUpdate");
    public static readonly EtcdRpc<MemberListRequest, MembersResponse> MemberList = new("Cluster", "MemberList");
    public static readonly EtcdRpc<MemberIdRequest, MembersResponse> MemberPromote = new("Cluster", "MemberPromote");

    public static readonly EtcdRpc<AlarmRequest, AlarmResponse> Alarm = new("Maintenance", "Alarm");
    public static readonly EtcdRpc<EmptyRequest, StatusResponse> Status = new("Maintenance", "Status");
    public static readonly EtcdRpc<EmptyRequest, HeaderResponse> Defragment = new("Maintenance", "Defragment");
    public static readonly EtcdRpc<EmptyRequest, HashResponse> Hash = new("Maintenance", "Hash");
    public static readonly EtcdRpc<HashKvRequest, HashResponse> HashKv = new("Maintenance", "HashKV");
    public static readonly EtcdRpc<EmptyRequest, SnapshotResponse> Snapshot = new(
        "Maintenance",
        "Snapshot",
        MethodType.ServerStreaming
    );
    public static readonly EtcdRpc<MoveLeaderRequest, HeaderResponse> MoveLeader = new("Maintenance", "MoveLeader");
    public static readonly EtcdRpc<DowngradeRequest, HeaderResponse> Downgrade = new("Maintenance", "Downgrade");

    public static readonly EtcdRpc<LockRequest, LockResponse> Lock = new("v3lockpb.Lock", "Lock");
    public static readonly EtcdRpc<UnlockRequest, HeaderResponse> Unlock = new("v3lockpb.Lock", "Unlock");

    public static readonly EtcdRpc<CampaignRequest, CampaignResponse> Campaign = new(
        "v3electionpb.Election",
        "Campaign"
    );
    public static readonly EtcdRpc<ProclaimRequest, HeaderResponse> Proclaim = new("v3electionpb.Election", "Proclaim");
    public static readonly EtcdRpc<LeaderRequest, LeaderResponse> Leader = new("v3electionpb.Election", "Leader");
    public static readonly EtcdRpc<LeaderRequest, LeaderResponse> Observe = new(
        "v3electionpb.Election",
        "Observe",
        MethodType.ServerStreaming
    );
    public static readonly EtcdRpc<ResignRequest, HeaderResponse> Resign = new("v3electionpb.Election", "Resign");

    public static readonly EtcdRpc<HealthCheckRequest, HealthCheckResponse> HealthCheck = new(
        "grpc.health.v1.Health",
        "Check"
    );

    public static readonly EtcdRpc<AuthenticateRequest, AuthenticateResponse> Authenticate = new(
        "Auth",
        "Authenticate"
    );
    public static readonly EtcdRpc<EmptyRequest, AuthStatusResponse> AuthStatus = new("Auth", "AuthStatus");
    public static readonly EtcdRpc<EmptyRequest, HeaderResponse> AuthEnable = new("Auth", "AuthEnable");
    public static readonly EtcdRpc<EmptyRequest, HeaderResponse> AuthDisable = new("Auth", "AuthDisable");
    public static readonly EtcdRpc<AuthNameRequest, HeaderResponse> UserAdd = new("Auth", "UserAdd");
    public static readonly EtcdRpc<AuthNameRequest, AuthRolesResponse> UserGet = new("Auth", "UserGet");
    public static readonly EtcdRpc<EmptyRequest, AuthUsersResponse> UserList = new("Auth", "UserList");
    public static readonly EtcdRpc<AuthNameRequest, HeaderResponse> UserDelete = new("Auth", "UserDelete");
    public static readonly EtcdRpc<UserChangePasswordRequest, HeaderResponse> UserChangePassword = new(
        "Auth",
        "UserChangePassword"
    );
    public static readonly EtcdRpc<UserGrantRoleRequest, HeaderResponse> UserGrantRole = new("Auth", "UserGrantRole");
    public static readonly EtcdRpc<UserRevokeRoleRequest, HeaderResponse> UserRevokeRole = new(
        "Auth",
        "UserRevokeRole"
    );
    public static readonly EtcdRpc<AuthNameRequest, HeaderResponse> RoleAdd = new("Auth", "RoleAdd");
    public static readonly EtcdRpc<AuthRoleRequest, AuthRoleGetResponse> RoleGet = new("Auth", "RoleGet");
    public static readonly EtcdRpc<EmptyRequest, AuthRolesResponse> RoleList = new("Auth", "RoleList");
    public static readonly EtcdRpc<AuthRoleRequest, HeaderResponse> RoleDelete = new("Auth", "RoleDelete");
    public static readonly EtcdRpc<RoleGrantPermissionRequest, HeaderResponse> RoleGrantPermission = new(
        "Auth",
        "RoleGrantPermission"
    );
    public static readonly EtcdRpc<AuthRoleRequest, HeaderResponse> RoleRevokePermission = new(
        "Auth",
        "RoleRevokePermission"
    );
}

/// <summary>A method of etcd's API, with the marshallers of its messages.</summary>
/// <param name="service">The service's name. Without a package, it is in <c>etcdserverpb</c>.</param>
internal sealed class EtcdRpc<TRequest, TResponse>(string service, string name, MethodType type = MethodType.Unary)
    : Method<TRequest, TResponse>(
        type,
        service.Contains('.') ? service : $"etcdserverpb.{service}",
        name,
        EtcdMarshaller<TRequest>.Instance,
        EtcdMarshaller<TResponse>.Instance
    )
    where TRequest : class, new()
    where TResponse : class, new();
