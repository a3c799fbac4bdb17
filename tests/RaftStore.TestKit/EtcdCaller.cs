using System.Buffers;
using System.Net.Security;
using System.Text;
using Grpc.Core;
using Grpc.Net.Client;
using RaftStore.Etcd;

namespace RaftStore.TestKit;

/// <summary>Calls a node over gRPC, as etcd's clients do.</summary>
/// <param name="address">The node.</param>
/// <param name="sharesOneConnection">
/// True to wait for a free stream, as the Go client does, instead of opening another connection.
/// </param>
/// <param name="lifetimeMinutes">After this time, all its calls are cancelled.</param>
/// <param name="tls">The CA and the client certificate, for an https address.</param>
internal sealed class EtcdCaller(
    Uri address,
    bool sharesOneConnection = false,
    int lifetimeMinutes = 5,
    SslClientAuthenticationOptions? tls = null
) : IDisposable
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(
        address,
        new GrpcChannelOptions
        {
            MaxReceiveMessageSize = null,
            HttpHandler = new SocketsHttpHandler
            {
                EnableMultipleHttp2Connections = !sharesOneConnection,
                SslOptions = tls,
            },
            DisposeHttpClient = true,
        }
    );

    private readonly CancellationTokenSource _deadline = new(TimeSpan.FromMinutes(lifetimeMinutes));

    public static ReadOnlyMemory<byte> Bytes(string text) => Encoding.UTF8.GetBytes(text);

    public static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    public void Dispose()
    {
        _deadline.Cancel();
        _channel.Dispose();
        _deadline.Dispose();
    }

    public async Task<TResponse> CallAsync<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        TRequest request,
        Metadata? headers = null
    )
        where TRequest : class
        where TResponse : class
    {
        // Encode first. Grpc.Net.Client encodes on the open stream, and a node drops a client that is silent for
        // seconds.
        ArrayBufferWriter<byte> encoded = new();
        EtcdModel.Instance.Serialize(encoded, request);
        Marshaller<byte[]> bytes = new(message => message, message => message);
        Method<byte[], TResponse> raw = new(
            method.Type,
            method.ServiceName,
            method.Name,
            bytes,
            method.ResponseMarshaller
        );
        CallOptions options = new(headers, cancellationToken: _deadline.Token);
        return await _channel.CreateCallInvoker().AsyncUnaryCall(raw, null, options, encoded.WrittenSpan.ToArray());
    }

    /// <summary>Calls a method that must refuse, and returns the code and the message.</summary>
    public async Task<(StatusCode Code, string Message)> RefusalAsync<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        TRequest request,
        Metadata? headers = null
    )
        where TRequest : class
        where TResponse : class
    {
        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => CallAsync(method, request, headers));
        return (refused.StatusCode, refused.Status.Detail);
    }

    public AsyncDuplexStreamingCall<TRequest, TResponse> Open<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        Metadata? headers = null
    )
        where TRequest : class
        where TResponse : class =>
        _channel
            .CreateCallInvoker()
            .AsyncDuplexStreamingCall(method, null, new CallOptions(headers, cancellationToken: _deadline.Token));

    /// <summary>Calls a method that streams its responses, and returns them all.</summary>
    public async Task<List<TResponse>> ReadAllAsync<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        TRequest request
    )
        where TRequest : class
        where TResponse : class
    {
        using AsyncDuplexStreamingCall<TRequest, TResponse> call = Open(method);
        await call.RequestStream.WriteAsync(request);
        await call.RequestStream.CompleteAsync();
        return await call.ResponseStream.ReadAllAsync().ToListAsync();
    }

    /// <summary>Grants a lease, and returns its id.</summary>
    public async Task<long> GrantAsync(long ttlSeconds) =>
        (await CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Ttl = ttlSeconds })).Id;

    public Task<RangeResponse> GetAsync(string key) =>
        CallAsync(EtcdMethods.Range, new RangeRequest { Key = Bytes(key) });

    /// <summary>Writes a key.</summary>
    /// <returns>The revision.</returns>
    public async Task<long> PutAsync(string key, string value, long lease = 0) => (
            await CallAsync(
                EtcdMethods.Put,
                new PutRequest
                {
                    Key = Bytes(key),
                    Value = Bytes(value),
                    Lease = lease,
                }
            )
        ).Header!.Revision;

    /// <summary>Reads the keys that begin with a prefix.</summary>
    public Task<RangeResponse> ListAsync(string prefix, Func<RangeRequest, RangeRequest>? with = null)
    {
        RangeRequest request = new() { Key = Bytes(prefix), RangeEnd = Bytes(prefix[..^1] + (char)(prefix[^1] + 1)) };
        return CallAsync(EtcdMethods.Range, with?.Invoke(request) ?? request);
    }
}

/// <summary>Steps on the streams that <see cref="EtcdCaller.Open"/> returns.</summary>
internal static class EtcdStreams
{
    /// <summary>Reads the next response. The stream must not end first.</summary>
    public static async Task<TResponse> NextAsync<TRequest, TResponse>(
        this AsyncDuplexStreamingCall<TRequest, TResponse> call
    )
    {
        Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None));
        return call.ResponseStream.Current;
    }

    /// <summary>Asks for a watch, without waiting for the response.</summary>
    public static Task CreateAsync(
        this AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call,
        WatchCreateRequest watch
    ) => call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = watch });
}
