namespace RaftStore.Client;

/// <summary>Exponential backoff between retries, with jitter so that many clients do not retry at the same time.</summary>
internal sealed class Backoff(TimeSpan first, int maxGrowth)
{
    private readonly TimeSpan _longest = first * maxGrowth;
    private TimeSpan _next = first;

    /// <summary>Returns a random delay of 50 to 100 % of the current backoff, then doubles the backoff up to its limit.</summary>
    public TimeSpan Next()
    {
        TimeSpan delay = _next * (0.5 + (ClientRuntime.Random.NextDouble() / 2));
        _next = TimeSpan.FromTicks(Math.Min(_next.Ticks * 2, _longest.Ticks));
        return delay;
    }
}
