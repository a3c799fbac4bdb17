using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using RaftStore.Testing.Network;

namespace RaftStore.TestKit;

/// <summary>Resets, in both directions, the connections that another link carries. Thread-safe.</summary>
internal sealed class ResettableLink(IRelayLink link) : IRelayLink
{
    private readonly ConcurrentDictionary<Socket, Socket> _serversByClient = [];

    public Task ConnectAsync(Socket server, EndPoint target, CancellationToken cancellationToken) =>
        link.ConnectAsync(server, target, cancellationToken);

    public async Task CarryAsync(Socket client, Socket server, CancellationToken cancellationToken)
    {
        _serversByClient[client] = server;
        try
        {
            await link.CarryAsync(client, server, cancellationToken);
        }
        finally
        {
            _serversByClient.TryRemove(client, out _);
        }
    }

    /// <summary>Resets one connection, if there is one.</summary>
    public void ResetAny(Random random)
    {
        KeyValuePair<Socket, Socket>[] connections = _serversByClient.ToArray();
        if (connections.Length > 0)
        {
            Reset(connections[random.Next(connections.Length)]);
        }
    }

    public void ResetAll() => Array.ForEach(_serversByClient.ToArray(), Reset);

    private static void Reset(KeyValuePair<Socket, Socket> connection)
    {
        connection.Key.Close(timeout: 0);
        connection.Value.Close(timeout: 0);
    }
}
