using System.Threading.RateLimiting;
using RaftStore.Cluster.Overload;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Overload;

/// <summary>
/// The fixed limits on each client's requests and connections. The limiters drop the state of idle clients
/// automatically.
/// </summary>
internal sealed class ClientLimits(ServerSettings settings) : IDisposable
{
    /// <summary>
    /// The token bucket is refilled this often, in milliseconds, so that a client is not blocked for a whole second.
    /// </summary>
    private const int PeriodMs = 100;

    private readonly LazyPartitionedLimiter<ClientId>? _requests = Make(
        settings.RequestsPerSecond,
        limit => new TokenBucketRateLimiter(PerSecond(limit))
    );
    private readonly LazyPartitionedLimiter<ClientId>? _connections = Make(settings.MaxClientConnections, AtATime);

    /// <inheritdoc/>
    public void Dispose()
    {
        _requests?.Dispose();
        _connections?.Dispose();
    }

    /// <summary>Counts a request.</summary>
    /// <returns>Null if the client may send the request now.</returns>
    public Problem? TakeRequest(ClientId client)
    {
        using RateLimitLease? lease = _requests?.AttemptAcquire(client);
        if (lease is null || lease.IsAcquired)
        {
            return null;
        }

        return new Problem(
            ProblemType.RateLimited,
            "This client sends more requests per second than --rate-limit allows. Slow down."
        );
    }

    /// <summary>Counts a connection against the client's limit, until the returned object is disposed of.</summary>
    /// <returns>Null if the client has too many connections.</returns>
    public IDisposable? TakeConnection(ClientId client)
    {
        if (_connections is null)
        {
            return NoOpDisposable.Instance;
        }

        RateLimitLease lease = _connections.AttemptAcquire(client);
        if (lease.IsAcquired)
        {
            return lease;
        }

        lease.Dispose();
        return null;
    }

    private static LazyPartitionedLimiter<ClientId>? Make(int limit, Func<int, RateLimiter> make) =>
        limit == 0 ? null : new(client => RateLimitPartition.Get(client, _ => make(limit)));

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

    private sealed class NoOpDisposable : IDisposable
    {
        public static readonly NoOpDisposable Instance = new();

        public void Dispose() { }
    }
}
