using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Jobs;

/// <summary>Proposes the entries that expire leases and old idempotency results. Expiry goes through the log, so that all nodes agree. Event loop
/// only.</summary>
internal sealed class LeaseExpirer(LoopContext context, JobProposer proposer, Applier applier) : LoopComponent
{
    /// <summary>While there are leases, an entry advances the cluster time at least this often, so that every node can report a lease's remaining
    /// TTL.</summary>
    private const int TimeIntervalMs = 1000;

    /// <summary>How many leases and keys one entry may expire, unless expiry is overdue. A small limit keeps other writes from stalling when thousands of
    /// leases expire at once.</summary>
    private const int MinWork = 16;

    /// <summary>For every <see cref="OverdueMsPerWork"/> milliseconds that expiry is overdue, a log entry may expire one additional lease or key.</summary>
    private const int OverdueMsPerWork = 8;

    private long _seenIndex = -1;
    private long _seenMs;

    public override long DueMs
    {
        get
        {
            if (applier.Last.Index != _seenIndex)
            {
                return NextTick;
            }

            return proposer.IsFree && applier.Store is { } store
                ? _seenMs + Math.Min(store.ExpiryMs(context.Core.Term) - applier.ClusterTimeMs, store.HasLeases ? TimeIntervalMs : Never - _seenMs) : Never;
        }
    }

    public override void Submit()
    {
        if (applier.Last.Index != _seenIndex)
        {
            _seenIndex = applier.Last.Index;
            _seenMs = context.NowMs;
        }

        if (!proposer.IsFree || applier.Store is not { } store)
        {
            return;
        }

        // Estimate the current cluster time: take the last applied entry's timestamp, and add the time that has passed since that entry was applied. If the
        // estimated cluster time is too early, leases merely expire later.
        long idleMs = context.NowMs - _seenMs;
        long overdueMs = applier.ClusterTimeMs + idleMs - store.ExpiryMs(context.Core.Term);
        if (overdueMs >= 0 || (store.HasLeases && idleMs >= TimeIntervalMs))
        {
            long work = Math.Clamp(MinWork + (overdueMs / OverdueMsPerWork), MinWork, ExpireLeasesCommand.MaxWork);
            proposer.TryPropose(new ExpireLeasesCommand(context.Core.Term, work));
        }
    }
}
