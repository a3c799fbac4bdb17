namespace RaftStore.Services.Fairness;

/// <summary>
/// Limits the rate of work whose cost is known only afterwards. Each client has a leaky bucket, and the clients whose
/// buckets are not empty share the rate equally. Thread-safe.
/// </summary>
internal sealed class CostThrottle(TimeProvider time)
{
    /// <summary>A client may owe this much without waiting, so an occasional costly request delays nothing.</summary>
    private static readonly TimeSpan Burst = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly long _startedTimestamp = time.GetTimestamp();

    /// <summary>When each client's bucket will be empty.</summary>
    private readonly Dictionary<string, TimeSpan> _emptyAt = [];

    private TimeSpan Now => time.GetElapsedTime(_startedTimestamp);

    /// <summary>How long a client must wait before its next request; zero if it need not.</summary>
    public TimeSpan WaitOf(string client)
    {
        lock (_gate)
        {
            TimeSpan wait = _emptyAt.GetValueOrDefault(client) - Now - Burst;
            return wait > TimeSpan.Zero ? wait : TimeSpan.Zero;
        }
    }

    /// <summary>Adds a finished request to a client's bucket.</summary>
    /// <param name="cost">How long the whole rate takes to pay for the request.</param>
    public void Charge(string client, TimeSpan cost)
    {
        lock (_gate)
        {
            TimeSpan now = Now;
            foreach ((string debtor, TimeSpan emptyAt) in _emptyAt)
            {
                if (emptyAt <= now)
                {
                    _emptyAt.Remove(debtor);
                }
            }

            _emptyAt.TryAdd(client, now);
            _emptyAt[client] += cost * _emptyAt.Count;
        }
    }
}
