using RaftStore.Cluster.Limits;
using RaftStore.Server.Connections;

namespace RaftStore.Server.Middleware;

/// <summary>Logs the unexpected exceptions of HTTP and gRPC handlers, at most one per second. Thread-safe.</summary>
internal sealed class InternalErrorReporter(NodeService node, ILoggerFactory loggers)
{
    private readonly ILogger _log = loggers.CreateLogger("RaftStore.Http");
    private readonly LogThrottle _throttle = new(intervalMs: 1000);

    /// <summary>Logs the exception.</summary>
    /// <param name="method">The HTTP method, or the full name of the gRPC method.</param>
    /// <returns>The error for the client. It does not reveal the exception.</returns>
    public Problem Report(string method, Exception exception)
    {
        if (_throttle.TryPass(Environment.TickCount64, out _))
        {
            ClientLog.RequestFailed(_log, method, node.StatusOrNull?.Term ?? 0, node.StatusOrNull?.AppliedIndex ?? 0, exception);
        }

        return new Problem(ProblemType.Internal, "Unexpected error. This node's log has the details.");
    }
}
