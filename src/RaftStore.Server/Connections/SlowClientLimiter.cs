using System.Net;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Connections;

/// <summary>Counts connections whose client reads more slowly than answers are written. Each holds memory until the client reads or the connection
/// is closed, so their number is limited, and one client cannot take every place.</summary>
/// <param name="maxPlaces">The most such connections.</param>
internal sealed class SlowClientLimiter(int maxPlaces)
{
    /// <summary>The most memory such a connection holds: the server's 64 KiB buffer, as much again for the next write, what was read ahead, and so
    /// on.</summary>
    private const int PlaceBytes = 160 << 10;

    /// <summary>While more connections than this wait, all of them get <see cref="ClientSockets.ShortPatience"/>.</summary>
    private const int MaxPatient = 16;

    private readonly Lock _gate = new();
    private readonly Dictionary<IPAddress, int> _countByClient = [];

    /// <summary>The waiting connections that still have the usual timeout.</summary>
    private readonly HashSet<ClientOutput> _withLongTimeout = [];
    private int _count;

    /// <summary>The number of places for a process with this much memory: they may use an eighth of it, 128 MiB at most.</summary>
    public static int PlacesMaxFor(long memoryBytes) => (int)(Math.Min(memoryBytes / 8, 128L << 20) / PlaceBytes);

    /// <summary>Checks whether a long answer may begin.</summary>
    /// <returns>Null, or the refusal to answer with; the connection is closed after it.</returns>
    public static Problem? Check(HttpContext context)
    {
        if (context.Features.Get<ClientOutput>() is not { HasRoom: false })
        {
            return null;
        }

        context.Response.Headers.Connection = "close";
        return new Problem(ProblemType.Overloaded, "This client has too many unread answers. Read those first, or try again later.");
    }

    /// <summary>Whether this client has fewer places than are left for all other clients.</summary>
    public bool HasRoom(IPAddress client)
    {
        lock (_gate)
        {
            return _countByClient.GetValueOrDefault(client) < maxPlaces - _count;
        }
    }

    /// <summary>Takes a place for a client that the server must wait for.</summary>
    /// <returns>False if no place is free; otherwise <see cref="Leave"/> returns it.</returns>
    public bool TryEnter(ClientOutput connection)
    {
        lock (_gate)
        {
            int count = _countByClient.GetValueOrDefault(connection.Client);
            if (count >= maxPlaces - _count)
            {
                return false;
            }

            _countByClient[connection.Client] = count + 1;
            _withLongTimeout.Add(connection);
            if (++_count > MaxPatient)
            {
                foreach (ClientOutput waiting in _withLongTimeout)
                {
                    waiting.ShortenTimeout();
                }

                _withLongTimeout.Clear();
            }

            return true;
        }
    }

    /// <summary>Returns the place: the client reads again, or has disconnected.</summary>
    public void Leave(ClientOutput connection)
    {
        lock (_gate)
        {
            _count--;
            _withLongTimeout.Remove(connection);
            if (--_countByClient[connection.Client] == 0)
            {
                _countByClient.Remove(connection.Client);
            }
        }
    }
}
