namespace RaftStore.Server.Connections;

/// <summary>
/// Holds a connection's two permits: one for the node-wide connection limit, and one for the per-client limit. The
/// permits are released even if Dispose is never called, because Kestrel 10.0 sometimes abandons a closed HTTP/2
/// connection after a flood of resets. If abandoned connections kept their permits, an attacker could use up all
/// permits.
/// </summary>
/// <param name="ofNode">
/// The permit for the node-wide connection limit; null if either limit refused the connection.
/// </param>
internal sealed class ConnectionPermits(IDisposable? ofNode, IDisposable? ofClient, Supervisor supervisor) : IDisposable
{
    ~ConnectionPermits() => supervisor.TryRun(Job.Connection, Dispose);

    /// <summary>True if the connection may be served.</summary>
    public bool IsGranted => ofNode is not null && ofClient is not null;

    /// <inheritdoc/>
    public void Dispose()
    {
        ofClient?.Dispose();
        ofNode?.Dispose();
        GC.SuppressFinalize(this);
    }
}
