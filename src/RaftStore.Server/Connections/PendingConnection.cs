using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace RaftStore.Server.Connections;

/// <summary>
/// Closes a connection at shutdown if the connection still waits for its first bytes or its TLS handshake; otherwise it
/// would delay Kestrel's shutdown. Dispose of this object when HTTP takes over.
/// </summary>
internal sealed class PendingConnection : IDisposable
{
    private readonly CancellationTokenRegistration _shutdown;

    /// <summary>Creates the object, and registers it as a feature of the new connection.</summary>
    public PendingConnection(ConnectionContext connection)
    {
        connection.Features.Set(this);
        _shutdown = connection
            .Features.GetRequiredFeature<IConnectionLifetimeNotificationFeature>()
            .ConnectionClosedRequested.UnsafeRegister(
                static opening => ((ConnectionContext)opening!).Abort(),
                connection
            );
    }

    /// <inheritdoc/>
    public void Dispose() => _shutdown.Unregister();
}
