using System.Threading.RateLimiting;

namespace RaftStore.Services.Overload;

/// <summary>
/// Limits how many long requests are decoded and proposed at once, because each is then in memory several times.
/// Thread-safe.
/// </summary>
/// <remarks>
/// A request waits here only once it has arrived. Over HTTP/2, one that waited with an unread body would fill the
/// connection's window, and so starve the requests that it waits for.
/// </remarks>
internal sealed class CopyLimiter(LocalNode host, ServerSettings settings) : IDisposable
{
    /// <summary>The unit of a permit. A shorter request does not wait, so that no flood can hold it up.</summary>
    public const int UnitBytes = 64 << 10;

    private readonly ConcurrencyLimiter _limiter = new(
        new ConcurrencyLimiterOptions { PermitLimit = UnitsOf(host), QueueLimit = int.MaxValue }
    );

    /// <summary>Waits for room for a request's copies. One that is longer than the limit runs alone.</summary>
    /// <returns>Gives the room back; null if there was none within the request timeout.</returns>
    public async ValueTask<IDisposable?> EnterAsync(long requestBytes)
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromMilliseconds(settings.RequestTimeoutMs), host.Time);
        try
        {
            int units = (int)Math.Min(requestBytes / UnitBytes, UnitsOf(host));
            RateLimitLease lease = await _limiter.AcquireAsync(units, timeout.Token);
            host.Budget.MakeRoomFor?.Invoke(requestBytes);
            return lease;
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _limiter.Dispose();

    /// <summary>A thirty-second of the budget: one transaction of the default size on the smallest node.</summary>
    private static int UnitsOf(LocalNode host) => (int)(host.Budget.TotalBytes / 32 / UnitBytes);
}
