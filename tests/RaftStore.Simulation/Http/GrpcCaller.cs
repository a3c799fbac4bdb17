using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Net;
using System.Net.Http.Headers;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Simulation.Applications;

namespace RaftStore.Simulation.Http;

/// <summary>
/// Calls etcd's API on one node, over gRPC. It takes the place of Grpc.Net.Client, which continues on the thread pool.
/// </summary>
/// <param name="faultsPerMille">The rate of packets that are late or lost.</param>
internal sealed class GrpcCaller(ClientMachine client, SimulatedServers servers, Uri address, int faultsPerMille = 0)
{
    /// <summary>The token of a login; null for an anonymous caller.</summary>
    public string? Token { get; init; }

    /// <summary>A call or a stream that lasts longer is reset.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Whether calls and streams fail while the node has no leader.</summary>
    public bool RequiresLeader { get; init; }

    /// <exception cref="RpcException">The call has failed.</exception>
    public async Task<TResponse> CallAsync<TRequest, TResponse>(Method<TRequest, TResponse> method, TRequest request)
        where TRequest : class, new()
        where TResponse : class, new()
    {
        using GrpcStream<TRequest, TResponse> stream = Open(method, request);
        stream.Complete();
        TResponse? response = await stream.ReadAsync();
        if (response is null || await stream.ReadAsync() is not null)
        {
            throw new InvalidDataException($"{method.Name} has succeeded, but not with exactly one response.");
        }

        return response;
    }

    /// <summary>Opens a stream, and sends its first message.</summary>
    public GrpcStream<TRequest, TResponse> Open<TRequest, TResponse>(Method<TRequest, TResponse> method, TRequest first)
        where TRequest : class, new()
        where TResponse : class, new()
    {
        using HttpRequestMessage request = new(HttpMethod.Post, new Uri(address, method.FullName))
        {
            Version = HttpVersion.Version20,
            Content = new ByteArrayContent([])
            {
                Headers = { ContentType = new MediaTypeHeaderValue(HttpExchange.GrpcType) },
            },
        };
        if (Token is not null)
        {
            request.Headers.Add("token", Token);
        }

        if (RequiresLeader)
        {
            request.Headers.Add("hasleader", "true");
        }

        HttpExchange exchange = new(client, servers, request, faultsPerMille);
        GrpcStream<TRequest, TResponse> stream = new(exchange);
        client.Schedule((long)Timeout.TotalMicroseconds, exchange.Reset);
        stream.Write(first);
        return stream;
    }
}

/// <summary>The client's end of one gRPC call.</summary>
internal sealed class GrpcStream<TRequest, TResponse>(HttpExchange exchange) : IDisposable
    where TRequest : class, new()
    where TResponse : class, new()
{
    /// <summary>A compression flag, and the message's length.</summary>
    private const int PrefixBytes = 5;

    private readonly Task<HttpResponseMessage> _head = exchange.SendAsync(CancellationToken.None);

    public void Write(TRequest message)
    {
        byte[] encoded = EtcdMarshaller<TRequest>.Encode(message, new ArrayBufferWriter<byte>());
        byte[] frame = [.. new byte[PrefixBytes], .. encoded];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), encoded.Length);
        exchange.Write(frame);
    }

    /// <summary>Tells the node that no more messages follow.</summary>
    public void Complete() => exchange.CompleteRequest();

    /// <returns>The next message; null if the call has ended with success.</returns>
    /// <exception cref="RpcException">
    /// The call has failed. A broken connection has the status <see cref="StatusCode.Unavailable"/>.
    /// </exception>
    public async Task<TResponse?> ReadAsync()
    {
        try
        {
            HttpResponseMessage head = await _head;
            byte[]? prefix = await ReadAsync(PrefixBytes);
            if (prefix is null)
            {
                ThrowIfFailed(head);
                return null;
            }

            byte[] message = await ReadAsync(BinaryPrimitives.ReadInt32BigEndian(prefix.AsSpan(1)))
                ?? throw new InvalidDataException("A message is cut.");
            return EtcdModel.Instance.Deserialize(message.AsMemory(), new TResponse());
        }
        catch (Exception broken) when (broken is HttpRequestException or IOException)
        {
            throw new RpcException(new Status(StatusCode.Unavailable, "the connection is broken"));
        }
    }

    public void Dispose() => exchange.Reset();

    // A call that fails before its first message has its status among the headers.
    private static void ThrowIfFailed(HttpResponseMessage response)
    {
        HttpResponseHeaders headers = response.Headers.Contains("grpc-status")
            ? response.Headers
            : response.TrailingHeaders;
        StatusCode code = Enum.Parse<StatusCode>(headers.GetValues("grpc-status").Single());
        if (code != StatusCode.OK)
        {
            headers.TryGetValues("grpc-message", out IEnumerable<string>? message);
            throw new RpcException(new Status(code, Uri.UnescapeDataString(message?.Single() ?? "")));
        }
    }

    /// <returns>Null if the response ends before.</returns>
    private async Task<byte[]?> ReadAsync(int count)
    {
        if (count == 0)
        {
            return [];
        }

        ReadResult read = await exchange.ResponseBody.ReadAtLeastAsync(count);
        if (read.Buffer.Length < count)
        {
            exchange.ResponseBody.AdvanceTo(read.Buffer.End);
            return null;
        }

        byte[] bytes = read.Buffer.Slice(0, count).ToArray();
        exchange.ResponseBody.AdvanceTo(read.Buffer.GetPosition(count));
        return bytes;
    }
}
