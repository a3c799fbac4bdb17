using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json.Nodes;
using Grpc.Core;
using Grpc.Net.Client;
using RaftStore.Etcd;

namespace RaftStore.Integration.Differential;

/// <summary>
/// Calls etcd's API with JSON, either through the gateway or as gRPC. A method is named by its path in the gateway.
/// </summary>
internal sealed class EtcdTransport(string address, bool isGrpc) : IDisposable
{
    private static readonly Dictionary<string, GrpcCall> Methods = new()
    {
        ["kv/range"] = Of(EtcdMethods.Range),
        ["kv/put"] = Of(EtcdMethods.Put),
        ["kv/deleterange"] = Of(EtcdMethods.DeleteRange),
        ["kv/txn"] = Of(EtcdMethods.Txn),
        ["kv/compaction"] = Of(EtcdMethods.Compact),
        ["watch"] = Of(EtcdMethods.Watch),
        ["lease/grant"] = Of(EtcdMethods.LeaseGrant),
        ["lease/revoke"] = Of(EtcdMethods.LeaseRevoke),
        ["lease/keepalive"] = Of(EtcdMethods.LeaseKeepAlive),
        ["lease/timetolive"] = Of(EtcdMethods.LeaseTimeToLive),
        ["lease/leases"] = Of(EtcdMethods.LeaseLeases),
        ["lock/lock"] = Of(EtcdMethods.Lock),
        ["lock/unlock"] = Of(EtcdMethods.Unlock),
        ["election/campaign"] = Of(EtcdMethods.Campaign),
        ["election/proclaim"] = Of(EtcdMethods.Proclaim),
        ["election/leader"] = Of(EtcdMethods.Leader),
        ["election/observe"] = Of(EtcdMethods.Observe),
        ["election/resign"] = Of(EtcdMethods.Resign),
        ["auth/authenticate"] = Of(EtcdMethods.Authenticate),
        ["auth/enable"] = Of(EtcdMethods.AuthEnable),
        ["auth/disable"] = Of(EtcdMethods.AuthDisable),
        ["auth/user/add"] = Of(EtcdMethods.UserAdd),
        ["auth/user/get"] = Of(EtcdMethods.UserGet),
        ["auth/user/list"] = Of(EtcdMethods.UserList),
        ["auth/user/delete"] = Of(EtcdMethods.UserDelete),
        ["auth/user/changepw"] = Of(EtcdMethods.UserChangePassword),
        ["auth/user/grant"] = Of(EtcdMethods.UserGrantRole),
        ["auth/user/revoke"] = Of(EtcdMethods.UserRevokeRole),
        ["auth/role/add"] = Of(EtcdMethods.RoleAdd),
        ["auth/role/get"] = Of(EtcdMethods.RoleGet),
        ["auth/role/list"] = Of(EtcdMethods.RoleList),
        ["auth/role/delete"] = Of(EtcdMethods.RoleDelete),
        ["auth/role/grant"] = Of(EtcdMethods.RoleGrantPermission),
        ["auth/role/revoke"] = Of(EtcdMethods.RoleRevokePermission),
    };

    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(address);
    private readonly HttpClient _http = new();

    private delegate IAsyncEnumerable<string> GrpcCall(CallInvoker invoker, string json, CallOptions options);

    public void Dispose()
    {
        _channel.Dispose();
        _http.Dispose();
    }

    /// <summary>
    /// Sends one request, and returns the responses. An error is a last one: <c>code</c>, <c>message</c> and HTTP's
    /// <c>status</c>.
    /// </summary>
    public async IAsyncEnumerable<JsonObject> CallAsync(
        string path,
        string json,
        string? token,
        [EnumeratorCancellation] CancellationToken cancel
    )
    {
        if (!isGrpc)
        {
            using HttpRequestMessage request = new(HttpMethod.Post, $"{address}/v3/{path}")
            {
                Content = new StringContent(json),
            };
            request.Headers.TryAddWithoutValidation("Authorization", token is null ? [] : [token]);
            using HttpResponseMessage response = await _http.SendAsync(
                request,
                HttpCompletionOption.ResponseHeadersRead,
                cancel
            );
            using StreamReader lines = new(await response.Content.ReadAsStreamAsync(cancel));
            while (await lines.ReadLineAsync(cancel) is { } line)
            {
                JsonNode message = JsonNode.Parse(line)!;
                JsonNode? error = message["error"] as JsonObject ?? (response.IsSuccessStatusCode ? null : message);
                yield return error is null
                    ? (message["result"] ?? message).DeepClone().AsObject()
                    : new JsonObject
                    {
                        ["code"] = (int)error["code"]!,
                        ["message"] = (string?)error["message"],
                        ["status"] = (int)response.StatusCode,
                    };
            }

            yield break;
        }

        CallOptions options = new(token is null ? null : [new("token", token)], cancellationToken: cancel);
        await using IAsyncEnumerator<string> responses = Methods[path]
            (_channel.CreateCallInvoker(), json, options)
            .GetAsyncEnumerator(cancel);
        while (await NextAsync(responses) is { } next)
        {
            yield return next;
        }
    }

    private static async Task<JsonObject?> NextAsync(IAsyncEnumerator<string> responses)
    {
        try
        {
            return await responses.MoveNextAsync() ? JsonNode.Parse(responses.Current)!.AsObject() : null;
        }
        catch (RpcException refused)
        {
            return new JsonObject { ["code"] = (int)refused.StatusCode, ["message"] = refused.Status.Detail };
        }
    }

    private static GrpcCall Of<TRequest, TResponse>(Method<TRequest, TResponse> method)
        where TRequest : class
        where TResponse : class
    {
        return SendAsync;

        async IAsyncEnumerable<string> SendAsync(CallInvoker invoker, string json, CallOptions options)
        {
            using AsyncDuplexStreamingCall<TRequest, TResponse> call = invoker.AsyncDuplexStreamingCall(
                method,
                null,
                options
            );

            // A server may refuse before it reads. The response stream tells.
            TRequest request = EtcdJson.Read<TRequest>(Encoding.UTF8.GetBytes(json))[0];
            await call.RequestStream.WriteAsync(request).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await call.RequestStream.CompleteAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await foreach (TResponse response in call.ResponseStream.ReadAllAsync())
            {
                ArrayBufferWriter<byte> text = new();
                EtcdJson.Write(text, response);
                yield return Encoding.UTF8.GetString(text.WrittenSpan);
            }
        }
    }
}
