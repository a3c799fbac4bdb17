using System.Net.Sockets;
using RaftStore.Testing.Network;

namespace RaftStore.TestKit;

/// <summary>Resets the connections of a relay, in both directions.</summary>
internal static class RelayResets
{
    /// <summary>Resets one connection, if there is one.</summary>
    public static void ResetAny(this TcpRelay relay, Random random)
    {
        KeyValuePair<Socket, Socket>[] connections = relay.ServersByClient.ToArray();
        if (connections.Length > 0)
        {
            Reset(connections[random.Next(connections.Length)]);
        }
    }

    public static void ResetAll(this TcpRelay relay) => Array.ForEach(relay.ServersByClient.ToArray(), Reset);

    private static void Reset(KeyValuePair<Socket, Socket> connection)
    {
        connection.Key.Close(timeout: 0);
        connection.Value.Close(timeout: 0);
    }
}
