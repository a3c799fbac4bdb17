namespace RaftStore.Raft.State;

/// <summary>
/// Decides when a node without a leader campaigns. Each timeout is chosen at random, so that split votes do not repeat
/// (thesis §3.4).
/// </summary>
internal sealed class ElectionTimer(RaftOptions options, CoreState state)
{
    /// <summary>
    /// How many times in a row a node that is unfit to lead postpones its campaign. The node campaigns eventually,
    /// because the cluster needs a leader even if no node is fit.
    /// </summary>
    private const int MaxYields = 2;

    /// <summary>
    /// See <see cref="RaftOptions.ShortensFirstElection"/>. By default, the shortened timeout is still two to four
    /// heartbeat intervals.
    /// </summary>
    private const int RestartDivisor = 5;

    private readonly Prng _prng = new(options.Seed);
    private int _yields;
    private long _deadlineMs = long.MaxValue;

    /// <summary>When the timeout passes.</summary>
    public long DueMs => _deadlineMs;

    /// <summary>True once the timeout has passed.</summary>
    public bool IsDue => state.NowMs >= _deadlineMs;

    /// <summary>Starts a new timeout, between the minimum and the maximum election timeout.</summary>
    public void Reset()
    {
        _yields = 0;
        Wait();
    }

    /// <summary>
    /// Starts the timeout of an election in which this node has voted, maybe for itself. The other votes must be synced
    /// too, which probably takes as long as it did here. In case it takes longer, the second election in a row gets
    /// twice the time, the third three times, and so on.
    /// </summary>
    public void ResetAfterVote()
    {
        Reset();
        long timeoutMs = (_deadlineMs - state.NowMs) * Math.Max(1, state.TermsSinceCommit);
        _deadlineMs = state.NowMs + timeoutMs + Math.Min(state.Durability.LastSyncMs, options.StallTimeoutMs);
    }

    /// <summary>
    /// Postpones this node's campaign by one election timeout, so that another node can campaign first.
    /// </summary>
    /// <returns>False if the node has already postponed its campaign <see cref="MaxYields"/> times in a row.</returns>
    public bool TryYield()
    {
        if (_yields == MaxYields)
        {
            return false;
        }

        _yields++;
        Wait();
        return true;
    }

    /// <summary>Expires the timer at once. A single-node cluster does not need to wait.</summary>
    public void MakeDue() => _deadlineMs = state.NowMs;

    /// <summary>Shortens the running timeout of a node that has just restarted.</summary>
    public void Shorten() => _deadlineMs = state.NowMs + ((_deadlineMs - state.NowMs) / RestartDivisor);

    private void Wait() =>
        _deadlineMs = state.NowMs + _prng.NextBetween(options.MinElectionTimeoutMs, options.MaxElectionTimeoutMs);
}
