using System.Buffers;
using System.Text.Json;
using Grpc.Core;
using RaftStore.Kv;
using RaftStore.Server.Http;
using RaftStore.Server.Service;

namespace RaftStore.Server.Etcd;

/// <summary>The same methods as JSON over HTTP/1.1, as etcd's gateway has them. Bodies may have any media type.</summary>
internal sealed class JsonGateway(StoreService store, BodyReader bodies, CallGuard guard)
{
    /// <summary>The longest request. In base64, it is a third longer than what it holds.</summary>
    public BodyLimit BodyLimit { get; } = bytes => store.CheckTransactionAsync(bytes / 4 * 3);

    /// <summary>Answers a request that has one answer.</summary>
    public async ValueTask<Problem?> AnswerAsync<TRequest, TResponse>(
        HttpContext context, ApiRequest request, Func<EtcdCall, TRequest, Task<TResponse>> answer)
        where TRequest : class
    {
        (List<TRequest>? requests, Problem? unread) = await ReadAsync<TRequest>(context, request);
        if (requests is null)
        {
            return unread;
        }

        try
        {
            EtcdCall call = new(request.Call, context.RequestAborted) { Http = context };
            TResponse message = requests is [var only] ? await answer(call, only) : throw Malformed("one object is needed");
            bool isLong = await guard.Memory.HoldAsync(context, message, isJson: true);
            ArrayBufferWriter<byte> body = new(256);
            using Utf8JsonWriter json = new(body);
            EtcdJson.Write(json, message);
            WholeBody.Write(context.Response, MediaTypes.Json, body.WrittenSpan);
            if (isLong)
            {
                // The permit must last until the client has it.
                await context.Response.BodyWriter.FlushAsync(context.RequestAborted);
            }
        }
        catch (AccessDeniedException denied)
        {
            EtcdRefusal.WriteJson(context.Response, EtcdErrors.Of(denied).Status);
        }
        catch (RpcException refused)
        {
            EtcdRefusal.WriteJson(context.Response, refused.Status);
        }

        return null;
    }

    /// <summary>Answers a request with a line of JSON for each message.</summary>
    public async ValueTask<Problem?> StreamAsync<TRequest, TResponse>(
        HttpContext context, ApiRequest request, Func<EtcdCall, IAsyncStreamReader<TRequest>, IServerStreamWriter<TResponse>, Task> answer)
        where TRequest : class
    {
        (List<TRequest>? requests, Problem? unread) = await ReadAsync<TRequest>(context, request);
        if (requests is null)
        {
            return unread;
        }

        try
        {
            context.Response.ContentType = MediaTypes.Json;
            EtcdCall own = new(request.Call, context.RequestAborted);
            await guard.RunAsync(context, own, call => answer(call, new ListReader<TRequest>(requests), new LineWriter<TResponse>(context.Response)));
        }
        catch (RpcException refused)
        {
            EtcdRefusal.WriteJson(context.Response, refused.Status);
        }

        return null;
    }

    private static RpcException Malformed(string why) => new(new Status(StatusCode.InvalidArgument, why));

    /// <summary>Reads the body.</summary>
    /// <returns>No messages if it cannot be read; then either the problem, or null if the client has got its answer.</returns>
    private async ValueTask<(List<T>? Messages, Problem? Problem)> ReadAsync<T>(HttpContext context, ApiRequest request)
    {
        using BodyBuffer body = bodies.NewBuffer();
        if (await bodies.ReadAsync(context, request.Route, body) is { } refused)
        {
            return (null, refused);
        }

        try
        {
            return (EtcdJson.Read<T>(body.Bytes.Span), null);
        }
        catch (JsonException malformed)
        {
            string why = malformed.Message.Split('\'') is [_, var field, var rest, ..] && rest.Contains("mapped", StringComparison.Ordinal)
                ? $"unknown field \"{field}\"" : $"the body is not such a request: {malformed.Message}";
            EtcdRefusal.WriteJson(context.Response, Malformed(why).Status);
            return (null, null);
        }
    }

    private sealed class LineWriter<T>(HttpResponse response) : IServerStreamWriter<T>
    {
        /// <inheritdoc/>
        public WriteOptions? WriteOptions { get; set; }

        /// <inheritdoc/>
        public Task WriteAsync(T message) => WriteAsync(message, response.HttpContext.RequestAborted);

        /// <inheritdoc/>
        public async Task WriteAsync(T message, CancellationToken cancellationToken)
        {
            using (Utf8JsonWriter json = new(response.BodyWriter))
            {
                json.WriteStartObject();
                json.WritePropertyName("result"u8);
                EtcdJson.Write(json, message);
                json.WriteEndObject();
            }

            response.BodyWriter.Write("\n"u8);
            await response.BodyWriter.FlushAsync(cancellationToken);
        }
    }
}
