namespace RaftStore.Server.Responses;

/// <summary>Reports the unexpected exceptions of HTTP and gRPC handlers. Thread-safe.</summary>
internal sealed class InternalErrorReporter(LocalNode node)
{
    /// <summary>Logs the exception, or stops the node if it shows a broken invariant.</summary>
    /// <returns>The error for the client. It does not reveal the exception.</returns>
    public Problem Report(Exception exception)
    {
        node.Supervisor.Report(Job.Request, exception);
        return new Problem(ProblemType.Internal, "Unexpected error. This node's log has the details.");
    }
}
