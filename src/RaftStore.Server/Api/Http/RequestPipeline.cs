using System.Diagnostics;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Kv;
using RaftStore.Kv.Auth;
using RaftStore.Server.Connections;
using RaftStore.Server.Metrics;
using RaftStore.Server.Middleware;
using RaftStore.Services.Audit;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Http;

/// <summary>The middleware that every request passes, of every API: it finds the route by the raw target, asks the <see cref="RequestGate"/>, identifies the
/// caller, writes errors, and counts.</summary>
internal sealed class RequestPipeline
{
    private readonly RouteTable _routes;
    private readonly RequestGate _gate;
    private readonly AccessControl _access;
    private readonly LeaderRedirect _redirect;
    private readonly HttpMetrics _metrics;
    private readonly FailedRequests _failures;
    private readonly ApiHandler _passOn;

    /// <summary>Makes the middleware.</summary>
    /// <param name="next">Answers requests whose route has no handler, as another framework such as gRPC does.</param>
    /// <param name="routes">The routes of every API.</param>
    /// <param name="gate">Decides whether to serve a request.</param>
    /// <param name="access">Decides who may send it.</param>
    /// <param name="redirect">Answers requests for the leader.</param>
    /// <param name="metrics">Counts requests.</param>
    /// <param name="failures">Writes errors.</param>
    public RequestPipeline(
        ApiHandler next, RouteTable routes, RequestGate gate, AccessControl access, LeaderRedirect redirect, HttpMetrics metrics, FailedRequests failures)
    {
        _routes = routes;
        _gate = gate;
        _access = access;
        _redirect = redirect;
        _metrics = metrics;
        _failures = failures;
        _passOn = next;
    }

    /// <summary>The routes of <c>--metrics-listen</c>; null if there is no such address.</summary>
    public RouteTable? MetricsRoutes { get; init; }

    /// <summary>Answers one request.</summary>
    public async Task InvokeAsync(HttpContext context)
    {
        long startedTicks = Stopwatch.GetTimestamp();
        RequestTarget target = RequestTarget.Parse(context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget);
        ApiRoute route = (MetricsRoutes is not null && ClientConnections.IsForMetrics(context) ? MetricsRoutes : _routes).Find(target.Path);
        using ConnectionLimiter.Usage usage = new(context);
        AuditEntry? audit = null;
        Problem? problem = null;
        LongRunningRequests? longRunning = null;
        _metrics.Enter();
        try
        {
            if (!route.IsShort)
            {
                // A request starts on a thread that serves many sockets. Unless it is short, move it to the thread pool.
                await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            }

            problem = _gate.Check(context, target, route);
            problem = problem is not null && RequestGate.MayWait(route, problem) ? await _gate.WaitForStateAsync(context, route) : problem;
            if (problem is null)
            {
                Visitor visitor = await _access.AdmitAsync(context, target, route);
                audit = visitor.Audit;
                longRunning = route.IsLongRunning && !HttpMethods.IsDelete(context.Request.Method) ? context.Features.Get<LongRunningRequests>() : null;
                problem = longRunning?.Enter() ?? visitor.Problem ?? await HandleAsync(context, target, route, visitor);
            }
            else if (problem.Type.Status < StatusCodes.Status500InternalServerError)
            {
                _access.CountStranger(context);
            }

            if (problem is not null)
            {
                _failures.RefuseOrAbort(context, problem);
            }
            else if (context.Response.HasStarted && route.Handle is not null)
            {
                // Nothing else sends what was written after the last flush. gRPC ends its answers itself.
                await context.Response.BodyWriter.FlushAsync(context.RequestAborted);
            }
        }
        catch (Exception exception) when (exception is AccessDeniedException or RevisionCompactedException)
        {
            problem = exception is AccessDeniedException denied ? Permissions.Refuse(denied.IsAuthenticated) : Outcomes.Of((RevisionCompactedException)exception);
            _failures.RefuseOrAbort(context, problem);
        }
        catch (BadHttpRequestException exception)
        {
            _failures.RefuseBody(context, exception);
        }
        catch (Exception exception) when (exception is ConnectionResetException or OperationCanceledException or SocketException)
        {
            // The client has disconnected.
            context.Abort();
        }
        catch (Exception exception)
        {
            _failures.Fail(context, exception);
        }
        finally
        {
            longRunning?.Leave();
            AccessControl.Leave(context, audit, problem);
            _metrics.Leave(route, context.Request.Method, context.Response.StatusCode, Stopwatch.GetTimestamp() - startedTicks);
        }
    }

    /// <summary>Passes an admitted request to its handler, unless it is redirected.</summary>
    private ValueTask<Problem?> HandleAsync(HttpContext context, RequestTarget target, ApiRoute route, in Visitor visitor)
    {
        WriteGuard? guard = null;
        Problem? problem = _redirect.Check(context, target, route, out bool isDone) ?? GuardHeaders.Parse(context.Request, route, out guard);
        if (problem is not null || isDone)
        {
            return new(problem);
        }

        if (route.Handle is null)
        {
            CallerFeature.Set(context, visitor.Caller, visitor.Audit);
            if (route.Permission != RequiredPermission.None)
            {
                context.Features.Get<FrameBudget>()?.NoteGrpcCall();
            }
        }

        return (route.Handle ?? _passOn)(context, new ApiRequest(target, route, visitor.Caller, guard, visitor.Audit));
    }
}
