using System.Net;

namespace RaftStore.Server.Connections;

/// <summary>Limits the number of slow connections, whose clients read more slowly than the server writes. A slow connection holds memory until its client reads
/// or the connection is closed. No single client can take every permit.</summary>
/// <param name="maxPermits">The maximum number of slow connections.</param>
internal sealed class SlowClientLimiter(int maxPermits)
{
    /// <summary>The most memory that a slow connection holds: Kestrel's 64 KiB buffer, 64 KiB for the next write, the read-ahead, and other overhead.</summary>
    private const int PermitBytes = 160 << 10;

    /// <summary>If there are more than this many slow connections, all of them get the <see cref="ClientSocketOptions.ShortStallTimeout"/>.</summary>
    private const int MaxWithLongTimeout = 16;

    private readonly Lock _gate = new();
    private readonly Dictionary<IPAddress, int> _countByClient = [];

    /// <summary>The slow connections whose timeout has not been shortened yet.</summary>
    private readonly HashSet<ClientPipeWriter> _withLongTimeout = [];
    private int _count;

    /// <summary>The number of permits for a process with this much memory. Slow connections may use an eighth of the memory, up to 128 MiB.</summary>
    public static int MaxPermitsFor(long memoryBytes) => (int)(Math.Min(memoryBytes / 8, 128L << 20) / PermitBytes);

    /// <summary>Checks whether a long response may begin.</summary>
    /// <returns>Null, or the error to respond with. The connection is closed after the error.</returns>
    public static Problem? Check(HttpContext context)
    {
        if (context.Features.Get<ClientPipeWriter>() is not { HasCapacity: false })
        {
            return null;
        }

        context.Response.Headers.Connection = "close";
        return new Problem(ProblemType.Overloaded, "This client has too many unread responses. Read those first, or try again later.");
    }

    /// <summary>True if the client may take another permit. A client may take a permit only while it holds fewer permits than remain free.</summary>
    public bool HasCapacity(IPAddress client)
    {
        lock (_gate)
        {
            return _countByClient.GetValueOrDefault(client) < maxPermits - _count;
        }
    }

    /// <summary>Takes a permit for a slow connection.</summary>
    /// <returns>False if no permit is free. After a successful call, the caller must release the permit with <see cref="Leave"/>.</returns>
    public bool TryEnter(ClientPipeWriter connection)
    {
        lock (_gate)
        {
            int count = _countByClient.GetValueOrDefault(connection.Client);
            if (count >= maxPermits - _count)
            {
                return false;
            }

            _countByClient[connection.Client] = count + 1;
            _withLongTimeout.Add(connection);
            if (++_count > MaxWithLongTimeout)
            {
                foreach (ClientPipeWriter waiting in _withLongTimeout)
                {
                    waiting.ShortenTimeout();
                }

                _withLongTimeout.Clear();
            }

            return true;
        }
    }

    /// <summary>Releases the permit when the client resumes reading or disconnects.</summary>
    public void Leave(ClientPipeWriter connection)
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
