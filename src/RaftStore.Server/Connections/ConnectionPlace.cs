namespace RaftStore.Server.Connections;

/// <summary>What a connection takes of the node's limit and of its client's. It is given back even if nobody disposes of it: after a flood of resets,
/// Kestrel 10.0 sometimes leaves a closed HTTP/2 connection unfinished for the garbage collector. A stranger could use up all places that way.</summary>
/// <param name="ofNode">Null if either limit has refused the connection.</param>
internal sealed class ConnectionPlace(IDisposable? ofNode, IDisposable? ofClient) : IDisposable
{
    ~ConnectionPlace() => Dispose();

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
