using System.Buffers;
using System.Net;
using System.Net.Http.Headers;
using System.Text;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;

namespace RaftStore.Server.Tests.Security;

/// <summary>
/// A request for every route of both APIs. Those that open keys are well-formed and ask for keys that begin with
/// <see cref="Prefix"/>; the others are malformed, so that nothing happens to whoever may send them.
/// </summary>
internal static class RouteExamples
{
    public const string Prefix = "secret";

    private static readonly string[] Streams =
    [
        "/etcdserverpb.Watch/Watch",
        "/v3electionpb.Election/Observe",
        "/v3/watch",
        "/v3beta/watch",
        "/election/observe",
    ];

    /// <summary>By method and path.</summary>
    private static readonly Dictionary<string, (string Target, string Body)> Requests = new()
    {
        ["GET /v1/kv/{**key}"] = ($"/v1/kv/{Prefix}", ""),
        ["HEAD /v1/kv/{**key}"] = ($"/v1/kv/{Prefix}", ""),
        ["PUT /v1/kv/{**key}"] = ($"/v1/kv/{Prefix}", "value"),
        ["DELETE /v1/kv/{**key}"] = ($"/v1/kv/{Prefix}", ""),
        ["GET /v1/kv"] = ($"/v1/kv?prefix={Prefix}", ""),
        ["HEAD /v1/kv"] = ($"/v1/kv?prefix={Prefix}&count_only=true", ""),
        ["PUT /v1/kv"] = ("/v1/kv?key64=c2VjcmV0", "value"),
        ["DELETE /v1/kv"] = ($"/v1/kv?prefix={Prefix}", ""),
        ["POST /v1/txn"] = ("/v1/txn", $$"""{"encoding":"utf8","success":[{"get":{"key":"{{Prefix}}" } }]}"""),
        ["POST /v1/increment"] = ($"/v1/increment?key={Prefix}", "{}"),
        ["GET /v1/prefixes"] = ($"/v1/prefixes?prefix={Prefix}", ""),
        ["GET /v1/prefixes/largest"] = ($"/v1/prefixes/largest?prefix={Prefix}", ""),
        ["GET /v1/changes"] = ($"/v1/changes?prefix={Prefix}", ""),
        ["GET /v1/diff"] = ($"/v1/diff?prefix={Prefix}&from=1", ""),
        ["GET /v1/deletion"] = ($"/v1/deletion?prefix={Prefix}", ""),
        ["GET /v1/revert"] = ($"/v1/revert?prefix={Prefix}&to=1", ""),
        ["POST /v1/revert"] = ($"/v1/revert?prefix={Prefix}", """{"to":"1"}"""),
        ["GET /v1/watch"] = ($"/v1/watch?key={Prefix}", ""),
        ["GET /v1/locks/{**name}"] = ($"/v1/locks/{Prefix}", ""),
        ["POST /v1/locks/{**name}"] = ($"/v1/locks/{Prefix}", """{"ttl":"1s","wait":"0s"}"""),
        ["DELETE /v1/locks/{**name}"] = ($"/v1/locks/{Prefix}?token=1", ""),
    };

    /// <summary>By the path in the JSON API.</summary>
    private static readonly Dictionary<string, Func<Message>> Messages = new()
    {
        ["/kv/range"] = () => Message.Of(EtcdMethods.Range, new RangeRequest { Key = NewKey() }),
        ["only gRPC"] = () => Message.Of(EtcdMethods.RangeStream, new RangeRequest { Key = NewKey() }),
        ["/kv/put"] = () => Message.Of(EtcdMethods.Put, new PutRequest { Key = NewKey() }),
        ["/kv/deleterange"] = () => Message.Of(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = NewKey() }),
        ["/kv/txn"] = () =>
            Message.Of(
                EtcdMethods.Txn,
                new TxnRequest
                {
                    Success =
                    [
                        new RequestOp { RequestTxn = new TxnRequest { Compare = [new Compare { Key = NewKey() }] } },
                    ],
                }
            ),
        ["/watch"] = () =>
            Message.Of(
                EtcdMethods.Watch,
                new WatchRequest { CreateRequest = new WatchCreateRequest { Key = NewKey() } }
            ),
        ["/election/observe"] = () => Message.Of(EtcdMethods.Observe, new LeaderRequest { Name = NewKey() }),
        ["/lock/lock"] = () => Message.Of(EtcdMethods.Lock, new LockRequest { Name = NewKey() }),
        ["/lock/unlock"] = () => Message.Of(EtcdMethods.Unlock, new UnlockRequest { Key = NewKey() }),
        ["/election/campaign"] = () => Message.Of(EtcdMethods.Campaign, new CampaignRequest { Name = NewKey() }),
        ["/election/proclaim"] = () =>
            Message.Of(EtcdMethods.Proclaim, new ProclaimRequest { Leader = new LeaderKey { Key = NewKey() } }),
        ["/election/leader"] = () => Message.Of(EtcdMethods.Leader, new LeaderRequest { Name = NewKey() }),
        ["/election/resign"] = () =>
            Message.Of(EtcdMethods.Resign, new ResignRequest { Leader = new LeaderKey { Key = NewKey() } }),
    };

    private static int _keys;

    /// <summary>
    /// Whether a route of etcd's API is a stream, which does not end by itself. They have tests of their own.
    /// </summary>
    public static bool IsStream(MappedRoute route) => Array.Exists(Streams, end => route.Path.EndsWith(end));

    /// <summary>Makes a request for a route.</summary>
    public static HttpRequestMessage Make(Uri address, MappedRoute route, string method)
    {
        bool opensKeys = route.Permission == RequiredPermission.Keys;

        // Whether a request is about the caller's own account shows only if it is well-formed.
        bool isAboutUser = route.Permission.HasFlag(RequiredPermission.OrSelf);
        if (route.Policy.IsGrpc)
        {
            return MakeGrpc(
                address,
                route.Path,
                opensKeys ? Find(message => message.Method == route.Path, route.Path).Protobuf
                    : isAboutUser ? []
                    : [0xFF]
            );
        }

        bool isEtcd = route.Path.StartsWith("/v3");
        string target = route.Path.Replace("{member}", "x").Replace("{name}", "x").Replace("{lease}", "1");
        (target, string body) =
            !opensKeys
                ? (
                    isEtcd || isAboutUser || target.Contains('{') ? target : target + "?malformed",
                    isAboutUser ? "{}" : "{"
                )
            : isEtcd
                ? (
                    target,
                    Messages.TryGetValue(target[target.IndexOf('/', 1)..], out Func<Message>? make)
                        ? make().Json
                        : throw Missing(target)
                )
            : Requests.TryGetValue($"{method} {route.Path}", out (string, string) example) ? example
            : throw Missing($"{method} {route.Path}");
        HttpRequestMessage request = new(new HttpMethod(method), new Uri(address, target));
        if (method is "PUT" or "POST" or "PATCH")
        {
            request.Content = new StringContent(body, Encoding.UTF8, "application/json");
        }

        return request;
    }

    /// <summary>Makes a gRPC request with one encoded message.</summary>
    public static HttpRequestMessage MakeGrpc(Uri address, string path, byte[] message)
    {
        HttpRequestMessage request = new(HttpMethod.Post, new Uri(address, path))
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent([
                0,
                .. BitConverter.GetBytes(IPAddress.HostToNetworkOrder(message.Length)),
                .. message,
            ]),
        };
        request.Headers.TE.Add(new TransferCodingWithQualityHeaderValue("trailers"));
        request.Content.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
        return request;
    }

    private static Message Find(Func<Message, bool> isIt, string what) =>
        Messages.Values.Select(make => make()).FirstOrDefault(isIt) ?? throw Missing(what);

    private static InvalidOperationException Missing(string what) =>
        new($"{what} opens keys: add an example of a request for it.");

    /// <summary>A different key each time, so that nobody waits for a lock that somebody else holds.</summary>
    private static byte[] NewKey() => Encoding.UTF8.GetBytes($"{Prefix}-{Interlocked.Increment(ref _keys)}");

    private sealed record Message(string Method, byte[] Protobuf, string Json)
    {
        public static Message Of<TRequest, TResponse>(Method<TRequest, TResponse> method, TRequest request)
        {
            ArrayBufferWriter<byte> protobuf = new();
            EtcdModel.Instance.Serialize(protobuf, request);
            ArrayBufferWriter<byte> text = new();
            EtcdJson.Write(text, request);
            return new Message(
                method.FullName,
                protobuf.WrittenSpan.ToArray(),
                Encoding.UTF8.GetString(text.WrittenSpan)
            );
        }
    }
}
