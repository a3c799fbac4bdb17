using System.Net;
using System.Threading.RateLimiting;
using RaftStore.Node;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Limits;

/// <summary>
/// Per-client limits on requests, bytes, connections and watches. The limiters drop the state of idle clients
/// automatically.
/// </summary>
internal sealed class ClientLimits(ServerSettings settings, TimeProvider time) : IDisposable
{
    /// <summary>
    /// The token bucket is refilled this often, in milliseconds, so that a client is not blocked for a whole second.
    /// </summary>
    private const int PeriodMs = 100;

    private readonly LazyPartitionedLimiter<ClientId>? _requests = Make(
        settings.RequestsPerSecond,
        limit => new TokenBucketRateLimiter(PerSecond(limit))
    );
    private readonly LazyPartitionedLimiter<ClientId>? _bytes = Make(
        settings.ClientBytesPerSecond,
        limit => new ByteRateLimiter(limit, new NodeClock(time))
    );
    private readonly LazyPartitionedLimiter<ClientId>? _connections = Make(settings.MaxClientConnections, AtATime);
    private readonly LazyPartitionedLimiter<ClientId>? _watches = Make(settings.MaxClientWatches, AtATime);

    /// <summary>True if the bytes of each connection must be counted.</summary>
    public bool CountsBytes => _bytes is not null;

    /// <inheritdoc/>
    public void Dispose()
    {
        _requests?.Dispose();
        _bytes?.Dispose();
        _connections?.Dispose();
        _watches?.Dispose();
    }

    /// <summary>Counts a request.</summary>
    /// <returns>Null if the client may send the request now.</returns>
    public Problem? TakeRequest(ClientId client)
    {
        // Bytes are counted afterwards, by CountBytes. Asking for none only tests whether the client is over its limit.
        if (_bytes is not null && !Has(_bytes, client, permits: 0))
        {
            return new Problem(
                ProblemType.RateLimited,
                "This client sends and receives more bytes per second than --byte-rate-limit allows. Slow down."
            );
        }

        return _requests is null || Has(_requests, client, permits: 1)
            ? null
            : new Problem(
                ProblemType.RateLimited,
                "This client sends more requests per second than --rate-limit allows. Slow down."
            );
    }

    /// <summary>
    /// Counts bytes that a client has sent or received. A client that exceeds its allowance must wait until the excess
    /// has drained.
    /// </summary>
    public void CountBytes(ClientId client, long bytes)
    {
        if (bytes > 0)
        {
            _bytes?.AttemptAcquire(client, (int)Math.Min(bytes, int.MaxValue)).Dispose();
        }
    }

    /// <summary>Counts a connection against the client's limit, until the returned object is disposed of.</summary>
    /// <returns>Null if the client has too many connections.</returns>
    public IDisposable? TakeConnection(ClientId client) => Take(_connections, client);

    /// <summary>Counts a watch against the client's limit, until the returned object is disposed of.</summary>
    /// <returns>Null if the client has too many watches.</returns>
    public IDisposable? TakeWatch(ClientId client) => Take(_watches, client);

    private static LazyPartitionedLimiter<ClientId>? Make(long limit, Func<int, RateLimiter> make) =>
        limit == 0 ? null : new(client => RateLimitPartition.Get(client, _ => make((int)limit)));

    private static ConcurrencyLimiter AtATime(int limit) =>
        new(new ConcurrencyLimiterOptions { PermitLimit = limit, QueueLimit = 0 });

    private static TokenBucketRateLimiterOptions PerSecond(int limit)
    {
        int perPeriod = Math.Max(1, (int)((long)limit * PeriodMs / 1000));
        return new TokenBucketRateLimiterOptions
        {
            TokenLimit = limit,
            TokensPerPeriod = perPeriod,
            ReplenishmentPeriod = TimeSpan.FromSeconds((double)perPeriod / limit),
            QueueLimit = 0,
            AutoReplenishment = true,
        };
    }

    private static bool Has(LazyPartitionedLimiter<ClientId> limiter, ClientId client, int permits)
    {
        using RateLimitLease lease = limiter.AttemptAcquire(client, permits);
        return lease.IsAcquired;
    }

    private static IDisposable? Take(LazyPartitionedLimiter<ClientId>? limiter, ClientId client)
    {
        if (limiter is null)
        {
            return NoOpDisposable.Instance;
        }

        RateLimitLease lease = limiter.AttemptAcquire(client);
        if (lease.IsAcquired)
        {
            return lease;
        }

        lease.Dispose();
        return null;
    }

    private sealed class NoOpDisposable : IDisposable
    {
        public static readonly NoOpDisposable Instance = new();

        public void Dispose() { }
    }
}

/// <summary>The key of a per-client limit: an account, or the address of an unauthenticated client.</summary>
/// <param name="Account">The account's id; 0 for an unauthenticated client.</param>
/// <param name="Address">The client's IP address; null if the client is identified by its account.</param>
internal readonly record struct ClientId(long Account, IPAddress? Address)
{
    /// <summary>The client of a request.</summary>
    public static ClientId Of(Caller caller) =>
        caller.IsAuthenticated ? new ClientId(caller.Account, null) : OfAddress(caller.From);

    /// <summary>A client that is identified only by its address.</summary>
    public static ClientId OfAddress(IPAddress? address) => new(0, address ?? IPAddress.None);
}
