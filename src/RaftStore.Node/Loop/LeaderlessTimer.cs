using RaftStore.Node.Waiters;

namespace RaftStore.Node.Loop;

/// <summary>Measures how long there has been no leader. Requests wait while an election is in progress. But after the shortest and the longest election timeout
/// together, this node can probably not reach a majority, and callers are told at once to ask another node. Event loop only.</summary>
internal sealed class LeaderlessTimer(LoopContext context) : LoopComponent
{
    private readonly long _timeoutMs = (long)context.Options.Raft.MaxElectionTimeoutMs + context.Options.Raft.MinElectionTimeoutMs;
    private long _sinceMs = context.NowMs;

    /// <summary>True if there is no point in waiting any longer for an election.</summary>
    public bool HasExpired => context.Core.Leader.IsNone && context.NowMs - _sinceMs >= _timeoutMs;

    /// <summary>The waiters of a list that must be refused now.</summary>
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
