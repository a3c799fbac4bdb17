namespace RaftStore.Client;

/// <summary>
/// Exponential backoff between retries, with jitter so that many clients do not retry at the same time.
/// </summary>
internal sealed class Backoff(TimeSpan first, int maxGrowth)
{
    private int _growth = 1;

    /// <summary>
    /// Returns a random delay of 50 to 100 % of the current backoff, then doubles the backoff up to its limit.
    /// </summary>
    public TimeSpan Next()
    {
        TimeSpan delay = first * _growth * (0.5 + (ClientRuntime.Random.NextDouble() / 2));
        _growth = Math.Min(_growth * 2, maxGrowth);
        return delay;
    }

    public void Reset() => _growth = 1;
}
