using System.Threading.RateLimiting;
using RaftStore.Cluster.Overload;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Overload;

/// <summary>The fixed cap on each client's requests, <c>--rate-limit</c>. Idle clients are forgotten.</summary>
internal sealed class RequestRateLimiter(ServerSettings settings) : IDisposable
{
    /// <summary>
    /// A token bucket is refilled this often in a second, so that a client is not blocked for a whole one.
    /// </summary>
    private const int RefillsPerSecond = 10;

    private static readonly Problem TooFast = new(
        ProblemType.RateLimited,
        "This client sends more requests per second than --rate-limit allows. Slow down."
    );

    private readonly LazyPartitionedLimiter<ClientId> _buckets = new(client =>
        RateLimitPartition.Get(client, _ => NewBucket(settings.RequestsPerSecond))
    );

    /// <inheritdoc/>
    public void Dispose() => _buckets.Dispose();

    /// <summary>Counts a request.</summary>
    /// <returns>Null if the client may send the request now.</returns>
    public Problem? TakeRequest(ClientId client)
    {
        using RateLimitLease? lease = settings.RequestsPerSecond == 0 ? null : _buckets.AttemptAcquire(client);
        return lease is { IsAcquired: false } ? TooFast : null;
    }

    private static TokenBucketRateLimiter NewBucket(int perSecond)
    {
        int perRefill = Math.Max(1, perSecond / RefillsPerSecond);
        return new(
            new TokenBucketRateLimiterOptions
            {
                TokenLimit = perSecond,
                TokensPerPeriod = perRefill,
                ReplenishmentPeriod = TimeSpan.FromSeconds((double)perRefill / perSecond),
            }
        );
    }
}
