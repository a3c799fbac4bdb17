namespace RaftStore.Client;

/// <summary>
/// Limits the retries of all calls together, so that retries cannot multiply the load on a cluster that is failing. A
/// retry costs one token, and a retry that succeeds earns two. So retries are not limited while at least half of them
/// succeed, as after a failover.
/// </summary>
/// <remarks>
/// Thread-safe. Unlike with gRPC's retry throttling, a call without a token waits instead of failing, because an
/// election makes all calls fail for a second or two.
/// </remarks>
internal sealed class RetryBudget(ClientContext context)
{
    /// <summary>Enough for a few calls to retry through an election without waiting for tokens.</summary>
    public const int MaxTokens = 100;

    /// <summary>
    /// The rate of retries while none succeeds. The client notices within 50 ms that the cluster has recovered.
    /// </summary>
    public const int TokensPerSecond = 20;

    private readonly object _gate = new();
    private double _tokens = MaxTokens;
    private TimeSpan _filledAt;

    public bool TryTake()
    {
        lock (_gate)
        {
            TimeSpan now = context.Now;
            _tokens = Math.Min(_tokens + ((now - _filledAt).TotalSeconds * TokensPerSecond), MaxTokens);
            _filledAt = now;
            bool hasToken = _tokens >= 1;
            if (hasToken)
            {
                _tokens--;
            }

            return hasToken;
        }
    }

    /// <summary>Records that a retry got a final response.</summary>
    public void Reward()
    {
        lock (_gate)
        {
            _tokens = Math.Min(_tokens + 2, MaxTokens);
        }
    }
}
