using System.Buffers;
using System.Reflection;
using System.Text;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Security;

/// <summary>When an endpoint checks its caller for the last time.</summary>
internal enum LastCheck
{
    /// <summary>
    /// When the request arrives. It has no body, and concerns only the node or its view of the members.
    /// </summary>
    OnArrival,

    /// <summary>After the body, by the node's own state, because the endpoint must work without a quorum.</summary>
    OnThisNode,

    /// <summary>In apply, or after the node has caught up.</summary>
    InTheCluster,
}

/// <summary>A well-formed request for each endpoint that needs a credential.</summary>
internal static class RevocationTable
{
    private const string Key = """{"key":"aw=="}""";
    private const string Name = """{"name":"aw=="}""";
    private const string Leader = """{"leader":{"key":"aw=="}}""";
    private const string Id = """{"ID":1}""";
    private const string NewMember = """{"name":"new","peer":"127.0.0.1:1"}""";

    /// <summary>
    /// An endpoint of the HTTP API is its method and its path. A method of etcd's API has one row for gRPC and JSON.
    /// </summary>
    private static readonly Row[] Rows =
    [
        .. Each(
            LastCheck.OnArrival,
            "GET /v1/status",
            "GET /v1/cluster",
            "GET /v1/events",
            "GET /v1/log",
            "GET /ui/api/cluster",
            "GET /ui/api/events",
            "GET /ui/api/traffic",
            "GET /v1/traffic",
            "GET /v1/backups",
            "GET /metrics"
        ),
        .. Each(LastCheck.OnArrival, "GET /openapi.json", "GET /v1/faults", "DELETE /v1/faults"),
        .. Each(LastCheck.OnThisNode, "POST /v1/faults"),
        .. Each(
            LastCheck.OnThisNode,
            "GET /ui/proxy/{member}/{**path}",
            "POST /ui/proxy/{member}/{**path}",
            "DELETE /ui/proxy/{member}/{**path}"
        ),
        .. Each(LastCheck.OnThisNode, "Defragment", "Downgrade", "Hash", "HashKV"),
        new("MoveLeader", """{"targetID":1}""", LastCheck.OnThisNode),
        new("MemberPromote", Id, LastCheck.OnThisNode),
        .. Each(
            "GET /v1/kv/{**key}",
            "PUT /v1/kv/{**key}",
            "DELETE /v1/kv/{**key}",
            "GET /v1/kv?prefix=k",
            "PUT /v1/kv?key64=aw",
            "DELETE /v1/kv?prefix=k"
        ),
        .. Each(
            "POST /v1/increment?key=k",
            "GET /v1/watch?key=k&from_revision=1",
            "GET /v1/prefixes",
            "GET /v1/prefixes/largest",
            "GET /v1/revision"
        ),
        .. Each(
            "GET /v1/changes?prefix=k",
            "GET /v1/diff?prefix=k&from=1",
            "GET /v1/revert?prefix=k&to=1",
            "GET /v1/snapshot"
        ),
        .. Each("GET /v1/deletion?prefix=k"),
        .. Each(
            "GET /v1/leases",
            "GET /v1/leases/{lease}",
            "DELETE /v1/leases/{lease}",
            "POST /v1/leases/{lease}/keepalive",
            "POST /v1/sessions"
        ),
        .. Each(
            "GET /v1/locks",
            "GET /v1/locks/{**name}?lease=1",
            "POST /v1/locks/{**name}",
            "DELETE /v1/locks/{**name}?token=1"
        ),
        .. Each(
            "GET /v1/quotas",
            "DELETE /v1/quotas?prefix=k",
            "GET /v1/retentions",
            "DELETE /v1/retentions?prefix=k",
            "GET /v1/cluster/settings",
            "POST /v1/cluster/transfer",
            "POST /v1/cluster/finalize"
        ),
        .. Each(
            "DELETE /v1/cluster/members/{member}",
            "POST /v1/cluster/members/{member}/promote",
            "POST /v1/auth/enable",
            "POST /v1/auth/disable"
        ),
        .. Each(
            "GET /v1/auth/users",
            "GET /v1/auth/users/{name}",
            "DELETE /v1/auth/users/{name}",
            "GET /v1/auth/tokens",
            "DELETE /v1/auth/tokens/{name}"
        ),
        .. Each(
            "GET /v1/auth/roles",
            "GET /v1/auth/roles/{name}",
            "PUT /v1/auth/roles/{name}",
            "DELETE /v1/auth/roles/{name}"
        ),
        .. Each("POST /v1/auth/logout"),
        .. Each("GET /v1/auth/issuers", "DELETE /v1/auth/issuers/{name}", "GET /v1/auth/access"),
        new("POST /v1/auth/access", """{"access":{"users":[{"name":"ada","roles":["root"]}]}}"""),
        new("PUT /v1/auth/users/{name}", """{"password":"taken back","roles":["root","ada"]}"""),
        new("POST /v1/auth/tokens", """{"name":"backdoor","roles":["root"]}"""),
        new("POST /v1/txn", """{"success":[{"put":{"key":"aw==","value":""}}]}"""),
        new("POST /v1/revert?prefix=k", """{"to":"1"}"""),
        new("POST /v1/leases", """{"ttl":"1m"}"""),
        new("POST /v1/compact", """{"revision":1}"""),
        new("POST /v1/revision/bump", """{"above":1}"""),
        new("PUT /v1/retentions", """{"prefix":"k","ageMs":3600000}"""),
        new("PUT /v1/quotas?prefix=k", """{"maxKeys":1}"""),
        new("PATCH /v1/cluster/settings", """{"readOnly":1}"""),
        new("POST /v1/cluster/members", NewMember),
        new("POST /v1/cluster/members/{member}/replace", NewMember),
        new("PATCH /v1/cluster/members/{member}", """{"client":"http://127.0.0.1:1"}"""),
        .. Each(
            "Compact",
            "LeaseGrant",
            "LeaseLeases",
            "Snapshot",
            "AuthEnable",
            "AuthDisable",
            "UserList",
            "RoleList"
        ),
        .. EachWith(Key, "Range", "RangeStream", "Put", "DeleteRange", "Unlock"),
        .. EachWith(Name, "Lock", "Campaign", "Leader", "Observe"),
        .. EachWith(Leader, "Proclaim", "Resign"),
        .. EachWith(Id, "LeaseRevoke", "LeaseKeepAlive", "LeaseTimeToLive", "MemberRemove"),
        .. EachWith("""{"name":"adm"}""", "UserAdd", "UserGet", "UserDelete", "UserChangePassword", "RoleAdd"),
        .. EachWith("""{"role":"ada"}""", "RoleGet", "RoleDelete", "RoleRevokePermission"),
        new("Txn", """{"success":[{"request_put":{"key":"aw=="}}]}"""),
        new("Watch", """{"create_request":{"key":"aw==","start_revision":1}}"""),
        new("Alarm", """{"action":"ACTIVATE","alarm":"NOSPACE"}"""),
        new("MemberList", """{"linearizable":true}"""),
        new("MemberAdd", """{"peerURLs":["http://127.0.0.1:1"]}"""),
        new("MemberUpdate", """{"ID":1,"peerURLs":["http://127.0.0.1:1"]}"""),
        new("UserGrantRole", """{"user":"ada","role":"root"}"""),
        new("UserRevokeRole", """{"name":"ada","role":"ada"}"""),
        new("RoleGrantPermission", """{"name":"ada","perm":{"key":"aw=="}}"""),
    ];

    /// <exception cref="InvalidOperationException">The table lacks the endpoint.</exception>
    public static Row RowOf(MappedRoute route, string method)
    {
        string endpoint = route.Etcd?.Method.Name ?? $"{method.Replace("HEAD", "GET")} {route.Path}";
        return Array.Find(Rows, row => row.Endpoint.Split('?')[0] == endpoint)
            ?? throw new InvalidOperationException($"Add a row for {endpoint}.");
    }

    public static HttpRequestMessage Make(Uri address, MappedRoute route, string method)
    {
        Row row = RowOf(route, method);
        if (route.Policy.IsGrpc)
        {
            Type message = route.Etcd!.Method.GetType().GenericTypeArguments[0];
            MethodInfo encode = typeof(RevocationTable).GetMethod(nameof(ToProtobuf))!.MakeGenericMethod(message);
            return RouteExamples.MakeGrpc(address, route.Path, (byte[])encode.Invoke(null, [row.Body])!);
        }

        string target = route.Etcd is null ? row.Endpoint.Split(' ')[1] : route.Path;
        target = target.Replace("{**key}", "k").Replace("{**name}", "k").Replace("{**path}", "v1/faults");
        target = target.Replace("{name}", "adm").Replace("{member}", "1").Replace("{lease}", "1");
        HttpRequestMessage request = new(new HttpMethod(method), new Uri(address, target));
        if (method is "PUT" or "POST" or "PATCH")
        {
            request.Content = new StringContent(row.Body, Encoding.UTF8, "application/json");
        }

        return request;
    }

    public static byte[] ToProtobuf<T>(string json)
        where T : class, new() =>
        EtcdMarshaller<T>.Encode(EtcdJson.Read<T>(Encoding.UTF8.GetBytes(json), 1)[0], new ArrayBufferWriter<byte>());

    private static IEnumerable<Row> Each(params string[] endpoints) => Each(LastCheck.InTheCluster, endpoints);

    private static IEnumerable<Row> Each(LastCheck check, params string[] endpoints) =>
        endpoints.Select(endpoint => new Row(endpoint, "{}", check));

    private static IEnumerable<Row> EachWith(string body, params string[] endpoints) =>
        endpoints.Select(endpoint => new Row(endpoint, body));

    internal sealed record Row(string Endpoint, string Body, LastCheck Check = LastCheck.InTheCluster);
}
