using System.Net;
using System.Net.Sockets;

namespace RaftStore.TestKit;

/// <summary>
/// Hands out ports for nodes, each only once, also across test processes. They are below the range that the system uses
/// for outgoing connections, so that a node that was down for a while finds its port free.
/// </summary>
/// <remarks>
/// Tests run in parallel, and a port is bound only when its node starts. So each TCP port is reserved by binding the
/// UDP port with the same number. Only one process can hold that, and the system releases it when the process ends.
/// </remarks>
public static class Ports
{
    private const int First = 20_000;
    private const int End = 32_000;

    private static readonly Lock Gate = new();
    private static readonly Dictionary<int, Socket> Claims = [];

    private static int _next = First + (Environment.ProcessId * 97 % (End - First));

    /// <summary>A port for one node.</summary>
    public static int Next() => NextWith([0]);

    /// <summary>Starts a listener on loopback, on a port that the system chooses.</summary>
    public static TcpListener Listen()
    {
        TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        return listener;
    }

    /// <summary>A base port; the five ports after it, and the five after it plus 100, are reserved too.</summary>
    public static int NextBase() => NextWith([0, 1, 2, 3, 4, 5, 101, 102, 103, 104, 105]);

    /// <summary>A port such that the ports at these distances from it are free, and now reserved.</summary>
    private static int NextWith(IReadOnlyList<int> distances)
    {
        lock (Gate)
        {
            for (int tries = 0; tries < End - First; tries++)
            {
                int start = _next;
                _next = start + 1 < End ? start + 1 : First;
                if (start + distances[^1] < End && TryClaim(start, distances))
                {
                    return start;
                }
            }
        }

        throw new InvalidOperationException(
            $"From {First} to {End} there are no {distances.Count} free ports that belong together."
        );
    }

    private static bool TryClaim(int start, IReadOnlyList<int> distances)
    {
        List<int> claimed = [];
        foreach (int port in distances.Select(distance => start + distance))
        {
            if (!TryClaim(port))
            {
                foreach (int given in claimed)
                {
                    Claims.Remove(given, out Socket? claim);
                    claim?.Dispose();
                }

                return false;
            }

            claimed.Add(port);
        }

        return true;
    }

    private static bool TryClaim(int port)
    {
        var claim = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        try
        {
            claim.Bind(new IPEndPoint(IPAddress.Loopback, port));
            using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            probe.Bind(new IPEndPoint(IPAddress.Loopback, port));
            Claims.Add(port, claim);
            return true;
        }
        catch (SocketException)
        {
            claim.Dispose();
            return false;
        }
    }
}
