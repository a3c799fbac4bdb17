using DotNext.Buffers;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Connections;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Etcd;

/// <summary>etcd's gRPC gateway: the same methods as JSON over HTTP/1.1. Bodies may have any media type.</summary>
internal sealed class JsonGateway(
    KvService store,
    EtcdInterceptor interceptor,
    MessageMemoryLimiter memory,
    TimeProvider time
)
{
    private static readonly EndpointPolicy PublicLimit = new() { BodyLimit = MessageMemoryLimiter.CheckPublicAsync };

    /// <summary>The limit on a request body. In base64, a body is a third longer than its content.</summary>
    public BodyLimit BodyLimit { get; } = bytes => store.CheckTransactionAsync(bytes / 4 * 3);

    /// <summary>Encodes a short message.</summary>
    public static ReadOnlyMemory<byte> Encode<T>(T message)
    {
        ArrayBufferWriter<byte> body = new(256);
        EtcdJson.Write(body, message);
        return body.WrittenMemory;
    }

    /// <summary>Serves a unary method.</summary>
    public async ValueTask<Problem?> CallAsync<TRequest, TResponse>(
        HttpContext context,
        ApiRequest request,
        Func<EtcdCall, TRequest, Task<TResponse>> handler
    )
        where TRequest : class, new()
    {
        (List<TRequest>? requests, Problem? unread) = await ReadAsync<TRequest>(context, request, maxCount: 1);
        if (requests is null)
        {
            return unread;
        }

        try
        {
            interceptor.Check(context, request, requests[0]);
            TResponse message = default!;
            await RunWithTimeoutAsync(context, async end =>
                message = await handler(new EtcdCall(request.Call, end) { Http = context }, requests[0])
            );
            if (await MessageMemoryLimiter.HoldAsync(context, message, isJson: true))
            {
                await LongJsonResponse.SendAsync(context.Response, message);
                return null;
            }

            FixedLengthBody.Write(context.Response, MediaTypes.Json, Encode(message).Span);
        }
        catch (AccessDeniedException denied) when (!context.Response.HasStarted)
        {
            EtcdErrorFormat.WriteJson(context.Response, EtcdErrors.Of(denied).Status);
        }
        catch (RpcException refused)
        {
            EtcdErrorFormat.WriteJson(context.Response, refused);
        }

        return null;
    }

    /// <summary>Serves a streaming method, with a line of JSON for each message.</summary>
    public async ValueTask<Problem?> StreamAsync<TRequest, TResponse>(
        HttpContext context,
        ApiRequest request,
        Func<EtcdCall, List<TRequest>, IServerStreamWriter<TResponse>, Task> handler
    )
        where TRequest : class, new()
    {
        (List<TRequest>? requests, Problem? unread) = await ReadAsync<TRequest>(context, request, int.MaxValue);
        if (requests is null)
        {
            return unread;
        }

        try
        {
            using LineWriter<TResponse> lines = new(context.Response);
            context.Response.BeginStream(MediaTypes.Json);
            await RunWithTimeoutAsync(context, end =>
                interceptor.RunStreamAsync(context, new EtcdCall(request.Call, end), call =>
                    handler(call, requests, lines)
                )
            );
        }
        catch (RpcException refused)
        {
            EtcdErrorFormat.WriteStreamEnd(context.Response, refused.Status);
        }

        return null;
    }

    /// <summary>
    /// Runs a call that is cancelled when the client disconnects, or after the time in the header <c>Grpc-Timeout</c>.
    /// </summary>
    private async Task RunWithTimeoutAsync(HttpContext context, Func<CancellationToken, Task> call)
    {
        using Deadline end = new(
            TimeSpan.FromMilliseconds(EtcdCall.TimeoutMsOf(context.Request)),
            time,
            context.RequestAborted
        );
        try
        {
            await call(end.Token);
        }
        catch (OperationCanceledException)
            when (end.IsCancellationRequested && !context.RequestAborted.IsCancellationRequested)
        {
            throw EtcdErrors.DeadlineExceeded();
        }
    }

    /// <summary>Reads the body. An empty body is a request without fields.</summary>
    /// <returns>
    /// The messages (at least one), or an error. If this method has already written an error response, it returns
    /// neither messages nor an error.
    /// </returns>
    private async ValueTask<(List<T>? Messages, Problem? Problem)> ReadAsync<T>(
        HttpContext context,
        ApiRequest request,
        int maxCount
    )
        where T : new()
    {
        using BodyBuffer body = new();
        Problem? refused = await BodyReader.ReadAsync(context, request.IsPublic ? PublicLimit : request.Policy, body)
            ?? memory.HoldDecoding(context, body.Bytes.Span)
            ?? await request.WaitToParseAsync(body.Bytes.Length);
        if (refused is not null)
        {
            return (null, refused);
        }

        try
        {
            return (
                body.Bytes.Span.Trim(" \t\r\n"u8).IsEmpty ? [new T()] : EtcdJson.Read<T>(body.Bytes.Span, maxCount),
                null
            );
        }
        catch (JsonException malformed)
        {
            EtcdErrorFormat.WriteJson(
                context.Response,
                new Status(StatusCode.InvalidArgument, $"the body is not such a request: {malformed.Message}")
            );
            return (null, null);
        }
    }

    /// <summary>
    /// Sends each message as one HTTP chunk, because OpenStack's client expects one whole message per chunk.
    /// </summary>
    private sealed class LineWriter<T>(HttpResponse response) : IServerStreamWriter<T>, IDisposable
    {
        /// <summary>Kestrel ends a chunk only at a flush, so chunks are combined below it. Null for HTTP/2.</summary>
        private readonly ClientPipeWriter? _socket = HttpProtocol.IsHttp2(response.HttpContext.Request.Protocol)
            ? null
            : response.HttpContext.Features.Get<ClientPipeWriter>();

        /// <inheritdoc/>
        public WriteOptions? WriteOptions { get; set; }

        /// <inheritdoc/>
        public Task WriteAsync(T message) => WriteAsync(message, response.HttpContext.RequestAborted);

        /// <inheritdoc/>
        public async Task WriteAsync(T message, CancellationToken cancellationToken)
        {
            using PoolingArrayBufferWriter<byte> line = new();
            line.Write("{\"result\":"u8);
            if (message is WatchResponse { EncodedEvents: { } events })
            {
                // The events are the last field.
                line.Write(Encode(message).Span[..^1]);
                for (int i = 0; i < events.Count; i++)
                {
                    line.Write(i == 0 ? ",\"events\":["u8 : ","u8);
                    line.Write(events[i]);
                }

                line.Write("]}"u8);
            }
            else
            {
                EtcdJson.Write(line, message);
            }

            line.Write("}\n"u8);
            _socket?.IsCorked = WriteOptions?.Flags.HasFlag(WriteFlags.BufferHint) == true;
            await response.BodyWriter.WriteAsync(line.WrittenMemory, cancellationToken);
        }

        public void Dispose() => _socket?.IsCorked = false;
    }
}
