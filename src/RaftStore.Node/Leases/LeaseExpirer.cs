using RaftStore.Kv.Tables;
using RaftStore.Node.Jobs;
using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Leases;

/// <summary>
/// Proposes the entries that expire leases and old idempotency results. Expiry goes through the log, so that all nodes
/// agree. Event loop only.
/// </summary>
/// <remarks>
/// A lease lives for its TTL after the response to its last renewal (<see cref="LeaseResponseTimes"/>). A renewal that
/// is sent within that time is ahead of the expiry in the log, however long the log stalls.
/// </remarks>
internal sealed class LeaseExpirer(LoopContext context, JobProposer proposer, Applier applier, LeaseRenewals renewals)
    : LoopComponent
{
    /// <summary>
    /// While leases can expire, an entry advances the cluster time at least this often, so that every node can report
    /// their remaining TTL.
    /// </summary>
    private const int MaxTimeIntervalMs = 1000;

    /// <summary>
    /// A new leader starts with this interval between such entries, and doubles it. Cluster time loses the time after a
    /// leader's last entry, so leases would otherwise never end if no leader lasted for a second.
    /// </summary>
    private const int MinTimeIntervalMs = 100;

    /// <summary>
    /// How many leases and keys one entry may expire, unless expiry is overdue. A small limit keeps other writes from
    /// stalling when thousands of leases expire at once.
    /// </summary>
    private const int MinWork = 16;

    /// <summary>
    /// For every <see cref="OverdueMsPerWork"/> milliseconds that expiry is overdue, a log entry may expire one
    /// additional lease or key.
    /// </summary>
    private const int OverdueMsPerWork = 8;

    /// <summary>
    /// The leader has stalled if it has applied none of its pending entries for this long, or has not run at all. An
    /// idle loop wakes twice as often.
    /// </summary>
    private const int StallMs = 500;

    /// <summary>
    /// After a stall, nothing expires for this long, so that renewals in sockets and queues reach the log first. The
    /// pause is shorter than <see cref="StallMs"/>, so that leases also end on a leader that stalls again and again.
    /// </summary>
    private const int PauseMs = 400;

    private readonly Func<KvLease, bool> _mayEnd = applier.LeaseResponses.HasLivedItsTtl;

    // The last applied index, and when this component first saw it.
    private long _seenIndex = -1;
    private long _seenMs;

    // When this leader last applied an entry, or had none to apply.
    private long _progressMs = context.NowMs;
    private long _pausedUntilMs = long.MinValue;

    // The last time at which this node was not the leader.
    private long _followedMs = context.NowMs;

    public override long DueMs
    {
        get
        {
            if (applier.Last.Index != _seenIndex)
            {
                return NextTick;
            }

            if (!proposer.IsFree || applier.Store is not { } store)
            {
                return Never;
            }

            // The next entry either expires leases or only advances the cluster time. Both waits count from _seenMs.
            // A wait of Never - _seenMs makes the result Never.
            long untilExpiryMs = store.ExpiryMs(context.Core.Term) - applier.ClusterTimeMs;
            long untilTimeEntryMs = store.HasExpiringLeases ? TimeIntervalMs : Never - _seenMs;
            return _seenMs + Math.Min(untilExpiryMs, untilTimeEntryMs);
        }
    }

    /// <summary>
    /// The interval between entries that advance the cluster time. It is as long as this node had led at the last
    /// entry, so it doubles with each of them.
    /// </summary>
    private long TimeIntervalMs => Math.Clamp(_seenMs - _followedMs, MinTimeIntervalMs, MaxTimeIntervalMs);

    public override void Submit()
    {
        if (!context.IsLeader)
        {
            // Do not pause for a stall that this node had as a follower. Otherwise leases would never end if every
            // leader failed before its pause was over.
            _followedMs = context.NowMs;
            _progressMs = context.NowMs;
        }

        // Check for a stall before the progress is updated below, which would hide a stall that has just ended.
        if (context.NowMs - _progressMs > StallMs)
        {
            _pausedUntilMs = context.NowMs + PauseMs;
        }

        if (applier.Last.Index != _seenIndex)
        {
            _seenIndex = applier.Last.Index;
            _seenMs = context.NowMs;
        }

        _progressMs = context.Core.UnappliedBytes == 0 ? context.NowMs : Math.Max(_progressMs, _seenMs);
        if (!proposer.IsFree || applier.Store is not { } store)
        {
            return;
        }

        // Estimate the current cluster time: take the last applied entry's timestamp, and add the time that has passed
        // since that entry was applied. If the estimated cluster time is too early, leases merely expire later.
        long idleMs = context.NowMs - _seenMs;
        long overdueMs = applier.ClusterTimeMs + idleMs - store.ExpiryMs(context.Core.Term);
        if (overdueMs >= 0 && context.NowMs >= _pausedUntilMs && TryExpire(store, idleMs, overdueMs))
        {
            return;
        }

        // Nothing expires now. An empty entry still advances the cluster time.
        if (idleMs >= TimeIntervalMs && (store.HasExpiringLeases || overdueMs >= 0))
        {
            proposer.TryProposeEmpty(freesSpace: true);
        }
    }

    private bool TryExpire(KvStore store, long idleMs, long overdueMs)
    {
        long work = Math.Clamp(MinWork + (overdueMs / OverdueMsPerWork), MinWork, ExpireLeasesCommand.MaxWork);

        // Leases that end by the cutoff expire. The cutoff must come before the end of every lease that a pending entry
        // changes, because nobody has checked when its holder got a response. A grant or a renewal ends at least the
        // shortest TTL after the last applied entry. A checkpoint may end a lease at its own time, so the cutoff then
        // stays just before the last applied entry.
        long aheadMs = renewals.IsCheckpointing ? -1 : Math.Min(idleMs, KvLease.MinTtlMs - 1);
        long cutoffMs = store.FindExpiryCutoff(applier.ClusterTimeMs + aheadMs, work, _mayEnd);

        // A cutoff before the first due time would expire nothing.
        if (cutoffMs < Math.Max(0, store.ExpiryMs(context.Core.Term)))
        {
            return false;
        }

        return proposer.TryPropose(new ExpireLeasesCommand(context.Core.Term, work, cutoffMs));
    }
}
