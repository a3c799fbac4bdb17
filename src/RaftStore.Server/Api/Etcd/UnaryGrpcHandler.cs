using System.Buffers.Binary;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Etcd;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// Serves a gRPC call with one request and one response, as gRPC's document PROTOCOL-HTTP2 describes it (ADR 58).
/// Thread-safe.
/// </summary>
internal sealed class UnaryGrpcHandler(
    EtcdInterceptor interceptor,
    MessageMemoryLimiter memory,
    BoundedGzip gzip,
    InternalErrorReporter internalErrors,
    TimeProvider time
)
{
    private const int PrefixBytes = ChunkedGrpcResponse.PrefixBytes;

    private static readonly Problem NotGrpc = new(
        ProblemType.UnsupportedMediaType,
        $"This path needs HTTP/2 and the content type {EtcdErrorFormat.GrpcMediaType}. The same calls in JSON are below /v3/."
    );

    /// <summary>A message's length comes first, so a short response is encoded here before it is written.</summary>
    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _encoded;

    /// <summary>Reads the request, calls the method, and writes its response or its error.</summary>
    public async Task HandleAsync<TRequest, TResponse>(
        HttpContext context,
        Func<EtcdCall, TRequest, Task<TResponse>> method
    )
        where TRequest : class, new()
        where TResponse : class, new()
    {
        ApiRequest request = ApiRequest.Of(context);
        if (!IsGrpc(context.Request))
        {
            request.Problem = NotGrpc;
            return;
        }

        EtcdInterceptor.NoteGrpcCall(context, request);
        CancellationToken aborted = context.RequestAborted;
        Deadline? deadline = null;
        TRequest? message = null;
        try
        {
            deadline = StartDeadline(context);
            message = await ReadAsync<TRequest>(context, request, deadline?.Token ?? default);
            interceptor.Check(context, request, message);
            TResponse response = await method(EtcdCall.OfGrpc(context, request, deadline?.Token ?? aborted), message);
            bool isLong = await MessageMemoryLimiter.HoldAsync(context, response, isJson: false);
            context.Response.ContentType = EtcdErrorFormat.GrpcMediaType;
            if (isLong)
            {
                // As in etcd, the deadline does not cut a message. The client would report that as an internal error.
                context.RequestAborted = aborted;
                await ChunkedGrpcResponse.SendAsync(context, response);
            }
            else
            {
                Write(context.Response.BodyWriter, response);
            }

            context.Features.GetRequiredFeature<IHttpResponseTrailersFeature>().Trailers.GrpcStatus = "0";
        }
        catch (AccessDeniedException denied) when (context.Response.HasStarted)
        {
            // The stream is reset. A status would make the client log in and repeat a write that was applied.
            request.Problem = Authorizer.Refuse(denied.IsAuthenticated);
        }
        catch (Kv.RevisionCompactedException) when (message is RangeRequest { Revision: <= 0 })
        {
            // The request named no revision, so it succeeds if the client repeats it.
            EtcdErrorFormat.WriteGrpc(context, EtcdErrors.ReadTooSlow());
        }
        catch (ObjectDisposedException) when (aborted.IsCancellationRequested)
        {
            // The client has left, and the server has stopped and freed its buffers since.
        }
        catch (Exception failure)
        {
            bool isLate = deadline is { IsCancellationRequested: true } && !aborted.IsCancellationRequested;
            EtcdErrorFormat.WriteGrpc(context, ErrorOf(failure, isLate));
        }
        finally
        {
            deadline?.Dispose();
        }
    }

    private static bool IsGrpc(HttpRequest request)
    {
        ReadOnlySpan<char> type = request.ContentType;
        return HttpProtocol.IsHttp2(request.Protocol)
            && type.StartsWith(EtcdErrorFormat.GrpcMediaType, StringComparison.OrdinalIgnoreCase)
            && type[EtcdErrorFormat.GrpcMediaType.Length..] is [] or ['+' or ';', ..];
    }

    /// <summary>Starts the call's timeout, and makes it cancel <see cref="HttpContext.RequestAborted"/>.</summary>
    /// <returns>Null if the call has no timeout.</returns>
    private Deadline? StartDeadline(HttpContext context)
    {
        int timeoutMs = EtcdCall.TimeoutMsOf(context.Request);
        if (timeoutMs == Timeout.Infinite)
        {
            return null;
        }

        Deadline deadline = new(TimeSpan.FromMilliseconds(timeoutMs), time, context.RequestAborted);
        context.RequestAborted = deadline.Token;
        return deadline;
    }

    /// <summary>
    /// Checks the part of a request that has arrived, so that nothing is buffered beyond one message of an allowed
    /// length.
    /// </summary>
    private static void CheckLength(in ReadResult read)
    {
        long wantedBytes = PrefixBytes;
        if (read.Buffer.Length >= PrefixBytes)
        {
            wantedBytes += MessageMemoryLimiter.LengthOfFirstMessage(read.Buffer);
        }

        if (wantedBytes > PrefixBytes + EtcdEndpoints.MaxMessageBytes)
        {
            throw new RpcException(
                new Status(
                    StatusCode.ResourceExhausted,
                    $"the message is longer than {EtcdEndpoints.MaxMessageBytes} bytes"
                )
            );
        }

        if (read.Buffer.Length > wantedBytes || (read.IsCompleted && read.Buffer.Length < wantedBytes))
        {
            throw new RpcException(new Status(StatusCode.Internal, "the request is not exactly one message"));
        }
    }

    /// <summary>Does not flush, so that the response leaves together with its trailers.</summary>
    private static void Write<T>(PipeWriter body, T response)
        where T : class, new()
    {
        ArrayBufferWriter<byte> encoded = _encoded ?? new();
        encoded.ResetWrittenCount();
        EtcdMarshaller<T>.Write(response, encoded);
        Span<byte> frame = body.GetSpan(PrefixBytes + encoded.WrittenCount);
        frame[0] = 0; // Not compressed.
        BinaryPrimitives.WriteInt32BigEndian(frame[1..], encoded.WrittenCount);
        encoded.WrittenSpan.CopyTo(frame[PrefixBytes..]);
        body.Advance(PrefixBytes + encoded.WrittenCount);

        // Keep the buffer for this thread's next response, unless it has grown large.
        _encoded = encoded.Capacity <= ResponseMemory.ChunkBytes ? encoded : null;
    }

    private async ValueTask<T> ReadAsync<T>(HttpContext context, ApiRequest request, CancellationToken deadline)
        where T : class, new()
    {
        using MessageMemoryLimiter.MeteredRequestBody body = memory.Meter(context, request.IsPublic);
        long copyBytes = 0;
        while (true)
        {
            ReadResult read = await body.ReadAsync(deadline);
            SequencePosition consumed = read.Buffer.Start;
            try
            {
                CheckLength(read);
                if (read.IsCompleted)
                {
                    ReadOnlySequence<byte> message = Unframe(read.Buffer, context, body);
                    memory.HoldDecoding<T>(message, body);
                    if (message.Length < CopyLimiter.UnitBytes || copyBytes > 0)
                    {
                        consumed = read.Buffer.End;
                        return EtcdMarshaller<T>.Decode(message);
                    }

                    copyBytes = message.Length;
                }
            }
            finally
            {
                body.AdvanceTo(consumed, read.Buffer.End);
            }

            // Only the end of a read opens the connection's window, so a long message waits between two reads.
            if (await RequestMemory.WaitToCopyAsync(context, copyBytes) is { } refused)
            {
                throw EtcdErrors.TooManyRequests(refused);
            }
        }
    }

    /// <summary>Removes a message's prefix, and decompresses the rest if the prefix says so.</summary>
    private ReadOnlySequence<byte> Unframe(
        in ReadOnlySequence<byte> frame,
        HttpContext context,
        MessageMemoryLimiter.MeteredRequestBody body
    )
    {
        new SequenceReader<byte>(frame).TryPeek(out byte compressedFlag);
        ReadOnlySequence<byte> payload = frame.Slice(PrefixBytes);
        if (compressedFlag == 0)
        {
            return payload;
        }

        string encoding = context.Request.Headers.GrpcEncoding.ToString();
        if (compressedFlag != 1 || encoding is "" or "identity")
        {
            throw new RpcException(
                new Status(StatusCode.Internal, "the message's compression flag does not match its grpc-encoding")
            );
        }

        if (encoding != gzip.EncodingName)
        {
            context.Response.Headers.GrpcAcceptEncoding = $"identity,{gzip.EncodingName}";
            throw new RpcException(
                new Status(StatusCode.Unimplemented, $"the only supported grpc-encoding is {gzip.EncodingName}")
            );
        }

        return new ReadOnlySequence<byte>(gzip.Decompress(payload.ToArray(), body));
    }

    /// <summary>Converts an exception, and logs it if it is unexpected.</summary>
    private RpcException ErrorOf(Exception failure, bool isLate) =>
        failure switch
        {
            OperationCanceledException when isLate => EtcdErrors.DeadlineExceeded(),
            OperationCanceledException or IOException => new RpcException(Status.DefaultCancelled),
            _ => EtcdErrors.OfExpected(failure) ?? EtcdErrors.Of(internalErrors.Report(failure)),
        };
}
