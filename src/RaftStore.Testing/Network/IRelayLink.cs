using System.Net;
using System.Net.Sockets;

namespace RaftStore.Testing.Network;

/// <summary>A simulated network link, which all connections of a <see cref="TcpRelay"/> share.</summary>
internal interface IRelayLink
{
    /// <summary>Connects the relay's socket to the target.</summary>
    Task ConnectAsync(Socket server, EndPoint target, CancellationToken cancellationToken);

    /// <summary>Copies both ways until one side closes. The relay then closes both sockets.</summary>
    Task CarryAsync(Socket client, Socket server, CancellationToken cancellationToken);
}
