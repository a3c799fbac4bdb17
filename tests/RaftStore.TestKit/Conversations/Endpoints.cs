using System.Buffers;
using System.Text;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.TestKit.Conversations;

/// <summary>
/// An endpoint, with the template of a request. <see cref="Request"/> fills in <c>$n</c>, <c>$value</c> and
/// <c>$timeout</c>, and encodes what is in angle brackets as base64.
/// </summary>
/// <param name="ToProtobuf">Converts the body of a gRPC method from JSON; null for other endpoints.</param>
internal sealed record Endpoint(
    string Method,
    string Target,
    string Body,
    Func<string, byte[]>? ToProtobuf = null,
    bool IsDuplex = false
)
{
    public bool IsGrpc => ToProtobuf is not null;

    /// <summary>
    /// As in etcd, the JSON gateway returns 500 for ordinary errors of locks and elections, such as "no leader". A real
    /// failure of theirs still shows in the node's log.
    /// </summary>
    public bool Returns500ByDesign => Target.Split('/') is [_, "v3" or "v3beta", "lock" or "election", _];

    public override string ToString() => $"{Method} {Target}";
}

/// <summary>A request for every endpoint; a test fails if one is missing. None harms the cluster: they name members and
/// users that do not exist or matter.
/// </summary>
internal static class Endpoints
{
    /// <summary>
    /// The lengths of the values of <c>read/0</c>, <c>read/1</c> and so on, which no request changes.
    /// </summary>
    public static readonly int[] ValueBytes = [10, 20_000, 200_000, 1_000_000];

    /// <summary>Those that anybody can reach.</summary>
    private static readonly Endpoint[][] Public =
    [
        Get("/", "/ui", "/ui/vendor/uplot/uplot.js", "/v1/auth", "/v1/auth/sign-on"),
        Get("/version", "/health", "/livez", "/readyz", "/livez/serializable_read", "/readyz/linearizable_read"),
        Http("POST", "/v1/auth/login", """{"user":"user","password":"secret"}"""),
        [.. Http("POST", "/v1/auth/sign-on/start", "{}"), .. Http("POST", "/v1/auth/sign-on/finish", "{}")],
        Etcd(EtcdMethods.Authenticate, """{"name":"user","password":"secret"}""", "auth/authenticate"),
        Etcd(EtcdMethods.AuthStatus, "{}", "auth/status"),
        Etcd(EtcdMethods.Status, "{}", "maintenance/status"),
        [new("POST", EtcdMethods.HealthCheck.FullName, "{}", _ => [])],
    ];

    /// <summary>Those whose requests or responses are large.</summary>
    private static readonly Endpoint[][] Large =
    [
        Get("/v1/kv/read/$n", "/v1/kv?prefix=read/"),
        Get("/v1/snapshot", "/v1/changes?prefix=write/", "/v1/diff?prefix=write/&from=1s"),
        [.. Http("PUT", "/v1/kv/write/$n?prev=true", "$value"), .. Http("PUT", "/v1/kv?key=write/$n", "$value")],
        Http(
            "POST",
            "/v1/txn",
            """{"success":[{"put":{"key":"<write/$n>","value":"$value"}},{"get":{"key":"<read/$n>"}}]}"""
        ),
        Etcd(EtcdMethods.Range, """{"key":"<read/$n>"}""", "kv/range"),
        Etcd(EtcdMethods.RangeStream, """{"key":"<read/>","range_end":"<read0>"}"""),
        Etcd(EtcdMethods.Put, """{"key":"<write/$n>","value":"$value","prev_kv":true}""", "kv/put"),
        Etcd(
            EtcdMethods.Txn,
            """{"success":[{"request_put":{"key":"<write/$n>","value":"$value"}},{"request_range":{"key":"<read/$n>"}}]}""",
            "kv/txn"
        ),
        Etcd(EtcdMethods.Snapshot, "{}", "maintenance/snapshot"),
    ];

    /// <summary>Those that wait.</summary>
    private static readonly Endpoint[][] Waiting =
    [
        Http("GET", "/v1/watch?prefix=write/&progress=$timeout"),
        Get("/v1/watch?prefix=read/&from_revision=1", "/v1/kv/read/$n?consistency=stale&min_revision=999999999"),
        Http("POST", "/v1/locks/lock$n", """{"ttl":"3s","wait":"$timeout"}"""),
        Etcd(
            EtcdMethods.Watch,
            """{"create_request":{"key":"<write/>","range_end":"<write0>","prev_kv":true}}""",
            "watch"
        ),
        Etcd(EtcdMethods.LeaseKeepAlive, """{"ID":"1$n"}""", "lease/keepalive"),
        Etcd(EtcdMethods.Lock, """{"name":"<lock$n>"}""", "lock/lock"),
        Etcd(EtcdMethods.Campaign, """{"name":"<election>","lease":"1$n","value":"$value"}""", "election/campaign"),
        Etcd(EtcdMethods.Observe, """{"name":"<election>"}""", "election/observe"),
    ];

    private static readonly Endpoint[][] Others =
    [
        Get(
            "/v1/prefixes",
            "/v1/prefixes/largest",
            "/v1/revision",
            "/v1/deletion?prefix=write/",
            "/v1/revert?prefix=write/&to=1s",
            "/v1/quotas",
            "/v1/retentions"
        ),
        Get("/v1/leases", "/v1/leases/1$n", "/v1/locks", "/v1/locks/lock$n"),
        Get("/v1/backups", "/v1/cluster", "/v1/cluster/settings", "/v1/status", "/v1/events", "/v1/traffic"),
        Get("/v1/log", "/ui/api/cluster", "/ui/api/events", "/ui/api/traffic"),
        Get("/metrics", "/openapi.json"),
        Get("/v1/auth/users", "/v1/auth/roles", "/v1/auth/tokens", "/v1/auth/issuers", "/v1/auth/access"),
        Http("DELETE", "/v1/kv/write/$n"),
        Http("DELETE", "/v1/kv?prefix=write/"),
        Http("POST", "/v1/increment?key=counter", "{}"),
        Http("POST", "/v1/revert?prefix=write/", """{"to":"1s"}"""),
        Http("POST", "/v1/leases", """{"ttl":"2s"}"""),
        Http("DELETE", "/v1/leases/1$n"),
        Http("POST", "/v1/leases/1$n/keepalive"),
        Http("POST", "/v1/sessions"),
        Http("DELETE", "/v1/locks/lock$n?token=1"),
        Http("POST", "/v1/compact", """{"revision":1}"""),
        Http("POST", "/v1/revision/bump", """{"above":2}"""),
        Http("PATCH", "/v1/cluster/settings", """{"historyAge":"10m"}"""),
        Http("PUT", "/v1/retentions", """{"prefix":"write/","ageMs":3600000,"maxBytes":65536}"""),
        Http("DELETE", "/v1/retentions?prefix=write/"),
        Http("PUT DELETE", "/v1/quotas?prefix=other/", """{"maxKeys":1000}"""),
        Http("POST", "/v1/cluster/members", """{"name":"n1","peer":"127.0.0.1:1"}"""),
        Http("PATCH DELETE", "/v1/cluster/members/other", """{"peer":"127.0.0.1:1"}"""),
        Http("POST", "/v1/cluster/members/other/promote"),
        Http("POST", "/v1/cluster/members/other/replace", """{"name":"other","peer":"127.0.0.1:1"}"""),
        Http("POST", "/v1/cluster/transfer", """{"to":"n$n"}"""),
        Http("POST", "/v1/cluster/finalize", "{}"),
        Http("POST", "/v1/auth/enable"),
        Http("POST", "/v1/auth/logout"),
        Http("GET HEAD PUT DELETE", "/v1/auth/users/other", """{"roles":[]}"""),
        Http("GET HEAD PUT DELETE", "/v1/auth/roles/other", """{"permissions":[]}"""),
        Http("POST", "/v1/auth/tokens", """{"name":"other","roles":["user"],"ttl":"1m"}"""),
        Http("DELETE", "/v1/auth/tokens/other"),
        Http("DELETE", "/v1/auth/issuers/other"),
        Http("GET HEAD POST DELETE", "/v1/faults", "{}"),
        Http("GET", "/ui/proxy/n$n/v1/status"),
        Http("POST DELETE", "/ui/proxy/n$n/v1/faults", "{}"),
        Etcd(EtcdMethods.DeleteRange, """{"key":"<write/$n>","prev_kv":true}""", "kv/deleterange"),
        Etcd(EtcdMethods.Compact, """{"revision":1}""", "kv/compaction"),
        Etcd(EtcdMethods.Unlock, """{"key":"<lock$n/a>"}""", "lock/unlock"),
        Etcd(
            EtcdMethods.Proclaim,
            """{"leader":{"name":"<election>","key":"<election/a>"},"value":"$value"}""",
            "election/proclaim"
        ),
        Etcd(EtcdMethods.Leader, """{"name":"<election>"}""", "election/leader"),
        Etcd(EtcdMethods.Resign, """{"leader":{"name":"<election>","key":"<election/a>"}}""", "election/resign"),
        Etcd(EtcdMethods.LeaseGrant, """{"TTL":2}""", "lease/grant"),
        Etcd(EtcdMethods.LeaseRevoke, """{"ID":"1$n"}""", "lease/revoke", "kv/lease/revoke"),
        Etcd(EtcdMethods.LeaseTimeToLive, """{"ID":"1$n","keys":true}""", "lease/timetolive", "kv/lease/timetolive"),
        Etcd(EtcdMethods.LeaseLeases, "{}", "lease/leases", "kv/lease/leases"),
        Etcd(EtcdMethods.MemberList, "{}", "cluster/member/list"),
        Etcd(EtcdMethods.MemberAdd, "{}", "cluster/member/add"),
        Etcd(EtcdMethods.MemberRemove, """{"ID":999}""", "cluster/member/remove"),
        Etcd(EtcdMethods.MemberUpdate, """{"ID":999,"peerURLs":["http://127.0.0.1:1"]}""", "cluster/member/update"),
        Etcd(EtcdMethods.MemberPromote, """{"ID":999}""", "cluster/member/promote"),
        Etcd(EtcdMethods.Alarm, "{}", "maintenance/alarm"),
        Etcd(EtcdMethods.Defragment, "{}", "maintenance/defragment"),
        Etcd(EtcdMethods.Hash, "{}", "maintenance/hash"),
        Etcd(EtcdMethods.HashKv, "{}", "maintenance/hashkv"),
        Etcd(EtcdMethods.MoveLeader, """{"targetID":999}""", "maintenance/transfer-leadership"),
        Etcd(EtcdMethods.Downgrade, "{}", "maintenance/downgrade"),
        Etcd(EtcdMethods.AuthEnable, "{}", "auth/enable"),
        Etcd(EtcdMethods.UserAdd, """{"name":"other","options":{"no_password":true}}""", "auth/user/add"),
        Etcd(EtcdMethods.UserGet, """{"name":"user"}""", "auth/user/get"),
        Etcd(EtcdMethods.UserList, "{}", "auth/user/list"),
        Etcd(EtcdMethods.UserDelete, """{"name":"other"}""", "auth/user/delete"),
        Etcd(EtcdMethods.UserChangePassword, """{"name":"other","password":"secret"}""", "auth/user/changepw"),
        Etcd(EtcdMethods.UserGrantRole, """{"user":"other","role":"other"}""", "auth/user/grant"),
        Etcd(EtcdMethods.UserRevokeRole, """{"name":"other","role":"other"}""", "auth/user/revoke"),
        Etcd(EtcdMethods.RoleAdd, """{"name":"other"}""", "auth/role/add"),
        Etcd(EtcdMethods.RoleGet, """{"role":"user"}""", "auth/role/get"),
        Etcd(EtcdMethods.RoleList, "{}", "auth/role/list"),
        Etcd(EtcdMethods.RoleDelete, """{"role":"other"}""", "auth/role/delete"),
        Etcd(EtcdMethods.RoleGrantPermission, """{"name":"other","perm":{"key":"<other>"}}""", "auth/role/grant"),
        Etcd(EtcdMethods.RoleRevokePermission, """{"role":"other","key":"<other>"}""", "auth/role/revoke"),
        Etcd(EtcdMethods.AuthDisable, "{}", "auth/disable"),
        Http("POST", "/v1/auth/disable"),
        Http("POST", "/v1/auth/access", """{"malformed":true}"""),
    ];

    private static readonly Endpoint[][][] Groups = [Public, Large, Waiting, Others];

    public static IEnumerable<Endpoint> All => Groups.SelectMany(group => group).SelectMany(row => row);

    /// <summary>
    /// Each group is equally likely, so that the many plain endpoints do not crowd out the few that hold memory or
    /// timers.
    /// </summary>
    public static Endpoint Pick(Random random)
    {
        Endpoint[][] group = random.Pick<Endpoint[][]>(Groups);
        Endpoint[] row = random.Pick<Endpoint[]>(group);
        return random.Pick<Endpoint>(row);
    }

    private static Endpoint[] Get(params string[] targets) =>
        [.. targets.SelectMany(target => Http("GET GET GET HEAD", target))];

    /// <param name="methods">Separated by spaces. One that is repeated is more likely.</param>
    private static Endpoint[] Http(string methods, string target, string body = "") =>
        [
            .. methods
                .Split(' ')
                .Select(method => new Endpoint(method, target, method is "PUT" or "POST" or "PATCH" ? body : "")),
        ];

    /// <summary>
    /// A gRPC method and its paths in the JSON gateway. The method is listed three times, or those would outnumber it.
    /// </summary>
    private static Endpoint[] Etcd<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        string json,
        params string[] paths
    )
        where TRequest : class, new()
    {
        Endpoint grpc = new(
            "POST",
            method.FullName,
            json,
            ToProtobuf<TRequest>,
            method.Type == MethodType.DuplexStreaming
        );
        IEnumerable<string> targets = paths.SelectMany(path => new[] { $"/v3/{path}", $"/v3beta/{path}" });
        return [grpc, grpc, grpc, .. targets.Select(target => new Endpoint("POST", target, json))];
    }

    private static byte[] ToProtobuf<T>(string json)
        where T : class, new() =>
        EtcdMarshaller<T>.Encode(EtcdJson.Read<T>(Encoding.ASCII.GetBytes(json))[0], new ArrayBufferWriter<byte>());
}
