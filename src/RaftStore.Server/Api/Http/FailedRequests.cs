using RaftStore.Cluster.Limits;
using RaftStore.Server.Api.Etcd;
using RaftStore.Server.Connections;
using RaftStore.Server.Middleware;
using RaftStore.Services.Errors;
using RaftStore.Services.Status;

namespace RaftStore.Server.Api.Http;

/// <summary>Answers requests that cannot be served.</summary>
internal sealed class FailedRequests(NodeService host, CommonHeaders common, ILogger log)
{
    private readonly LogThrottle _failures = new(intervalMs: 1000);

    /// <summary>Answers with an error.</summary>
    public void Refuse(HttpContext context, Problem problem)
    {
        if (EtcdRefusal.TryWrite(context, problem))
        {
            return;
        }

        if (problem.StoreRevision is { } revision)
        {
            common.Apply(context.Response, revision);
        }
        else
        {
            common.Apply(context.Response);
        }

        if (problem.Type == ProblemType.ShuttingDown && !context.Response.HasStarted)
        {
            // The next request on this connection might get no answer at all.
            context.Response.Headers.Connection = "close";
        }

        ProblemWriter.Write(context, problem, common.LeaderName);
    }

    /// <summary>Responds with an error, or cuts off a response that has begun.</summary>
    public void RefuseOrAbort(HttpContext context, Problem problem)
    {
        if (context.Response.HasStarted || context.Response.BodyWriter is { CanGetUnflushedBytes: true, UnflushedBytes: > 0 })
        {
            context.Abort();
            return;
        }

        Refuse(context, problem);
    }

    /// <summary>Answers after the server found the body malformed, incomplete or too slow while a handler read it. Nothing was proposed.</summary>
    public void RefuseBody(HttpContext context, BadHttpRequestException exception)
    {
        if (context.Response.HasStarted)
        {
            context.Abort();
            return;
        }

        ProblemType type = exception.StatusCode switch
        {
            StatusCodes.Status408RequestTimeout => ProblemType.RequestTimeout,
            StatusCodes.Status413PayloadTooLarge => ProblemType.ValueTooLarge,
            _ => ProblemType.InvalidRequest,
        };
        Refuse(context, new Problem(type, exception.Message));
    }

    /// <summary>Answers after an internal error, and logs it.</summary>
    public void Fail(HttpContext context, Exception exception)
    {
        if (_failures.TryPass(Environment.TickCount64, out _))
        {
            ClientLog.RequestFailed(log, context.Request.Method, host.StatusOrNull?.Term ?? 0, host.StatusOrNull?.AppliedIndex ?? 0, exception);
        }

        if (context.Response.HasStarted)
        {
            context.Abort();
            return;
        }

        Refuse(context, new Problem(ProblemType.Internal, "Unexpected error. This node's log has the details."));
    }
}
