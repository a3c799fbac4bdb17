using RaftStore.Client;
using RaftStore.Testing.Network;

namespace RaftStore.Testing;

/// <summary>
/// The network between some clients and the cluster. Cut the link to see how your code handles the loss of a lock or of
/// leadership. Thread-safe.
/// </summary>
/// <remarks>
/// An attached client uses the link for all connections, including those to nodes that it discovers later. Other
/// clients are not affected.
/// </remarks>
public sealed class RaftStoreTestLink
{
    private readonly RelayLink _link = new();
    private readonly CancellationToken _clusterDisposed;

    internal RaftStoreTestLink(CancellationToken clusterDisposed) => _clusterDisposed = clusterDisposed;

    /// <summary>
    /// Makes a client connect through this link. Pass this method as the options callback to
    /// <see cref="RaftStoreTestCluster.CreateClient"/> or to <c>AddRaftStoreClient</c>.
    /// </summary>
    public void Attach(RaftStoreClientOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        Func<SocketsHttpHandler, HttpMessageHandler>? earlier = options.ConfigureHandler;
        options.ConfigureHandler = handler =>
        {
            handler.ConnectCallback = (context, cancellationToken) =>
                new(TcpRelay.ConnectAsync(context.DnsEndPoint, _link, _clusterDisposed, cancellationToken));
            return earlier?.Invoke(handler) ?? handler;
        };
    }

    /// <summary>
    /// Stops all traffic, like a network that drops packets: open connections stay silent, and new ones time out.
    /// </summary>
    public void Cut() => _link.Cut();

    /// <summary>
    /// Restores a link that was cut. As with TCP, the bytes that were sent while the link was cut are then delivered.
    /// </summary>
    public void Restore() => _link.Restore();
}
