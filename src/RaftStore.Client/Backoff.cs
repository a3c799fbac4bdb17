namespace RaftStore.Client;

/// <summary>The growing pauses between retries, with jitter so that many clients do not return at once.</summary>
internal sealed class Backoff(TimeSpan first, int maxGrowth)
{
    private readonly TimeSpan _longest = first * maxGrowth;
    private TimeSpan _next = first;

    /// <summary>The next pause: 50 to 100 % of the current length, which then doubles up to the limit.</summary>
    public TimeSpan Next()
    {
        TimeSpan pause = _next * (0.5 + (Random.Shared.NextDouble() / 2));
        _next = TimeSpan.FromTicks(Math.Min(_next.Ticks * 2, _longest.Ticks));
        return pause;
    }
}
