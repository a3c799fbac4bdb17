namespace RaftStore.Server.Connections;

/// <summary>A connection's permits from the node's limit and from its client's. They are released even if nobody disposes of them: after a flood of resets,
/// Kestrel 10.0 sometimes leaves a closed HTTP/2 connection unfinished for the garbage collector. An attacker could use up all permits that way.</summary>
/// <param name="ofNode">Null if either limit has refused the connection.</param>
internal sealed class ConnectionPermits(IDisposable? ofNode, IDisposable? ofClient) : IDisposable
{
    ~ConnectionPermits() => Dispose();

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
