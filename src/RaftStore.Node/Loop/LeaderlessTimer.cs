using RaftStore.Node.Waiters;

namespace RaftStore.Node.Loop;

/// <summary>
/// Measures how long there has been no leader. During an election, client requests wait for the new leader. If no
/// leader appears within the sum of the minimum and maximum election timeouts, this node probably cannot reach a
/// majority. Once the timer has expired, requests fail at once, so that clients can try another node. Event loop only.
/// </summary>
internal sealed class LeaderlessTimer(LoopContext context) : LoopComponent
{
    private readonly long _timeoutMs =
        (long)context.Options.Raft.MaxElectionTimeoutMs + context.Options.Raft.MinElectionTimeoutMs;
    private long _sinceMs = context.NowMs;

    /// <summary>True if there has been no leader for longer than an election should take.</summary>
    public bool HasExpired => context.Core.Leader.IsNone && context.NowMs - _sinceMs >= _timeoutMs;

    /// <summary>Returns the waiters in the list that must be refused now because there is no leader.</summary>
    public IReadOnlyList<T> ToRefuse<T>(WaiterList<T> waiters)
        where T : Waiter
    {
        List<T>? refused = null;
        for (T? waiter = HasExpired ? waiters.First : null; waiter is not null; waiter = WaiterList<T>.After(waiter))
        {
            if (!waiter.WaitsForLeader)
            {
                (refused ??= []).Add(waiter);
            }
        }

        return refused ?? (IReadOnlyList<T>)[];
    }

    public override void Tick()
    {
        if (!context.Core.Leader.IsNone)
        {
            _sinceMs = context.NowMs;
        }
    }
}
