using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using RaftStore.Etcd;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Etcd;

/// <summary>Serves gRPC calls, as gRPC's document PROTOCOL-HTTP2 describes them (ADR 58). Thread-safe.</summary>
internal sealed class GrpcHandler(
    EtcdInterceptor interceptor,
    MessageMemoryLimiter memory,
    BoundedGzip gzip,
    InternalErrorReporter internalErrors,
    TimeProvider time
)
{
    private static readonly Problem NotGrpc = new(
        ProblemType.UnsupportedMediaType,
        $"This path needs HTTP/2 and the content type {EtcdErrorFormat.GrpcMediaType}. The same calls in JSON are below /v3/."
    );

    /// <summary>Reads the request, calls the method, and writes its response or its error.</summary>
    public async Task HandleAsync<TRequest, TResponse>(
        HttpContext context,
        Func<EtcdCall, TRequest, Task<TResponse>> method
    )
        where TRequest : class, new()
        where TResponse : class, new()
    {
        ApiRequest request = ApiRequest.Of(context);
        if (!TryBegin(context, request))
        {
            return;
        }

        CancellationToken aborted = context.RequestAborted;
        Deadline? deadline = null;
        TRequest? message = null;
        try
        {
            deadline = StartDeadline(context);
            message = await ReadOneAsync<TRequest>(context, deadline?.Token ?? default);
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
                // Without a flush, the response leaves together with its trailers.
                GrpcFrame.Write(context.Response.BodyWriter, response);
            }

            SetOk(context);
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

    /// <summary>Serves a method with many responses, until it returns or its stream must end.</summary>
    /// <param name="isDuplex">False if the client sends exactly one message.</param>
    public async Task HandleStreamAsync<TRequest, TResponse>(
        HttpContext context,
        bool isDuplex,
        Func<EtcdCall, IAsyncStreamReader<TRequest>, IServerStreamWriter<TResponse>, Task> method
    )
        where TRequest : class, new()
        where TResponse : class, new()
    {
        ApiRequest request = ApiRequest.Of(context);
        if (!TryBegin(context, request))
        {
            return;
        }

        // Kestrel closes a connection whose request arrives too slowly, but a stream's client may stay silent.
        if (isDuplex && context.Features.Get<IHttpMinRequestBodyDataRateFeature>() is { } rate)
        {
            rate.MinDataRate = null;
        }

        CancellationToken aborted = context.RequestAborted;
        Deadline? deadline = null;
        RpcException? error = null;
        try
        {
            deadline = StartDeadline(context);
            using GrpcRequestReader<TRequest> requests = new(context, memory, gzip, isDuplex);
            await interceptor.RunStreamAsync(
                context,
                EtcdCall.OfGrpc(context, request, deadline?.Token ?? aborted),
                call => method(call, requests, new GrpcResponseWriter<TResponse>(context, deadline?.Token ?? default))
            );
            if (context.RequestAborted.IsCancellationRequested)
            {
                error = aborted.IsCancellationRequested ? new(Status.DefaultCancelled) : EtcdErrors.DeadlineExceeded();
            }
        }
        catch (ObjectDisposedException) when (aborted.IsCancellationRequested)
        {
            return;
        }
        catch (Exception failure)
        {
            error = ErrorOf(
                failure,
                isLate: deadline is { IsCancellationRequested: true } && !aborted.IsCancellationRequested
            );
        }
        finally
        {
            deadline?.Dispose();
            context.RequestAborted = aborted;
        }

        if (error is not null)
        {
            EtcdErrorFormat.WriteGrpc(context, error);
            return;
        }

        if (!context.Response.HasStarted)
        {
            context.Response.ContentType = EtcdErrorFormat.GrpcMediaType;
            await context.Response.StartAsync(CancellationToken.None);
        }

        SetOk(context);
    }

    private static void SetOk(HttpContext context) =>
        context.Features.GetRequiredFeature<IHttpResponseTrailersFeature>().Trailers.GrpcStatus = "0";

    /// <returns>False if the request is no gRPC call. It then has a problem.</returns>
    private static bool TryBegin(HttpContext context, ApiRequest request)
    {
        ReadOnlySpan<char> type = context.Request.ContentType;
        bool isGrpc =
            HttpProtocol.IsHttp2(context.Request.Protocol)
            && type.StartsWith(EtcdErrorFormat.GrpcMediaType, StringComparison.OrdinalIgnoreCase)
            && type[EtcdErrorFormat.GrpcMediaType.Length..] is [] or ['+' or ';', ..];
        if (isGrpc)
        {
            EtcdInterceptor.NoteGrpcCall(context, request);
        }
        else
        {
            request.Problem = NotGrpc;
        }

        return isGrpc;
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

    private async ValueTask<T> ReadOneAsync<T>(HttpContext context, CancellationToken deadline)
        where T : class, new()
    {
        using GrpcRequestReader<T> requests = new(context, memory, gzip, isDuplex: false);
        return (await requests.ReadAsync(deadline))!;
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
