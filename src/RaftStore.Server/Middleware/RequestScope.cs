using System.Diagnostics;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using RaftStore.Cluster.Overload;
using RaftStore.Kv;
using RaftStore.Server.Checks;
using RaftStore.Server.Connections;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Server.Telemetry;
using RaftStore.Services.Audit;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Middleware;

/// <summary>
/// Wraps each request. Charges its HTTP/2 stream to the connection's memory, makes the checks that all endpoints share,
/// writes any error response, and records the request in the metrics, the trace and the audit log. Thread-safe.
/// </summary>
internal sealed class RequestScope(
    MemoryBudget budget,
    RequestValidator validator,
    NodeStateGuard nodeState,
    AccessControl access,
    WatchService watches,
    CommonHeaders common,
    RequestTelemetry telemetry,
    InternalErrorReporter internalErrors
)
{
    /// <summary>Serves a request.</summary>
    /// <param name="handler">
    /// Runs if the request passes the checks. It writes the response, or sets <see cref="ApiRequest.Problem"/>.
    /// </param>
    public async Task RunAsync(HttpContext context, ApiRequest request, RequestDelegate handler)
    {
        long started = Stopwatch.GetTimestamp();
        ConnectionLimiter.ConnectionSlot? slot = context.Features.Get<ConnectionLimiter.ConnectionSlot>();

        // A request to --metrics-listen, or from a host without sockets, counts as a connection of its own.
        request.Memory = context.Features.Get<ConnectionMemory>()
            ?? new ConnectionMemory(budget, ClientId.OfAddress(context.Connection.RemoteIpAddress));
        using StreamMemory stream = new(context, request);
        using Activity? activity = telemetry.Begin(context, request);
        slot?.CountRequests(1);
        try
        {
            if (stream.MustRefuse)
            {
                stream.Refuse(request);
            }
            else
            {
                if (!request.Policy.RunsInline)
                {
                    // A request starts on an I/O thread that serves many sockets. Move the request to the thread pool,
                    // or to the simulator's scheduler.
                    await Task.CompletedTask.ConfigureAwait(
                        ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.ContinueOnCapturedContext
                    );
                }

                request.Problem = validator.Check(context, request);
                request.Problem ??= await nodeState.CheckAsync(context, request);
                request.Problem ??= await access.CheckAsync(context, request);
                if (request.Policy is { IsLongRunning: true, IsKeepAlive: false } && slot is { IsCrowded: true })
                {
                    request.Problem ??= watches.Refuse(
                        request.Caller,
                        "This address has too many connections. End some watches."
                    );
                }

                if (request.Problem is null)
                {
                    await handler(context);
                }
            }

            if (request.Problem is null && !request.Policy.IsGrpc && MustFlush(context))
            {
                await context.Response.BodyWriter.FlushAsync(context.RequestAborted);
            }
        }
        catch (Exception exception)
            when (exception is ConnectionResetException or OperationCanceledException or SocketException)
        {
            // The client has disconnected.
            request.Audit?.End(AuditEntry.Cancelled, request.Memory.IsEvicted);
            context.Abort();
        }
        catch (Exception exception)
        {
            request.Problem = ToProblem(exception);
        }

        try
        {
            if (request.Problem is { } problem)
            {
                WriteError(context, request, problem);
            }
        }
        finally
        {
            slot?.CountRequests(-1);
            request.Audit?.End(OutcomeOf(context, request), request.Memory.IsEvicted);
            telemetry.End(context, request, Stopwatch.GetElapsedTime(started), activity);
        }
    }

    private static string OutcomeOf(HttpContext context, ApiRequest request)
    {
        if ((request.Problem?.Type.Name ?? request.Policy.ErrorFormat?.OutcomeOf(context)) is { } error)
        {
            return error;
        }

        int status = context.Response.StatusCode;
        return status >= StatusCodes.Status400BadRequest ? status.ToString(CultureInfo.InvariantCulture) : "ok";
    }

    /// <summary>
    /// True if the response needs a last flush. Kestrel does not send bytes that a handler wrote after its last flush.
    /// And over HTTP/2, only a flush waits for the client, so that the request keeps what it has reserved until its
    /// response is read.
    /// </summary>
    private static bool MustFlush(HttpContext context) =>
        context.Response.HasStarted
        || (
            HttpProtocol.IsHttp2(context.Request.Protocol)
            && context.Response.BodyWriter.UnflushedBytes > MemoryBudget.FreeBytes
        );

    private Problem ToProblem(Exception exception) =>
        exception switch
        {
            AccessDeniedException denied => Authorizer.Refuse(denied.IsAuthenticated),
            RevisionCompactedException compacted => OutcomeMapper.Of(compacted),
            BadHttpRequestException { StatusCode: StatusCodes.Status408RequestTimeout } => new Problem(
                ProblemType.RequestTimeout,
                exception.Message
            ),
            BadHttpRequestException { StatusCode: StatusCodes.Status413PayloadTooLarge } => new Problem(
                ProblemType.ValueTooLarge,
                exception.Message
            ),
            BadHttpRequestException => new Problem(ProblemType.InvalidRequest, exception.Message),
            _ => internalErrors.Report(exception),
        };

    /// <summary>Writes the error, or aborts a response that has already begun.</summary>
    private void WriteError(HttpContext context, ApiRequest request, Problem problem)
    {
        HttpResponse response = context.Response;
        if (response.HasStarted || response.BodyWriter is { CanGetUnflushedBytes: true, UnflushedBytes: > 0 })
        {
            request.Audit?.End(request.Audit.WriteOutcome ?? problem.Type.Name);
            context.Abort();
            return;
        }

        if (request.Policy.ErrorFormat?.TryWrite(context, problem) == true)
        {
            return;
        }

        common.Apply(response, problem.StoreRevision);
        if (problem.Type == ProblemType.ShuttingDown)
        {
            // Close the connection, because the node may stop before it can respond to another request.
            response.Headers.Connection = "close";
        }

        ProblemWriter.Write(context, problem, common.LeaderName);
    }
}
