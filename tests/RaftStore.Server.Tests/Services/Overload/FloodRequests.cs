using System.Buffers;
using System.Text;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Security;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Services.Tests.Overload;

/// <summary>The table of <c>UnreadStreamsTests</c>: how to flood each endpoint of both APIs.</summary>
internal static class FloodRequests
{
    /// <summary>The lease of the keys below <c>t/</c>, which the long requests read.</summary>
    public const long Lease = 7;

    public static readonly RangeRequest AllKeys = new() { Key = Bytes("t/"), RangeEnd = Bytes("t0") };

    /// <summary>The targets that make a GET long, by path.</summary>
    private static readonly Dictionary<string, string> LongGets = new()
    {
        ["/v1/kv/{**key}"] = "/v1/kv/t/0",
        ["/v1/kv"] = "/v1/kv?prefix=t/",
        ["/v1/watch"] = "/v1/watch?prefix=t/&from_revision=1",
        ["/v1/prefixes"] = "/v1/prefixes?prefix=t/",
        ["/v1/prefixes/largest"] = "/v1/prefixes/largest?prefix=t/",
        ["/v1/changes"] = "/v1/changes?prefix=t/",
        ["/v1/diff"] = "/v1/diff?prefix=t/&from=1",
        ["/v1/deletion"] = "/v1/deletion?prefix=t/",
        ["/v1/revert"] = "/v1/revert?prefix=t/&to=1",
        ["/v1/leases/{lease}"] = $"/v1/leases/{Lease}",
        ["/ui/{**file}"] = "/ui/vendor/uplot/uplot.js",
    };

    /// <summary>
    /// The paths that are flooded with a plain GET, and otherwise with their <see cref="RouteExamples"/>.
    /// </summary>
    private static readonly string[] OtherPaths =
    [
        "/v1/increment",
        "/v1/txn",
        "/v1/revision",
        "/v1/leases",
        "/v1/leases/{lease}/keepalive",
        "/v1/sessions",
        "/v1/locks",
        "/v1/locks/{**name}",
        "/v1/compact",
        "/v1/revision/bump",
        "/v1/snapshot",
        "/v1/backups",
        "/v1/cluster/settings",
        "/v1/quotas",
        "/v1/retentions",
        "/v1/cluster/members",
        "/v1/cluster/members/{member}",
        "/v1/cluster/members/{member}/promote",
        "/v1/cluster/members/{member}/replace",
        "/v1/cluster/transfer",
        "/v1/cluster/finalize",
        "/v1/cluster",
        "/v1/status",
        "/v1/events",
        "/v1/log",
        "/v1/traffic",
        "/v1/auth",
        "/v1/auth/enable",
        "/v1/auth/disable",
        "/v1/auth/login",
        "/v1/auth/logout",
        "/v1/auth/users",
        "/v1/auth/users/{name}",
        "/v1/auth/roles",
        "/v1/auth/roles/{name}",
        "/v1/auth/tokens",
        "/v1/auth/tokens/{name}",
        "/v1/faults",
        "/",
        "/openapi.json",
        "/ui",
        "/ui/api/cluster",
        "/ui/api/events",
        "/ui/api/traffic",
        "/ui/proxy/{member}/{**path}",
        "/livez",
        "/readyz",
        "/metrics",
        "/version",
        "/health",
        "/v1/auth/issuers",
        "/v1/auth/issuers/{name}",
        "/v1/auth/access",
        "/v1/auth/sign-on",
        "/v1/auth/sign-on/start",
        "/v1/auth/sign-on/finish",
    ];

    /// <summary>The messages that make a call of etcd's API long, over gRPC and as JSON.</summary>
    private static readonly Dictionary<IMethod, Message> LongCalls = new()
    {
        [EtcdMethods.Range] = Encode(AllKeys),
        [EtcdMethods.RangeStream] = Encode(AllKeys),
        [EtcdMethods.Txn] = Encode(new TxnRequest { Success = [new RequestOp { RequestRange = AllKeys }] }),
        [EtcdMethods.Watch] = Encode(
            new WatchRequest
            {
                CreateRequest = new()
                {
                    Key = AllKeys.Key,
                    RangeEnd = AllKeys.RangeEnd,
                    StartRevision = 1,
                },
            }
        ),
        [EtcdMethods.Leader] = Encode(new LeaderRequest { Name = Bytes("t") }),
        [EtcdMethods.Observe] = Encode(new LeaderRequest { Name = Bytes("t") }),
        [EtcdMethods.LeaseKeepAlive] = Encode(new LeaseKeepAliveRequest { Id = Lease }),
        [EtcdMethods.LeaseTimeToLive] = Encode(new LeaseTimeToLiveRequest { Id = Lease, Keys = true }),
    };

    /// <summary>
    /// The methods that are flooded with an empty message, or with their <see cref="RouteExamples"/> if they need a
    /// key.
    /// </summary>
    private static readonly IMethod[] OtherCalls =
    [
        EtcdMethods.Put,
        EtcdMethods.DeleteRange,
        EtcdMethods.Compact,
        EtcdMethods.Lock,
        EtcdMethods.Unlock,
        EtcdMethods.Campaign,
        EtcdMethods.Proclaim,
        EtcdMethods.Resign,
        EtcdMethods.LeaseGrant,
        EtcdMethods.LeaseRevoke,
        EtcdMethods.LeaseLeases,
        EtcdMethods.MemberList,
        EtcdMethods.MemberAdd,
        EtcdMethods.MemberRemove,
        EtcdMethods.MemberUpdate,
        EtcdMethods.MemberPromote,
        EtcdMethods.Status,
        EtcdMethods.Alarm,
        EtcdMethods.Defragment,
        EtcdMethods.Hash,
        EtcdMethods.HashKv,
        EtcdMethods.Snapshot,
        EtcdMethods.MoveLeader,
        EtcdMethods.Downgrade,
        EtcdMethods.HealthCheck,
        EtcdMethods.Authenticate,
        EtcdMethods.AuthStatus,
        EtcdMethods.AuthEnable,
        EtcdMethods.AuthDisable,
        EtcdMethods.UserAdd,
        EtcdMethods.UserGet,
        EtcdMethods.UserList,
        EtcdMethods.UserDelete,
        EtcdMethods.UserChangePassword,
        EtcdMethods.UserGrantRole,
        EtcdMethods.UserRevokeRole,
        EtcdMethods.RoleAdd,
        EtcdMethods.RoleGet,
        EtcdMethods.RoleList,
        EtcdMethods.RoleDelete,
        EtcdMethods.RoleGrantPermission,
        EtcdMethods.RoleRevokePermission,
    ];

    public static bool Has(MappedRoute route)
    {
        if (route.Etcd is { Method: var call })
        {
            return LongCalls.ContainsKey(call) || OtherCalls.Contains(call);
        }

        bool isPartOfProbe = route.Path.StartsWith("/livez/") || route.Path.StartsWith("/readyz/");
        return isPartOfProbe || LongGets.ContainsKey(route.Path) || OtherPaths.Contains(route.Path);
    }

    public static HttpRequestMessage Make(Uri address, MappedRoute route, string method)
    {
        bool needsKey = route.Permission == RequiredPermission.Keys;
        if (route.Etcd is { Method: var call } && (LongCalls.ContainsKey(call) || !needsKey))
        {
            Message message = LongCalls.GetValueOrDefault(call) ?? new Message([], "{}");
            if (route.Policy.IsGrpc)
            {
                return RouteExamples.MakeGrpc(address, route.Path, message.Protobuf);
            }

            return new HttpRequestMessage(HttpMethod.Post, new Uri(address, route.Path))
            {
                Content = new StringContent(message.Json),
            };
        }

        if (method == "GET" && (LongGets.ContainsKey(route.Path) || !needsKey))
        {
            return new HttpRequestMessage(
                HttpMethod.Get,
                new Uri(address, LongGets.GetValueOrDefault(route.Path, route.Path))
            );
        }

        return RouteExamples.Make(address, route, method);
    }

    private static Message Encode<T>(T request)
        where T : class, new()
    {
        ArrayBufferWriter<byte> json = new();
        EtcdJson.Write(json, request);
        return new Message(
            EtcdMarshaller<T>.Encode(request, new ArrayBufferWriter<byte>()),
            Encoding.UTF8.GetString(json.WrittenSpan)
        );
    }

    private sealed record Message(byte[] Protobuf, string Json);
}
